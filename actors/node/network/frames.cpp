#include "actors/node/network/frames.hpp"

#include "protocol/cluster/bootstrapper.hpp"
#include "protocol/cluster/framing.hpp"
#include "protocol/cluster/host_port.hpp"
#include "protocol/validation.hpp"

namespace troupe::actors::frames {

namespace {

bool is_valid(const endpoint& node) {
  const auto address = parse_host_port(node.address);
  return cluster::is_valid_member_name(node.name) && address && address->port != 0;
}

bool is_valid(const bootstrap_reply& reply) {
  replica_id next{0};
  for (const auto& founder : reply.founders)
    if (founder.id.value != next.value++ || !is_valid(endpoint{founder.name, founder.address}))
      return false;
  const auto* const existing = std::get_if<cluster::cluster_exists>(&reply.response.answer);
  return (!existing || (!reply.founders.empty() && cluster::is_valid_member_name(existing->cluster))) &&
         std::ranges::all_of(reply.members, [](const endpoint& member) { return is_valid(member); });
}

std::expected<void, std::string_view> validate(const frame& decoded) {
  if (const auto* const raft = std::get_if<for_raft>(&decoded))
    return validate_message(raft->message);
  if (const auto* const handshake = std::get_if<hello>(&decoded); handshake && !is_valid(handshake->sender))
    return std::unexpected("its name or its address is invalid");
  if (const auto* const reply = std::get_if<bootstrap_reply>(&decoded); reply && !is_valid(*reply))
    return std::unexpected("it names invalid members");
  const auto* const node = std::get_if<for_node>(&decoded);
  const auto* const request = node ? std::get_if<node_request>(&node->message) : nullptr;
  if (request && !(request->is_valid() && request->sequence))
    return std::unexpected("a request has no command, or no number");
  return {};
}

} // namespace

void encode(std::string& out, const frame& message) { cluster::append_with_length(out, message); }

std::optional<frame> decode(std::string_view bytes, std::string& error) {
  encoding::reader in(bytes);
  std::optional<frame> decoded(std::in_place);
  encoding::serializer<frame>::read(in, *decoded);
  const auto* const node = std::get_if<for_node>(&*decoded);
  const bool is_replicated = node != nullptr && std::holds_alternative<node_request>(node->message);
  error = (is_replicated ? in.is_at_end() : encoding::skip_added_fields(in))
              ? validate(*decoded).error_or("")
              : "it does not speak the protocol of troupe::node";
  if (!error.empty())
    decoded.reset();
  return decoded;
}

} // namespace troupe::actors::frames
