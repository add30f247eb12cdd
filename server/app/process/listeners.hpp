#pragma once
// Opens the ports given on the command line. The listen functions throw usage_error on failure.

#include "server/app/options/arguments.hpp"
#include "server/net/tcp_sockets.hpp"
#include "server/peer/tcp_transport.hpp"

namespace troupe::app {

inline const std::vector<std::string> loopback_addresses{"127.0.0.1", "::1"};

inline asio::ssl::context* pointer_to(std::optional<asio::ssl::context>& tls) {
  return tls ? &*tls : nullptr;
}

/// Listens on the same port on every address, and returns it. If `port` is 0, the first address picks a free
/// one.
/// @param listen  binds one address and returns the bound port; throws boost::system::system_error
std::uint16_t listen_on(const std::vector<std::string>& addresses, std::uint16_t port,
                        const std::function<std::uint16_t(const std::string&, std::uint16_t)>& listen);

/// Returns the bound port.
/// @param tls  null for plaintext
std::uint16_t listen_for_clients(net::tcp_sockets& sockets, const server_arguments& arguments,
                                 resp::service service, asio::ssl::context* tls);

/// The time after which an unresponsive peer connection is dropped.
std::chrono::seconds peer_timeout(const server_arguments& arguments);

/// Without peer certificates, listens on loopback only.
void listen_for_peers(peer::tcp_transport& transport, const server_arguments& arguments);

/// Raises the open file limit, often 1,024 by default, and lowers maxclients if it still does not fit.
void adjust_open_files_limit(server_arguments& args, const actors::host& host);

} // namespace troupe::app
