#pragma once
// The certificate authorities (CAs) that a context trusts, and those on which a TLS session relies.

#include <openssl/ssl.h>

#include <set>
#include <string>

namespace troupe::net {

/// Identifies each CA by the SHA-256 of its public key, which a renewal of its certificate keeps.
using authority_set = std::set<std::string>;

/// Makes each session record the chain that its first handshake has verified. A resumption verifies nothing,
/// so the context declines it once a certificate of that chain has expired.
void record_verified_chains(SSL_CTX* tls);
/// Returns the trusted CAs in the chain of the other end; none if it has shown no certificate.
authority_set authorities_of(const SSL* connection);
authority_set trusted_authorities(SSL_CTX* tls);
/// Whether `tls` trusts a CA that `other` trusts too, or that one of `other` has signed.
bool shares_authority(SSL_CTX* tls, SSL_CTX* other);

} // namespace troupe::net
