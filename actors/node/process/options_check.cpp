#include "actors/node/process/options_check.hpp"

#include "actors/node/applier/node_members.hpp"
#include "protocol/cluster/host_case.hpp"
#include "protocol/quote.hpp"

#include <fmt/format.h>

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
  expect(options.version > 0, "version", "must be at least 1");
  node_identity identity{options.application, options.name, {}, !options.peer_certs.empty(), options.version};
  for (const auto& [name, text] : options.initial_cluster) {
    check_name("initial_cluster", name);
    const auto address = parse_address("initial_cluster", text);
    expect(!is_wildcard_host(address.host), "initial_cluster",
           fmt::format("no node can connect to {}; a wildcard belongs in the option listen", text));
    expect(is_loopback_host(address.host) || !options.peer_certs.empty(), "peer_certs",
           fmt::format("is required, because {} is not on loopback", text));
    const auto has_address = [&](const endpoint& other) {
      return is_same_host(other.address, to_string(address));
    };
    expect(std::ranges::none_of(identity.listed, has_address), "initial_cluster",
           fmt::format("lists {} twice", text));
    identity.listed.push_back({name, to_string(address)});
  }
  return identity;
}

/// A host name may stand for addresses of either family, and `[::]` for all addresses of both.
std::vector<host_port> choose_listen_addresses(const node_options& options) {
  const bool is_listed = options.listen.empty();
  const auto address = is_listed ? parse_address("initial_cluster", options.initial_cluster.at(options.name))
                                 : parse_address("listen", options.listen);
  const auto& [host, port] = address;
  expect(is_listed || is_ip_address(host), "listen", fmt::format("{} is not an IP address", host));
  expect(is_loopback_host(host) || !options.peer_certs.empty(), "peer_certs",
         fmt::format("is required, because {} is not on loopback", to_string(address)));
  if (is_ip_address(host) && host != "::")
    return {address};
  if (is_loopback_host(host))
    return {{"127.0.0.1", port}, {"::1", port}};
  return {{"0.0.0.0", port}, {"::", port}};
}

} // namespace

checked_options check_options(const node_options& options) {
  checked_options checked{check_identity(options), choose_listen_addresses(options), options.trace.string()};
  if (const char* const prefix = std::getenv("TROUPE_TRACE"); prefix && options.trace.empty()) {
    checked.trace_path = prefix;
    checked.is_trace_prefix = true;
  }
  // The file is created later, when the program may have changed its directory.
  if (!checked.trace_path.empty())
    checked.trace_path = std::filesystem::absolute(checked.trace_path);
  expect(options.make_state != nullptr, "make_state", "the function is empty");
  expect(!options.data.empty(), "data", "a node needs a directory");
  check_duration("timeout", options.timeout);
  check_duration("max_call_time", options.max_call_time);
  expect(options.max_pending_bytes > 0, "max_pending_bytes", "must be positive");
  expect(options.snapshot_after_bytes > 0, "snapshot_after_bytes", "must be positive");
  // Saving the buffer holds up the node while it is copied.
  expect(options.trace_buffer_bytes == 0 ||
             (options.trace_buffer_bytes >= 64 << 10 && options.trace_buffer_bytes <= 256 << 20),
         "trace_buffer_bytes", "must be 0, or from 64 KiB to 256 MiB");
  return checked;
}

} // namespace troupe::actors
