#include "server/peer/shard_frames.hpp"

#include "server/peer/frames.hpp"

namespace troupe::network {

void append_shard_frame(std::string& out, const cluster::shard_message& message) {
  append_with_length(out, message);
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

} // namespace troupe::network
