#include "server/peer/join.hpp"

#include "server/peer/exchange.hpp"

#include <charconv>

namespace troupe::network {

namespace {

constexpr std::string_view unexpected_join_reply = "unexpected reply to TROUPE JOIN: not a Troupe server";

host_port peer_address_of(resp_client& member) {
  const auto reply = member.call({"TROUPE", "JOIN"});
  if (reply.is_error())
    member.fail(reply.text);
  const auto address = parse_host_port(reply.text);
  if (!address)
    member.fail(unexpected_join_reply);
  return *address;
}

/// Returns the address at which the member has reached this node.
std::string request_connect_back(resp_client& member, tcp_transport& transport) {
  const auto address = peer_address_of(member);
  std::optional<peer_exchange::result<connect_back_response>> outcome;
  transport.await_bootstrap([](const cluster::listed_member&) {});
  transport.make_exchange({address})->start<connect_back_response>(
      connect_back_request{transport.make_hello()}, [&](auto result) { outcome = std::move(result); });
  while (!outcome)
    transport.io().run_one();
  transport.await_bootstrap(nullptr);
  if (const auto* const error = std::get_if<std::string>(&*outcome))
    member.fail(
        fmt::format("cannot connect to that member's peer address {}: {}", to_string(address), *error));
  const auto& response = std::get<connect_back_response>(*outcome);
  if (!response.error.empty())
    member.fail(response.error);
  return response.address;
}

} // namespace

host_port query_peer_address(const std::string& member, const resp_client::credentials& login) {
  asio::io_context io;
  resp_client server(io, member, login, {.reply = std::chrono::seconds(30)});
  return peer_address_of(server);
}

join_result join(const std::string& member, const resp_client::credentials& login, tcp_transport& transport,
                 std::uint32_t version) {
  asio::io_context io;
  resp_client server(io, member, login);
  const auto address = request_connect_back(server, transport);
  resp_reply reply;
  do
    reply = server.call({"TROUPE", "JOIN", transport.make_hello().name, address, std::to_string(version)});
  while (reply.text.starts_with("TRYAGAIN")); // another node is joining concurrently
  if (reply.is_error())
    server.fail(reply.text);
  join_result result{no_replica, {}};
  if (reply.elements.size() == 2) {
    const auto& id_text = reply.elements[0].text;
    std::from_chars(id_text.data(), id_text.data() + id_text.size(), result.id.value);
    result.cluster = reply.elements[1].text;
  }
  if (result.id == no_replica || result.cluster.empty())
    server.fail(unexpected_join_reply);
  return result;
}

} // namespace troupe::network
