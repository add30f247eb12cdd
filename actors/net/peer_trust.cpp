#include "actors/net/peer_trust.hpp"

#include "actors/net/certified_streams.hpp"
#include "actors/net/dialer.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace troupe::net {

namespace {

using name_set = std::set<std::string>;

/// Dials the members that are not in `trusted`, and adds those whose current certificate `tls` trusts.
void add_trusted_members(name_set& trusted, asio::ssl::context& tls,
                         const std::vector<known_member>& members) {
  constexpr std::chrono::seconds timeout(2);
  asio::io_context io(1);
  resolver names(io);
  std::vector<std::shared_ptr<dialer>> probes;
  for (const auto& member : members)
    if (const auto address = parse_host_port(member.address); address && !trusted.contains(member.name)) {
      probes.push_back(std::make_shared<dialer>(io, &tls, dialer::target{*address, member.name}));
      probes.back()->start(names, [&](const std::unique_ptr<stream>& established, const std::string&) {
        if (established)
          trusted.insert(member.name);
      });
    }
  io.run_for(timeout);
  std::ranges::for_each(probes, &dialer::cancel);
}

bool is_quorum(const name_set& reached, const std::vector<known_member>& members) {
  const auto votes = std::ranges::count_if(
      members, [&](const known_member& member) { return member.is_voter && reached.contains(member.name); });
  return 2 * votes > std::ranges::count(members, true, &known_member::is_voter);
}

} // namespace

void peer_trust::replace(asio::ssl::context& tls, asio::ssl::context next, const tls_files& files,
                         const std::vector<known_member>& members) {
  auto untrusted = certified_streams::untrusted_names(tls, trusted_authorities(next.native_handle()));
  auto connected = certified_streams::names(tls);
  untrusted.erase(own_name_);
  connected.insert(own_name_);
  auto remaining = connected;
  std::erase_if(remaining, [&](const std::string& name) { return untrusted.contains(name); });
  if (!untrusted.empty())
    add_trusted_members(remaining, next, members);
  std::erase_if(untrusted, [&](const std::string& name) { return remaining.contains(name); });
  if (is_quorum(connected, members) && !is_quorum(remaining, members))
    throw tls_error(
        fmt::format("{}: does not trust the certificates of {}, without which this node has no "
                    "quorum. Keep the old CA in this file until they have certificates of the new "
                    "one. This node tries again by itself",
                    files.ca, fmt::join(untrusted, " and ")));
  shut_out_.merge(untrusted);
  replace_tls_context(tls, std::move(next));
}

std::string peer_trust::problem(const asio::ssl::context& tls, const std::vector<known_member>& members) {
  if (shut_out_.empty())
    return {};
  const auto connected = certified_streams::names(tls);
  std::erase_if(shut_out_, [&](const std::string& name) {
    return connected.contains(name) || std::ranges::count(members, name, &known_member::name) == 0;
  });
  if (shut_out_.empty())
    return {};
  return fmt::format("disconnected {}, whose CA is not trusted: issue new peer certificates",
                     fmt::join(shut_out_, " and "));
}

} // namespace troupe::net
