#include "actors/network/peer/join.hpp"

#include "actors/network/redis/remote_server.hpp"

#include <charconv>

namespace troupe::net {

joined join(const std::string& member, const request_to_join& r) {
  asio::io_context io;
  remote_server server(io, member, {.password = r.password, .tls = r.tls});
  answer heard;
  do
    heard = server.ask({"TROUPE", "JOIN", r.name, std::to_string(r.port), std::to_string(r.version)});
  while (heard.text.starts_with("TRYAGAIN")); // another node is joining concurrently
  if (heard.is_error())
    server.fail(heard.text);
  joined j{nobody, {}};
  if (heard.elements.size() == 2) {
    const auto& number = heard.elements[0].text;
    std::from_chars(number.data(), number.data() + number.size(), j.id.value);
    j.cluster = heard.elements[1].text;
  }
  if (j.id == nobody || j.cluster.empty())
    server.fail("unexpected reply to TROUPE JOIN: not a Troupe server");
  return j;
}

} // namespace troupe::net
