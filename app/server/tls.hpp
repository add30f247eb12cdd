#pragma once
#include "actors/network/asio.hpp"
#include "app/server/arguments.hpp"

#include <boost/asio/ssl/context.hpp>

#include <optional>

namespace troupe::app {

/// For clients: who shows a certificate of the authority needs no password, but nobody has to. Nothing
/// without files.
std::optional<asio::ssl::context> tls_for_clients(const std::optional<tls_files>& files);
/// To connect to a server as its client, which has to show a certificate of the authority. Nothing without an
/// authority.
std::optional<asio::ssl::context> tls_as_client(const tls_files& files);
/// To be let in by another server, which gets the password: it has to show a certificate of the authority or,
/// without one, that which this server has as well, or one that this machine trusts. Nothing without files.
std::optional<asio::ssl::context> tls_to_join(const std::optional<tls_files>& files);
/// For other servers: each has to show a certificate of the authority.
std::optional<asio::ssl::context> tls_for_servers(const std::optional<tls_files>& files);

} // namespace troupe::app
