#include "server/common/tls.hpp"

#include "actors/net/tls.hpp"
#include "app/command_line.hpp"

namespace troupe::common {

namespace {

asio::ssl::context load_for_clients(const net::tls_files& files) try {
  return net::make_tls_context(files, asio::ssl::verify_peer, TLS1_2_VERSION);
} catch (const net::tls_error& error) {
  throw app::usage_error(error.what());
}

} // namespace

std::optional<asio::ssl::context> client_listener_tls(const std::optional<net::tls_files>& files) {
  if (!files)
    return std::nullopt;
  return load_for_clients(*files);
}

std::optional<asio::ssl::context> outbound_tls(const net::tls_files& files) {
  if (files.ca.empty())
    return std::nullopt;
  return load_for_clients(files);
}

std::optional<asio::ssl::context> peer_tls_context(const std::optional<net::tls_files>& files) try {
  if (!files)
    return std::nullopt;
  return net::make_peer_tls_context(*files);
} catch (const net::tls_error& error) {
  throw app::usage_error(error.what());
}

} // namespace troupe::common
