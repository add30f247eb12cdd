#include "app/server/listeners.hpp"

#include "app/command_line.hpp"

#include <boost/asio/ip/address.hpp>
#include <fmt/format.h>

#include <cerrno>
#include <cstdlib>

namespace troupe::app {

namespace {

/// The default peer port is the client port plus this offset.
constexpr std::uint16_t peer_port_distance = 10'000;

} // namespace

void listen_at(const std::vector<std::string>& addresses, std::uint16_t port,
               const std::function<std::uint16_t(const std::string&, std::uint16_t)>& listen) {
  for (const auto& address : addresses) {
    boost::system::error_code wrong;
    asio::ip::make_address(address, wrong);
    if (wrong)
      throw usage_error(fmt::format("--bind {}: invalid IP address", address));
    try {
      port = listen(address, port);
    } catch (const boost::system::system_error& error) {
      const auto why = error.code().value();
      const bool has_no_ipv6 = address == "::1" && (why == EADDRNOTAVAIL || why == EAFNOSUPPORT);
      if (has_no_ipv6 && &address != &addresses.front()) // as in many containers
        continue;
      throw usage_error(
          fmt::format("cannot listen on {}, port {}: {}", address, port, error.code().message()));
    }
  }
}

void listen_for_peers(net::server_link& link, const server_arguments& arguments) {
  link.raise_peer_timeout(std::chrono::ceil<std::chrono::seconds>(4 * arguments.timeouts.election));
  const auto client_port = arguments.clients.port;
  const bool has_default = client_port != 0 && client_port <= UINT16_MAX - peer_port_distance;
  const auto default_port = static_cast<std::uint16_t>(has_default ? client_port + peer_port_distance : 0);
  listen_at(arguments.peer_tls ? arguments.bind : own_addresses, arguments.peer_port.value_or(default_port),
            [&](const std::string& address, std::uint16_t port) {
              link.listen(address, port);
              return link.port();
            });
}

void seek_join_host(net::server_link& link, const server_arguments& arguments) {
  if (const auto colon = arguments.join.rfind(':'); colon != std::string::npos) {
    const auto port = std::strtoul(arguments.join.c_str() + colon + 1, nullptr, 10);
    link.seek(arguments.join.substr(0, colon), static_cast<std::uint16_t>(port + peer_port_distance));
  }
}

} // namespace troupe::app
