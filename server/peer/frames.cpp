#include "server/peer/frames.hpp"

#include "protocol/encoding.hpp"

#include <zstd.h>

#include <algorithm>
#include <utility>

namespace troupe::peer {

std::optional<compressed_chunk> compress_chunk(const snapshot_chunk& chunk) {
  constexpr int level = 1; // this runs on the thread of the raft actor
  const auto& data = chunk.data;
  if (data.empty() || data.size() > max_decompressed_bytes)
    return std::nullopt;
  std::string packed(ZSTD_compressBound(data.size()), '\0');
  const auto bytes = ZSTD_compress(packed.data(), packed.size(), data.data(), data.size(), level);
  if (ZSTD_isError(bytes) != 0 || bytes >= data.size())
    return std::nullopt;
  packed.resize(bytes);
  packed.resize(std::max(bytes, (data.size() + max_compression_ratio - 1) / max_compression_ratio), '\0');
  compressed_chunk compressed{chunk};
  compressed.chunk.data = std::move(packed);
  return compressed;
}

std::optional<snapshot_chunk> decompress_chunk(compressed_chunk compressed) {
  const auto packed = std::move(compressed.chunk.data);
  // The library may have been built with decoders for obsolete formats, which peers need not reach.
  if (encoding::reader(packed).raw<std::uint32_t>() != ZSTD_MAGICNUMBER)
    return std::nullopt;
  // An unknown or invalid content size is reported as a huge number.
  const auto size = ZSTD_getFrameContentSize(packed.data(), packed.size());
  const auto frame_bytes = ZSTD_findFrameCompressedSize(packed.data(), packed.size());
  if (size > std::min(max_decompressed_bytes, max_compression_ratio * packed.size()) ||
      ZSTD_isError(frame_bytes) != 0)
    return std::nullopt;
  std::string data(size, '\0');
  if (ZSTD_decompress(data.data(), data.size(), packed.data(), frame_bytes) != data.size())
    return std::nullopt;
  compressed.chunk.data = std::move(data);
  return std::move(compressed.chunk);
}

void append_frame(std::string& out, const frame& message) {
  const auto* const raft_payload = std::get_if<raft_frame>(&message);
  if (const auto* const chunk = raft_payload ? std::get_if<snapshot_chunk>(&raft_payload->message) : nullptr)
    if (auto compressed = compress_chunk(*chunk))
      return append_frame(out, std::move(*compressed));
  cluster::append_with_length(out, message);
}

std::optional<frame> decode_frame(std::string_view bytes, std::string& error) {
  encoding::reader in(bytes);
  frame decoded;
  encoding::serializer<frame>::read(in, decoded);
  if (!encoding::skip_added_fields(in)) {
    error = "malformed frame";
    return std::nullopt;
  }
  if (auto* const compressed = std::get_if<compressed_chunk>(&decoded)) {
    auto chunk = decompress_chunk(std::move(*compressed));
    if (!chunk) {
      error = "invalid compressed_chunk: the data is corrupt or expands too much";
      return std::nullopt;
    }
    decoded = raft_frame{std::move(*chunk)};
  }
  if (const auto* const raft_payload = std::get_if<raft_frame>(&decoded))
    if (const auto valid = validate_message(raft_payload->message); !valid) {
      const auto type =
          std::visit([](const auto& payload) { return payload.type_name; }, raft_payload->message);
      error = fmt::format("invalid {}: {}", type, valid.error());
      return std::nullopt;
    }
  return decoded;
}

void append_shard_frame(std::string& out, const cluster::shard_message& message) {
  cluster::append_with_length(out, message);
}

std::optional<cluster::shard_message> decode_shard_frame(std::string_view bytes, std::string& error) {
  encoding::reader in(bytes);
  cluster::shard_message decoded;
  encoding::serializer<cluster::shard_message>::read(in, decoded);
  if (!encoding::skip_added_fields(in)) {
    error = "malformed frame";
    return std::nullopt;
  }
  if (!cluster::is_valid(decoded)) {
    error =
        fmt::format("invalid {}", std::visit([](const auto& payload) { return payload.type_name; }, decoded));
    return std::nullopt;
  }
  return decoded;
}

} // namespace troupe::peer
