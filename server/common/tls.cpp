#include "server/common/tls.hpp"

#include "app/command_line.hpp"

#include <fmt/format.h>
#include <openssl/err.h>

#include <system_error>

namespace troupe::common {

namespace {

/// Boost 1.74 has no message for system errors, such as a missing file, that OpenSSL 3 reports.
std::string tls_error_message(const boost::system::error_code& error) {
  const auto code = static_cast<unsigned>(error.value());
  return ERR_SYSTEM_ERROR(code) ? std::system_category().message(ERR_GET_REASON(code)) : error.message();
}

asio::ssl::context make_tls_context(const tls_files& files, asio::ssl::verify_mode mode, int min_version) {
  asio::ssl::context context(asio::ssl::context::tls);
  SSL_CTX_set_min_proto_version(context.native_handle(), min_version);
  // OpenSSL aborts session resumption if it verifies clients and has no session id context. Each SSL_CTX has
  // its own cache and ticket keys, so a client's session cannot be resumed on the peer port.
  constexpr unsigned char session_context[] = "troupe";
  SSL_CTX_set_session_id_context(context.native_handle(), session_context, sizeof session_context);
  // A reload must not wait for a passphrase on the terminal. Asio owns the callback's user data.
  static thread_local bool needs_passphrase;
  needs_passphrase = false;
  SSL_CTX_set_default_passwd_cb(context.native_handle(), [](char*, int, int, void*) {
    needs_passphrase = true;
    return -1;
  });
  const auto load = [](const std::string& path, auto&& loader) {
    try {
      loader();
    } catch (const boost::system::system_error& error) {
      if (needs_passphrase)
        throw app::usage_error(path + ": a key with a passphrase is not supported");
      throw app::usage_error(fmt::format("{}: {}", path, tls_error_message(error.code())));
    }
  };
  if (!files.certificate.empty()) {
    load(files.certificate, [&] { context.use_certificate_chain_file(files.certificate); });
    load(files.key, [&] { context.use_private_key_file(files.key, asio::ssl::context::pem); });
    if (SSL_CTX_check_private_key(context.native_handle()) != 1) // such as a key of another algorithm
      throw app::usage_error(fmt::format("{}: the key does not match {}", files.key, files.certificate));
  }
  if (!files.ca.empty()) {
    load(files.ca, [&] { context.load_verify_file(files.ca); });
    context.set_verify_mode(mode);
  }
  return context;
}

} // namespace

std::optional<asio::ssl::context> client_listener_tls(const std::optional<tls_files>& files) {
  if (!files)
    return std::nullopt;
  return make_tls_context(*files, asio::ssl::verify_peer, TLS1_2_VERSION);
}

std::optional<asio::ssl::context> outbound_tls(const tls_files& files) {
  if (files.ca.empty())
    return std::nullopt;
  return make_tls_context(files, asio::ssl::verify_peer, TLS1_2_VERSION);
}

std::optional<asio::ssl::context> peer_tls_context(const std::optional<tls_files>& files) {
  if (!files)
    return std::nullopt;
  return make_tls_context(*files, asio::ssl::verify_peer | asio::ssl::verify_fail_if_no_peer_cert,
                          TLS1_3_VERSION);
}

} // namespace troupe::common
