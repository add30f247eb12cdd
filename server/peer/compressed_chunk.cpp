#include "server/peer/compressed_chunk.hpp"

#include "protocol/encoding.hpp"

#include <zstd.h>

#include <algorithm>
#include <utility>

namespace troupe::network {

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

} // namespace troupe::network
