#include "server/app/options/addresses.hpp"

#include "protocol/cluster/host_case.hpp"
#include "server/app/process/listeners.hpp"
#include "server/cluster/bootstrap.hpp"

#include <boost/asio/ip/address.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <sstream>

namespace troupe::app {

namespace {

/// The first of the addresses that other machines can reach, or else the first. Empty if one is a wildcard.
std::string specific_host(const std::vector<std::string>& bind) {
  std::vector<std::string> hosts;
  std::ranges::transform(bind, std::back_inserter(hosts), host_part);
  if (hosts.empty() || std::ranges::any_of(hosts, is_wildcard_host))
    return {};
  const auto remote = std::ranges::find_if_not(hosts, is_loopback_host);
  return remote == hosts.end() ? hosts.front() : *remote;
}

/// A name is checked only when it is resolved.
bool lacks_peer_certificates(const server_arguments& args, const std::string& host) {
  return !args.peer_tls && is_ip_address(host) && !is_loopback_host(host);
}

cluster::listed_member parse_listed_member(std::string_view entry) {
  const auto invalid = [entry](std::string_view reason) {
    return usage_error(fmt::format("--initial-cluster {}: {}", entry, reason));
  };
  const auto equals = entry.find('=');
  if (equals == entry.npos || entry.find('/') != entry.npos)
    throw invalid("expected NAME=HOST:PEERPORT, such as alpha=alpha.example.com:16379");
  const auto name = entry.substr(0, equals);
  if (!cluster::is_valid_member_name(name))
    throw invalid("a name has 1 to 255 characters and no spaces");
  const auto address =
      parse_reachable_address(fmt::format("--initial-cluster {}", entry), entry.substr(equals + 1));
  if (address.port == 0)
    throw invalid(fmt::format("expected {}", host_port_syntax));
  return {std::string(name), to_string(address)};
}

asio::ip::address parse_bind_address(const std::string& text) {
  boost::system::error_code error;
  auto address = asio::ip::make_address(text, error);
  if (error)
    throw usage_error(fmt::format("--bind {}: expected an IP address, such as 127.0.0.1, or 0.0.0.0 for all "
                                  "interfaces. A port belongs in --port, and a host name in --advertise",
                                  text));
  return address;
}

/// Whether this machine lacks the address, or its whole protocol. Other errors are left to the listener.
bool is_absent(const asio::ip::address& address) {
  asio::io_context io;
  try {
    const asio::ip::tcp::socket probe(io, asio::ip::tcp::endpoint(address, 0));
    return false;
  } catch (const boost::system::system_error& error) {
    const auto code = error.code().value();
    return code == EADDRNOTAVAIL || code == EAFNOSUPPORT || code == EPROTONOSUPPORT;
  }
}

bool begins_with_address(const std::string& argument) {
  const auto words = split_bind_addresses({argument.substr(0, argument.find(','))});
  boost::system::error_code error;
  if (!words.empty())
    asio::ip::make_address(words.front().substr(words.front().starts_with('-') ? 1 : 0), error);
  return !words.empty() && !error;
}

/// Only a node's own entry can be checked before any peer has answered.
void reject_listed_client_port(const server_arguments& args, const host_port& listed) {
  const auto& clients = args.clients;
  if (listed.port == clients.port || listed == clients.advertised)
    throw option_error("--initial-cluster", fmt::format("--initial-cluster lists {} with its client port {}. "
                                                        "List each node's peer port: its --peer-port, "
                                                        "which by default is its client port + 10000",
                                                        clients.name, listed.port));
}

} // namespace

std::vector<std::string> split_bind_addresses(const std::vector<std::string>& values) {
  std::vector<std::string> addresses;
  for (const auto& value : values) {
    std::istringstream words(value);
    for (std::string word; words >> word;) {
      const std::string dash = word.starts_with('-') ? "-" : "";
      word.erase(0, dash.size());
      addresses.push_back(dash + (word == "*" ? "0.0.0.0" : word == "::*" ? "::" : word));
    }
  }
  return addresses;
}

std::vector<std::string> parse_bind_addresses(const std::vector<std::string>& values) {
  std::vector<asio::ip::address> listed;
  bool has_v4 = false, has_any_v6 = false; // whether or not this machine has them
  const asio::ip::address any_v4 = asio::ip::address_v4::any(), any_v6 = asio::ip::address_v6::any();
  for (const auto& text : split_bind_addresses(values)) {
    const bool is_optional = text.starts_with('-');
    const auto address = parse_bind_address(text.substr(is_optional ? 1 : 0));
    has_v4 = has_v4 || address.is_v4();
    has_any_v6 = has_any_v6 || address == any_v6;
    if (!is_optional || !is_absent(address))
      listed.push_back(address);
  }
  if (has_any_v6 && !has_v4)
    listed.push_back(any_v4);
  if (listed.empty())
    throw usage_error("--bind: expected an IP address that this machine has");
  const auto is_listed = [&listed](const auto& address) { return std::ranges::count(listed, address) > 0; };
  std::vector<std::string> addresses;
  for (const auto& address : listed) {
    const bool is_covered = !address.is_unspecified() && is_listed(address.is_v4() ? any_v4 : any_v6);
    if (!is_covered && std::ranges::count(addresses, address.to_string()) == 0)
      addresses.push_back(address.to_string());
  }
  return addresses;
}

bool parse_with_optional_addresses(CLI::App& app, std::span<char* const> arguments) {
  std::vector<std::string> joined;
  for (const std::string argument : arguments) {
    if (!joined.empty() && (joined.back() == "--bind" || joined.back().starts_with("--bind=")) &&
        begins_with_address(argument))
      joined.back() += (joined.back() == "--bind" ? '=' : ',') + argument;
    else
      joined.push_back(argument);
  }
  std::vector<char*> argv;
  std::ranges::transform(joined, std::back_inserter(argv), [](std::string& word) { return word.data(); });
  return parse_command_line(app, static_cast<int>(argv.size()), argv.data());
}

host_port parse_reachable_address(std::string_view source, std::string_view text) {
  const auto address = parse_host_port(text);
  if (!address)
    throw usage_error(fmt::format("{}: expected {}", source, host_port_syntax));
  if (is_wildcard_host(address->host))
    throw usage_error(fmt::format(
        "{}: a wildcard is only for --bind; expected an address that others can connect to", source));
  return *address;
}

std::vector<cluster::listed_member> parse_initial_cluster(const std::vector<std::string>& entries) {
  constexpr std::size_t max_members = 64;
  std::vector<cluster::listed_member> list;
  for (const std::string_view entry : entries) {
    const auto begin = entry.find_first_not_of(" \t\n");
    if (begin == entry.npos)
      continue;
    auto member = parse_listed_member(entry.substr(begin, entry.find_last_not_of(" \t\n") + 1 - begin));
    for (const auto& [name, address] : list)
      if (name == member.name || is_same_host(address, member.address))
        throw usage_error(
            fmt::format("--initial-cluster lists {} twice", name == member.name ? name : address));
    if (list.size() == max_members)
      throw usage_error(fmt::format("--initial-cluster lists more than {} members", max_members));
    list.push_back(std::move(member));
  }
  // A node that is listed alone would found a second cluster whenever it lost its disk.
  if (!entries.empty() && list.size() < 2)
    throw usage_error("--initial-cluster needs at least two nodes. For a lone node, omit it");
  return list;
}

void complete_advertised_addresses(server_arguments& args) {
  auto& client = args.clients.advertised;
  auto& peer = args.clients.advertised_peer;
  for (const auto& [name, address] : args.initial_cluster)
    if (name == args.clients.name && peer.host.empty()) {
      peer = parse_reachable_address("--initial-cluster", address);
      reject_listed_client_port(args, peer);
    }
  if (lacks_peer_certificates(args, peer.host))
    throw usage_error(
        fmt::format("the peer address {} is not loopback, so it requires --peer-certs", peer.host));
  // A single node may advertise a public client address without having certificates.
  if (peer.host.empty() && !lacks_peer_certificates(args, client.host))
    peer.host = client.host;
  if (peer.host.empty())
    peer.host = specific_host(peer_bind_addresses(args));
  if (client.host.empty())
    client.host = specific_host(args.bind);
  if (client.host.empty() && !is_loopback_host(peer.host))
    client.host = peer.host;
}

std::vector<std::string> peer_bind_addresses(const server_arguments& args) {
  if (args.peer_tls)
    return args.bind;
  auto addresses = args.bind;
  std::erase_if(addresses, [](const auto& address) { return !is_loopback_host(host_part(address)); });
  if (!addresses.empty())
    return addresses;
  const auto& advertised = args.clients.advertised_peer.host;
  return is_ip_address(advertised) ? std::vector{advertised} : loopback_addresses;
}

std::string host_name() {
  char name[256] = "";
  ::gethostname(name, sizeof name - 1);
  return name;
}

} // namespace troupe::app
