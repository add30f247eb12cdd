#include "server/peer/frames.hpp"

namespace troupe::network {

void append_frame(std::string& out, const frame& message) {
  const auto* const raft_payload = std::get_if<raft_frame>(&message);
  if (const auto* const chunk = raft_payload ? std::get_if<snapshot_chunk>(&raft_payload->message) : nullptr)
    if (auto compressed = compress_chunk(*chunk))
      return append_frame(out, std::move(*compressed));
  append_with_length(out, message);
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
    if (const auto problem = validate_message(raft_payload->message); !problem.empty()) {
      const auto type =
          std::visit([](const auto& payload) { return payload.type_name; }, raft_payload->message);
      error = fmt::format("invalid {}: {}", type, problem);
      return std::nullopt;
    }
  return decoded;
}

} // namespace troupe::network
