#pragma once
// Inspects a TLS context that no other thread uses yet.

#include "server/common/tls.hpp"

#include <cstdint>
#include <set>

namespace troupe::app {

/// In seconds since the Unix epoch.
struct validity_period {
  std::int64_t begin = 0;
  std::int64_t end = 0;
};

struct certificate_summary {
  std::string common_name;
  std::set<std::string> names;                ///< the common name, DNS names and IP addresses
  validity_period validity;                   ///< of the certificate in the chain that expires first
  std::optional<validity_period> ca_validity; ///< likewise for the CA file, if there is one
};

/// Precondition: the context has a certificate.
certificate_summary summarize(asio::ssl::context& tls);

/// Throws usage_error unless the certificate, and at least one CA if there are any, are valid now.
void check_validity(asio::ssl::context& tls, const tls_files& files);
/// Throws usage_error unless the context's own CAs accept its certificate for both ends of a connection.
void check_issuer(asio::ssl::context& tls, const tls_files& files);
/// Whether a client that connects to `name`, a host name or an IP address, accepts the certificate.
bool is_valid_for(asio::ssl::context& tls, const std::string& name);

/// `2026-03-02 09:14:07 UTC`
std::string format_unix_seconds(std::int64_t seconds);

} // namespace troupe::app
