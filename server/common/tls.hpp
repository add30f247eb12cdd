#pragma once
#include "actors/net/tls_files.hpp"
#include "actors/runtime/asio.hpp"

#include <boost/asio/ssl/context.hpp>

#include <optional>

namespace troupe::common {

/// For the client port. A client certificate is optional; see `resp::certificate_policy`. Returns nullopt
/// without files.
std::optional<asio::ssl::context> client_listener_tls(const std::optional<net::tls_files>& files);
/// For outbound connections: verifies the server against the CA. Returns nullopt without a CA.
std::optional<asio::ssl::context> outbound_tls(const net::tls_files& files);
/// For peer connections: mutual TLS 1.3, verified against the CA. Returns nullopt without files.
std::optional<asio::ssl::context> peer_tls_context(const std::optional<net::tls_files>& files);

} // namespace troupe::common
