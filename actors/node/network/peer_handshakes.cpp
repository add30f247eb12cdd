// Which inbound connections `peer_connections` admits.

#include "actors/node/network/peer_connections.hpp"
#include "protocol/cluster/host_port.hpp"
#include "protocol/quote.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

/// At this limit, the oldest is closed, so that idle connections cannot lock out the peers.
constexpr std::size_t max_pending_handshakes = 32;
/// The limit on the peers that this node knows only because they have connected.
constexpr std::ptrdiff_t max_unknown_peers = 64;

} // namespace

void peer_connections::on_accepted(connection_ptr accepted) {
  if (is_closed_)
    return accepted->close();
  if (handshakes_.size() == max_pending_handshakes) {
    handshakes_.front().link->close();
    handshakes_.pop_front();
  }
  handshakes_.push_back({std::move(accepted), host_.now()});
}

/// The words of the error make sense at both ends.
std::expected<void, std::string> peer_connections::check_hello(const frames::hello& hello,
                                                               const connection& source) const {
  const auto& own_name = identity_.name;
  const auto name = printable(hello.sender.name);
  if (hello.version != frames::protocol_version)
    return std::unexpected(fmt::format("{} speaks version {} of the protocol, and {} version {}", name,
                                       hello.version, own_name, frames::protocol_version));
  if (const auto certified = source.certificate_name(); certified && *certified != hello.sender.name)
    return std::unexpected(
        fmt::format("{} has a certificate that was issued to {}", name, printable(*certified)));
  if (hello.application != identity_.application)
    return std::unexpected(fmt::format("{} runs the application {}, and {} runs {}", name,
                                       printable(hello.application), own_name, identity_.application));
  if (hello.receiver != own_name)
    return std::unexpected(
        fmt::format("{} has dialed {}, but has reached {}", name, printable(hello.receiver), own_name));
  if (hello.sender == identity_.self())
    return std::unexpected(fmt::format("two nodes are {} at {}", name, hello.sender.address));
  if (!identity_.uses_tls && !is_loopback_host(host_part(hello.sender.address)))
    return std::unexpected(fmt::format("{} is not on loopback, and {} has no peer_certs", name, own_name));
  if (!find(hello.sender) && std::ranges::count(peers_, false, &peer::is_wanted) >= max_unknown_peers)
    return std::unexpected(fmt::format("too many nodes that {} does not know are connected to it", own_name));
  return {};
}

std::optional<frames::refusal> peer_connections::check_membership(const frames::hello& hello) const {
  const auto& name = hello.sender.name;
  const auto id = hello.credentials.value.id;
  if (hello.cluster.empty()) {
    if (const auto* const namesake = find(hello.sender);
        namesake && namesake->inbound && is_in_cluster(*namesake))
      return {
          {fmt::format("{} has an empty directory, but a member of that name and address is connected to {}",
                       name, identity_.name)}};
    return std::nullopt;
  }
  if (cluster_.empty())
    return std::nullopt;
  if (hello.cluster != cluster_)
    return {{.reason = fmt::format("{} belongs to the cluster {}, and {} to {}", name,
                                   printable(hello.cluster), identity_.name, cluster_),
             .is_other_cluster = {true}}};
  if (members_.has_left(id))
    return {{.reason = fmt::format("{} has been removed or replaced", name), .has_left = {true}}};
  if (const auto* const owner = members_.find_any(id);
      id == no_replica || id == own_.id || (owner && owner->endpoint() != hello.sender))
    return {{fmt::format("{} at {} claims the id {}, which is not its own", name, hello.sender.address,
                         to_string(id))}};
  return std::nullopt;
}

/// A process on a copy of a member's directory would vote under that member's id. The same member after a
/// power loss looks alike, but its machine answers the echo by resetting the old connection.
std::optional<frames::refusal> peer_connections::check_for_copy(const frames::hello& hello) {
  auto* const original = find(hello.sender);
  if (!original || !has_recently_sent(*original) || !is_in_cluster(*original) ||
      original->sender != hello.credentials.value || original->sender_session == hello.session.value)
    return std::nullopt;
  original->inbound->send_back(frames::echo{});
  return {{fmt::format(
      "another process with the directory of {} is connected to {}. If that is still running, one of "
      "the two runs on a copy, and must be stopped",
      hello.sender.name, identity_.name)}};
}

void peer_connections::on_hello(handshake_list::iterator source, const frames::frame& received) {
  const auto link = source->link;
  const auto* const hello = std::get_if<frames::hello>(&received);
  if (!hello || source->is_refused)
    return on_closed(*link, "it does not begin with a handshake");
  auto valid = check_hello(*hello, *link);
  auto refusal = valid ? check_membership(*hello) : frames::refusal{std::move(valid.error())};
  if (!refusal)
    refusal = check_for_copy(*hello);
  if (!refusal) {
    handshakes_.erase(source);
    return admit(*hello, link);
  }
  source->is_refused = true;
  listener_.on_rejected(
      fmt::format("refused a connection from {}: {}", link->remote_host(), refusal->reason));
  link->send(*refusal);
}

void peer_connections::admit(const frames::hello& hello, const connection_ptr& link) {
  auto& from = find_or_add(hello.sender);
  if (const auto previous = std::exchange(from.inbound, link))
    previous->close(); // any frames that are left on it are stale
  from.sender = hello.credentials.value;
  from.sender_session = hello.session.value;
  from.inbound_cluster = hello.cluster;
  from.idle_checks = 0;
  from.monitor.on_accepted();
  link->max_frame_bytes = frames::max_bytes;
  link->send(frames::welcome{own_, frames::handshake_session(session_)});
  if (is_in_cluster(from)) // a joining node must be reachable under its address
    from.hints.last_host = link->remote_host();
  // A peer that has restarted waits neither for the backoff, nor for a connection to its last process to
  // fail.
  if (from.state == outbound_state::open && from.receiver == from.sender &&
      from.receiver_session != from.sender_session)
    fail(from, "it has restarted");
  dial(from);
  listener_.on_table_changed();
  if (cluster_.empty() && !hello.cluster.empty())
    listener_.on_member_seen(from.endpoint);
}

} // namespace troupe::actors
