#pragma once
// The certificate authorities (CAs) that a context trusts, and those on which a TLS session relies.

#include <openssl/ssl.h>

#include <set>
#include <string>

namespace troupe::net {

/// Identifies each CA by the SHA-256 of its public key, which a renewal of its certificate keeps.
using authority_set = std::set<std::string>;

/// The keys in a verified chain. Both sets are empty if the other end has shown no certificate.
struct chain_keys {
  authority_set trusted; ///< those from the CA file
  authority_set all;
};

bool intersects(const authority_set& left, const authority_set& right);

/// Lets the context trust several CAs of one name. Without key identifiers, OpenSSL tries only one of them.
void choose_issuers_by_signature(SSL_CTX* tls);
/// Makes each session record the chain that its first handshake has verified. A resumption verifies nothing,
/// so the context declines it once a certificate of that chain has expired.
void record_verified_chains(SSL_CTX* tls);
chain_keys chain_of(const SSL* connection);
authority_set trusted_authorities(SSL_CTX* tls);
/// Returns the CAs whose certificates `tls` accepts: those that it trusts, and all below them that either
/// context has in its CA file or in its own chain.
authority_set accepted_authorities(SSL_CTX* tls, SSL_CTX* other);

/// The result for a chain that is valid, but has a key that `certified_streams::exclusion` rules out.
inline constexpr int excluded_chain = X509_V_ERR_APPLICATION_VERIFICATION;
/// @param result  one of X509_V_ERR_*
std::string describe_verify_error(int result);

} // namespace troupe::net
