#include "actors/node/options_check.hpp"

#include "actors/state/node_members.hpp"
#include "protocol/quote.hpp"

#include <fmt/format.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstdlib>

namespace troupe::actors {

namespace {

void expect(bool condition, std::string_view option, std::string_view problem) {
  if (!condition)
    throw std::invalid_argument(fmt::format("node_options.{}: {}", option, problem));
}

void check_name(std::string_view option, const std::string& name) {
  constexpr std::size_t max_bytes = 64; // the limit on a certificate's common name
  constexpr std::string_view letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
  expect(
      !name.empty() && name.size() <= max_bytes && name.find_first_not_of(letters) == name.npos, option,
      fmt::format("{} is not a name of 1 to 64 letters, digits, dots, hyphens and underscores", quote(name)));
}

void check_duration(std::string_view option, std::chrono::milliseconds length) {
  expect(length.count() > 0 && length <= std::chrono::hours(24), option,
         fmt::format("{} ms is not from 1 ms to a day", length.count()));
}

host_port parse_address(std::string_view option, const std::string& text) {
  const auto address = parse_host_port(text);
  expect(address && address->port != 0, option,
         fmt::format("{} is not HOST:PORT, with {}", quote(text), host_port_syntax));
  return *address;
}

node_identity check_identity(const node_options& options) {
  check_name("application", options.application);
  check_name("name", options.name);
  expect(options.initial_cluster.contains(options.name), "initial_cluster",
         fmt::format("does not list this node, {}", options.name));
  expect(options.initial_cluster.size() <= node_members::max_members, "initial_cluster",
         "lists more than 21 members");
  node_identity identity{options.application, options.name, {}, !options.peer_certs.empty()};
  for (const auto& [name, text] : options.initial_cluster) {
    check_name("initial_cluster", name);
    const auto address = parse_address("initial_cluster", text);
    expect(!is_wildcard_host(address.host), "initial_cluster",
           fmt::format("no node can connect to {}; a wildcard belongs in the option listen", text));
    expect(is_loopback_host(address.host) || !options.peer_certs.empty(), "peer_certs",
           fmt::format("is required, because {} is not on loopback", text));
    expect(std::ranges::count(identity.listed, to_string(address), &endpoint::address) == 0,
           "initial_cluster", fmt::format("lists {} twice", text));
    identity.listed.push_back({name, to_string(address)});
  }
  return identity;
}

host_port choose_listen_address(const node_options& options) {
  if (options.listen.empty()) {
    auto own = parse_address("initial_cluster", options.initial_cluster.at(options.name));
    if (!is_ip_address(own.host))
      own.host = is_loopback_host(own.host) ? "127.0.0.1" : "0.0.0.0";
    return own;
  }
  auto address = parse_address("listen", options.listen);
  expect(is_ip_address(address.host), "listen", fmt::format("{} is not an IP address", address.host));
  expect(is_loopback_host(address.host) || !options.peer_certs.empty(), "peer_certs",
         fmt::format("is required, because {} is not on loopback", options.listen));
  return address;
}

/// A certificate that the peers will refuse is an error here, where its file is known.
asio::ssl::context load_certificates(const node_options& options) {
  const auto files = net::certificate_files(options.peer_certs.string(), options.name);
  auto tls = net::make_peer_tls_context(files);
  if (const auto name = net::common_name(SSL_CTX_get0_certificate(tls.native_handle())); name != options.name)
    throw net::tls_error(fmt::format("{}: issued to {}, but this node is {}", files.certificate, quote(name),
                                     quote(options.name)));
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT})
    if (const int result = net::verify_own_certificate(tls.native_handle(), purpose, std::time(nullptr));
        result != X509_V_OK && result != X509_V_ERR_CERT_NOT_YET_VALID) // the issuer's clock may be ahead
      throw net::tls_error(fmt::format("{}: not trusted by {}: {}", files.certificate, files.ca,
                                       X509_verify_cert_error_string(result)));
  return tls;
}

} // namespace

checked_options check_options(const node_options& options) {
  checked_options checked{check_identity(options), choose_listen_address(options), std::nullopt,
                          options.trace.string()};
  if (const char* const prefix = std::getenv("TROUPE_TRACE"); prefix && options.trace.empty()) {
    checked.trace_path = prefix;
    checked.is_trace_prefix = true;
  }
  expect(options.make_state != nullptr, "make_state", "the function is empty");
  expect(!options.data.empty(), "data", "a node needs a directory");
  check_duration("timeout", options.timeout);
  check_duration("max_call_time", options.max_call_time);
  expect(options.max_pending_bytes > 0, "max_pending_bytes", "must be positive");
  expect(options.snapshot_after_bytes > 0, "snapshot_after_bytes", "must be positive");
  if (!options.peer_certs.empty())
    checked.tls = load_certificates(options);
  return checked;
}

} // namespace troupe::actors
