#pragma once
// Network addresses as text. Nothing here resolves a name.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

struct host_port {
  std::string host{};     ///< a DNS name, or an IP address without brackets; empty if unknown
  std::uint16_t port = 0; ///< 0 if unknown
  bool operator==(const host_port&) const = default;

  /// Fills in the unknown parts from `fallback`.
  host_port with_defaults(const host_port& fallback) const {
    return {host.empty() ? fallback.host : host, port == 0 ? fallback.port : port};
  }
};

/// What `parse_host_port` accepts, for error messages.
inline constexpr std::string_view host_port_syntax =
    "a host name or IP address (IPv6 in brackets), and a port from 1 to 65535";

/// Parses `HOST`, `HOST:PORT`, `[IPV6]`, `[IPV6]:PORT` or `IPV6`. An omitted port is 0. IP addresses become
/// canonical, so that equal ones compare equal. Returns nullopt if the text is invalid.
std::optional<host_port> parse_host_port(std::string_view text);

/// The host in `text`; empty if it is invalid.
std::string host_part(std::string_view text);

/// Such as `db.example.com:6379` or `[::1]:6379`.
std::string to_string(const host_port& address);
/// The host as in a URL: an IPv6 address gets brackets.
std::string bracketed(std::string_view host);

// These take a host from `parse_host_port`.
bool is_ip_address(std::string_view host);
/// 0.0.0.0 or ::
bool is_wildcard_host(std::string_view host);
/// Whether the host is known to be loopback without a lookup.
bool is_loopback_host(std::string_view host);

} // namespace troupe
