#pragma once
// Loads and inspects certificates.

#include "actors/net/tls_files.hpp"
#include "actors/runtime/asio.hpp"

#include <boost/asio/ssl/context.hpp>

#include <ctime>
#include <stdexcept>

namespace troupe::net {

/// A certificate or a key is unusable. `what()` is one line that begins with the file's path.
struct tls_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Loads those of the files that are not empty.
/// @param mode  applies if there is a CA
/// @param min_version  such as TLS1_2_VERSION
/// @throws tls_error
asio::ssl::context make_tls_context(const tls_files& files, asio::ssl::verify_mode mode, int min_version);
/// Creates the context for connections between nodes: mutual TLS 1.3, verified against the CA.
/// @throws tls_error
asio::ssl::context make_peer_tls_context(const tls_files& files);

/// Returns the common name of the certificate's subject; empty if it has none.
std::string common_name(const X509* certificate);
/// Returns the certificates between the context's own and its CA. The context owns them.
STACK_OF(X509) * intermediates_of(SSL_CTX* tls);
/// Verifies the context's certificate against its own CAs. Returns X509_V_OK or one of X509_V_ERR_*.
/// @param purpose  X509_PURPOSE_SSL_SERVER or X509_PURPOSE_SSL_CLIENT
int verify_own_certificate(SSL_CTX* tls, int purpose, std::time_t at);

} // namespace troupe::net
