#pragma once
// Checks a TLS context before it is used. It must have a certificate, and no other thread may use it yet.

#include "actors/net/tls.hpp"

#include <chrono>
#include <optional>
#include <set>

namespace troupe::net {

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

/// `2026-03-02 09:14:07 UTC`
std::string format_unix_seconds(std::int64_t seconds);
/// Returns a warning in the last quarter of the period, but at most 30 days ahead, and otherwise nothing.
/// @param now  in seconds since the Unix epoch
std::string describe_expiry(std::string_view role, validity_period validity, std::int64_t now);

certificate_summary summarize(asio::ssl::context& tls);
/// Throws tls_error unless a peer with the same CAs accepts the certificate at that time, on both ends of a
/// connection. Like that peer, it ignores expired certificates that the chain does not need.
void check_peer_certificate(asio::ssl::context& tls, const tls_files& files, const std::string& node_name,
                            std::time_t at);
/// Throws tls_error if clients that verify the certificate would refuse it, whichever CAs they trust.
void check_client_port_certificate(asio::ssl::context& tls, const tls_files& files);
/// Like `check_peer_certificate`, but returns a warning for a certificate that becomes valid within
/// `max_early`, because the clock of its issuer may be ahead. Otherwise it returns an empty string.
std::string check_initial_peer_certificate(asio::ssl::context& tls, const tls_files& files,
                                           const std::string& node_name, std::chrono::seconds max_early);

} // namespace troupe::net
