#include "actors/network/peer/join.hpp"

#include "actors/network/redis/resp_client.hpp"

#include <charconv>

namespace troupe::network {

join_result join(const std::string& member, const join_options& options) {
  asio::io_context io;
  resp_client server(io, member, {.user = options.user, .password = options.password, .tls = options.tls});
  resp_reply reply;
  do
    reply = server.call(
        {"TROUPE", "JOIN", options.name, std::to_string(options.port), std::to_string(options.version)});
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
    server.fail("unexpected reply to TROUPE JOIN: not a Troupe server");
  return result;
}

} // namespace troupe::network
