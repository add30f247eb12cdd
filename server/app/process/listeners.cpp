#include "server/app/process/listeners.hpp"

#include "actors/net/descriptors.hpp"
#include "actors/net/listener.hpp"
#include "app/command_line.hpp"
#include "server/app/options/addresses.hpp"

#include <fmt/format.h>
#include <sys/resource.h>

#include <cerrno>

namespace troupe::app {

namespace {

/// The default peer port is the client port plus this offset.
constexpr std::uint16_t peer_port_offset = 10'000;

std::string_view listen_advice(int error) {
  switch (error) {
  case EADDRINUSE:
    return ". Stop the program that uses the port, or choose another one";
  case EADDRNOTAVAIL:
    return ". --bind takes addresses of this machine; an address that is mapped to it belongs in --advertise";
  case EACCES:
    return ". Ports below 1024 need the capability CAP_NET_BIND_SERVICE";
  default:
    return "";
  }
}

} // namespace

std::uint16_t listen_on(const std::vector<std::string>& addresses, std::uint16_t port,
                        const std::function<std::uint16_t(const std::string&, std::uint16_t)>& listen) {
  for (const auto& address : addresses) {
    try {
      port = listen(address, port);
    } catch (const boost::system::system_error& error) {
      if (net::lacks_ipv6(address, error.code()) && &address != &addresses.front())
        continue;
      throw usage_error(fmt::format("cannot listen on {}, port {}: {}{}", address, port,
                                    error.code().message(), listen_advice(error.code().value())));
    }
  }
  return port;
}

std::uint16_t listen_for_clients(net::tcp_sockets& sockets, const server_arguments& arguments,
                                 resp::service service, asio::ssl::context* tls) {
  const auto port = service == resp::service::sentinel ? *arguments.sentinel_port : arguments.clients.port;
  return listen_on(arguments.bind, port, [&](const std::string& address, std::uint16_t bind_port) {
    return sockets.listen(address, bind_port, service, tls);
  });
}

std::chrono::seconds peer_timeout(const server_arguments& arguments) {
  return std::max(peer::tcp_transport::min_peer_timeout,
                  std::chrono::ceil<std::chrono::seconds>(4 * arguments.timeouts.election));
}

void listen_for_peers(peer::tcp_transport& transport, const server_arguments& arguments) {
  transport.raise_peer_timeout(peer_timeout(arguments));
  transport.advertise(arguments.clients.advertised_peer);
  const auto client_port = arguments.clients.port;
  const bool has_default = client_port != 0 && client_port <= UINT16_MAX - peer_port_offset;
  const auto default_port = static_cast<std::uint16_t>(has_default ? client_port + peer_port_offset : 0);
  listen_on(peer_bind_addresses(arguments), arguments.peer_port.value_or(default_port),
            [&](const std::string& address, std::uint16_t port) {
              transport.listen(address, port);
              return transport.port();
            });
}

void adjust_open_files_limit(server_arguments& args, const actors::host& host) {
  const rlim_t ports = args.sentinel_port ? 2 : 1; // each accepts up to maxclients
  auto& settings = args.clients;
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  // Besides the reserve, about 35 descriptors are always open, for the event loops, the log and the peers.
  const bool is_sharded = settings.topology == resp::topology::sharded;
  const rlim_t shard_fds =
      is_sharded ? std::min<rlim_t>(peer::shard_link_limits{}.connections, files.rlim_cur / 4) : 0;
  const rlim_t reserved_fds = 2 * net::reserved_descriptors(files.rlim_cur) + 16 + shard_fds;
  settings.max_clients_limit = std::clamp<rlim_t>(
      (std::max(files.rlim_cur, reserved_fds) - reserved_fds) / ports, 1, settings.max_clients_limit);
  if (settings.max_clients_limit >= settings.max_clients)
    return;
  settings.max_clients = settings.max_clients_limit;
  host.log(actors::log_level::warning,
           fmt::format("maxclients reduced to {} because the open file limit is {} (ulimit -n)",
                       settings.max_clients, files.rlim_cur));
}

} // namespace troupe::app
