#include "actors/node/frames.hpp"

#include "protocol/cluster/framing.hpp"
#include "protocol/validation.hpp"

namespace troupe::actors::frames {

namespace {

std::string_view problem_of(const frame& decoded) {
  if (const auto* const raft = std::get_if<for_raft>(&decoded))
    return validate_message(raft->message);
  const auto* const node = std::get_if<for_node>(&decoded);
  const auto* const request = node ? std::get_if<node_request>(&node->message) : nullptr;
  return request && request->command.empty() ? "a request has no command" : "";
}

} // namespace

void encode(std::string& out, const frame& message) { cluster::append_with_length(out, message); }

std::optional<frame> decode(std::string_view bytes, std::string& error) {
  encoding::reader in(bytes);
  std::optional<frame> decoded(std::in_place);
  encoding::serializer<frame>::read(in, *decoded);
  error = in.is_at_end() ? problem_of(*decoded) : "it does not speak the protocol of troupe::node";
  if (!error.empty())
    decoded.reset();
  return decoded;
}

} // namespace troupe::actors::frames
