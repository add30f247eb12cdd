#include "app/server/tls.hpp"

#include "app/command_line.hpp"

#include <fmt/format.h>
#include <openssl/err.h>

#include <system_error>

namespace troupe::app {

namespace {

/// Boost 1.74 has no message for system errors, such as a missing file, that OpenSSL 3 reports.
std::string tls_error_message(const boost::system::error_code& error) {
  const auto code = static_cast<unsigned>(error.value());
  return ERR_SYSTEM_ERROR(code) ? std::system_category().message(ERR_GET_REASON(code)) : error.message();
}

asio::ssl::context make(const tls_files& files, asio::ssl::verify_mode mode, int oldest_version) {
  asio::ssl::context c(asio::ssl::context::tls);
  SSL_CTX_set_min_proto_version(c.native_handle(), oldest_version);
  // OpenSSL aborts session resumption if it verifies clients and has no session id context. Each SSL_CTX has
  // its own cache and ticket keys, so a client's session cannot be resumed on the peer port.
  constexpr unsigned char session_context[] = "troupe";
  SSL_CTX_set_session_id_context(c.native_handle(), session_context, sizeof session_context);
  const auto load = [](const std::string& path, auto&& how) {
    try {
      how();
    } catch (const boost::system::system_error& error) {
      throw usage_error(fmt::format("{}: {}", path, tls_error_message(error.code())));
    }
  };
  if (!files.certificate.empty()) {
    load(files.certificate, [&] { c.use_certificate_chain_file(files.certificate); });
    load(files.key, [&] { c.use_private_key_file(files.key, asio::ssl::context::pem); });
  }
  if (!files.authority.empty()) {
    load(files.authority, [&] { c.load_verify_file(files.authority); });
    c.set_verify_mode(mode);
  }
  return c;
}

} // namespace

std::optional<asio::ssl::context> tls_for_clients(const std::optional<tls_files>& files) {
  if (!files)
    return std::nullopt;
  return make(*files, asio::ssl::verify_peer, TLS1_2_VERSION);
}

std::optional<asio::ssl::context> tls_as_client(const tls_files& files) {
  if (files.authority.empty())
    return std::nullopt;
  return make(files, asio::ssl::verify_peer, TLS1_2_VERSION);
}

std::optional<asio::ssl::context> tls_to_join(const std::optional<tls_files>& files) {
  if (!files)
    return std::nullopt;
  auto c = make(*files, asio::ssl::verify_peer, TLS1_2_VERSION);
  if (files->authority.empty()) {
    c.set_default_verify_paths();
    c.load_verify_file(files->certificate);
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(c.native_handle()), X509_V_FLAG_PARTIAL_CHAIN);
    c.set_verify_mode(asio::ssl::verify_peer);
  }
  return c;
}

std::optional<asio::ssl::context> tls_for_servers(const std::optional<tls_files>& files) {
  if (!files)
    return std::nullopt;
  return make(*files, asio::ssl::verify_peer | asio::ssl::verify_fail_if_no_peer_cert, TLS1_3_VERSION);
}

} // namespace troupe::app
