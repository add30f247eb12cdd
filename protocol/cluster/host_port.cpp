#include "protocol/cluster/host_port.hpp"

#include "protocol/cluster/host_case.hpp"

#include <arpa/inet.h> // only for conversions of text
#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace troupe {

namespace {

bool is_host_label(std::string_view label) {
  constexpr std::string_view allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
  return !label.empty() && label.size() <= 63 && label.find_first_not_of(allowed) == label.npos;
}

/// RFC 1123, but with underscores, which container names may have.
bool is_host_name(std::string_view name) {
  if (name.ends_with('.'))
    name.remove_suffix(1);
  if (name.size() > 253)
    return false;
  for (std::size_t dot; (dot = name.find('.')) != name.npos; name.remove_prefix(dot + 1))
    if (!is_host_label(name.substr(0, dot)))
      return false;
  // A number is a port without a host, or a malformed IPv4 address.
  return is_host_label(name) && name.find_first_not_of("0123456789") != name.npos;
}

bool is_ipv4_address(std::string_view host) {
  in_addr bytes{};
  return ::inet_pton(AF_INET, std::string(host).c_str(), &bytes) == 1;
}

/// Keeps a zone, as in `fe80::1%eth0`. An IPv4-mapped address becomes the IPv4 address.
std::optional<std::string> canonical_ipv6(std::string_view host) {
  const auto zone = host.substr(std::min(host.find('%'), host.size()));
  host.remove_suffix(zone.size());
  in6_addr bytes{};
  if (::inet_pton(AF_INET6, std::string(host).c_str(), &bytes) != 1)
    return std::nullopt;
  const auto is_visible = [](char byte) { return byte > ' ' && byte <= '~' && byte != ']'; };
  if (zone.size() == 1 || zone.size() > 16 || !std::ranges::all_of(zone, is_visible))
    return std::nullopt;
  char text[INET6_ADDRSTRLEN] = "";
  const std::string canonical = ::inet_ntop(AF_INET6, &bytes, text, sizeof text);
  if (constexpr std::string_view mapped = "::ffff:";
      canonical.starts_with(mapped) && is_ipv4_address(canonical.substr(mapped.size())))
    return canonical.substr(mapped.size());
  return canonical + std::string(zone);
}

} // namespace

std::optional<host_port> parse_host_port(std::string_view text) {
  if (text.find('\0') != text.npos)
    return std::nullopt;
  std::optional<std::string> host;
  if (const auto end = text.find(']'); text.starts_with('[') && end != text.npos) {
    host = canonical_ipv6(text.substr(1, end - 1));
    text.remove_prefix(end + 1);
  } else if (std::ranges::count(text, ':') > 1) {
    host = canonical_ipv6(text);
    text = {};
  } else if (const auto name = text.substr(0, text.find(':')); is_ipv4_address(name) || is_host_name(name)) {
    host = std::string(name);
    text.remove_prefix(name.size());
  }
  if (!host)
    return std::nullopt;
  std::uint16_t port = 0;
  const auto* const end = text.data() + text.size();
  if (!text.empty() &&
      (text.front() != ':' || std::from_chars(text.data() + 1, end, port).ptr != end || port == 0))
    return std::nullopt;
  return host_port{std::move(*host), port};
}

std::string host_part(std::string_view text) { return parse_host_port(text).value_or(host_port{}).host; }

std::string bracketed(std::string_view host) {
  return host.find(':') == host.npos ? std::string(host) : fmt::format("[{}]", host);
}

std::string to_string(const host_port& address) {
  return fmt::format("{}:{}", bracketed(address.host), address.port);
}

bool is_ip_address(std::string_view host) { return host.find(':') != host.npos || is_ipv4_address(host); }

bool is_wildcard_host(std::string_view host) { return host == "0.0.0.0" || host == "::"; }

bool is_loopback_host(std::string_view host) {
  return is_same_host(host, "localhost") || host == "::1" ||
         (host.starts_with("127.") && is_ipv4_address(host));
}

} // namespace troupe
