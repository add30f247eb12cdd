#include "actors/node/peer_connections.hpp"

#include "protocol/quote.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

constexpr duration min_redial_delay = std::chrono::milliseconds(50);
constexpr duration max_redial_delay = std::chrono::seconds(1);
/// At this limit, the oldest is closed, so that idle connections cannot lock out the peers.
constexpr std::size_t max_strangers = 32;

/// A node may send requests, and open sessions, only in its own name.
bool is_from(replica_id sender, const node_message& message) {
  if (const auto* const request = std::get_if<node_request>(&message))
    return parse_replica_id(request->id.client) == sender;
  const auto* const opening = std::get_if<open_session>(&message);
  return !opening || opening->node == sender;
}

} // namespace

peer_connections::peer_connections(const node_identity& identity, connection_host& host, callbacks handlers)
    : identity_(identity), host_(host), callbacks_(std::move(handlers)) {
  for (const auto id : identity.ids())
    peers_.push_back({id});
  peers_.at(identity.id().value).failure.clear();
}

void peer_connections::connect(std::string cluster_name) {
  cluster_ = std::move(cluster_name);
  for (auto& to : peers_) {
    if (const auto previous = std::exchange(to.outbound, nullptr)) {
      previous->close();
      to.state = outbound_state::idle;
    }
    if (to.inbound && !to.inbound_cluster.empty() && !is_in_cluster(to))
      close_inbound(to); // its next `hello` is refused
    if (to.id != identity_.id())
      dial(to);
  }
}

void peer_connections::close() {
  is_closed_ = true;
  for (auto& other : peers_) {
    other.state = outbound_state::idle;
    for (auto* const end : {&other.outbound, &other.inbound})
      if (*end)
        std::exchange(*end, nullptr)->close();
  }
  for (const auto& other : std::exchange(strangers_, {}))
    other.link->close();
}

void peer_connections::send(replica_id to, const frames::frame& message) {
  for (auto& receiver : peers_) {
    if ((to != receiver.id && to != no_replica) || receiver.state != outbound_state::open ||
        receiver.outbound->queued_bytes() > max_queued_bytes)
      continue;
    if (const auto* const raft = std::get_if<frames::for_raft>(&message))
      receiver.monitor.on_raft_message(raft->message);
    receiver.monitor.on_queued(receiver.outbound->send(message));
  }
}

void peer_connections::check() {
  const auto now = host_.now();
  for (auto& to : peers_)
    if (to.state == outbound_state::greeting && now >= to.greeted_at + peer_timeout)
      fail(to, "it accepts the connection, but does not answer");
    else if (to.state == outbound_state::open && to.monitor.check_silence(now, peer_timeout))
      fail(to, "the connection is open, but nothing comes back");
    else
      send(to.id, frames::echo{});
  for (; !strangers_.empty() && now >= strangers_.front().accepted_at + peer_timeout; strangers_.pop_front())
    strangers_.front().link->close();
}

// ---- the connections on which this node sends

void peer_connections::dial(peer& to) {
  if (is_closed_ || to.state != outbound_state::idle)
    return;
  to.state = outbound_state::dialing;
  host_.dial(to.id);
}

void peer_connections::on_dialed(replica_id peer_id, connection_ptr established) {
  if (is_closed_)
    return established->close();
  auto& to = peers_.at(peer_id.value);
  to.state = outbound_state::greeting;
  to.greeted_at = host_.now();
  to.outbound = std::move(established);
  to.outbound->send(frames::hello{.application = identity_.application,
                                  .cluster = cluster_,
                                  .sender = identity_.members.at(identity_.id().value),
                                  .receiver = identity_.members.at(peer_id.value).name});
}

void peer_connections::on_dial_failed(replica_id peer_id, std::string reason) {
  if (!is_closed_)
    fail(peers_.at(peer_id.value), std::move(reason));
}

void peer_connections::fail(peer& to, std::string reason) {
  if (const auto broken = std::exchange(to.outbound, nullptr))
    broken->close();
  to.state = outbound_state::idle;
  host_.schedule(to.backoff, [this, &to] { dial(to); });
  to.backoff = std::clamp(2 * to.backoff, min_redial_delay, max_redial_delay);
  if (std::exchange(to.failure, std::move(reason)) != to.failure)
    callbacks_.on_change(to.id);
}

void peer_connections::on_outbound_frame(peer& to, const frames::frame& received) {
  const bool is_open = to.state == outbound_state::open;
  if (const auto* const receipt = std::get_if<cluster::receipt>(&received); receipt && is_open) {
    if (to.monitor.on_receipt(*receipt, host_.now()))
      report(raft::link_progress{to.id, raft::progress_kind::reported});
  } else if (std::holds_alternative<frames::echo>(received) && is_open) {
    to.monitor.on_echo();
    to.backoff = {};
  } else if (std::holds_alternative<frames::welcome>(received) && !is_open) {
    to.state = outbound_state::open;
    to.failure.clear();
    to.monitor.on_connected();
    report(peer_connected{to.id});
    callbacks_.on_change(to.id);
  } else if (const auto* const refused = std::get_if<frames::refusal>(&received)) {
    fail(to, "it refuses this node: " + printable(refused->reason, frames::max_handshake_bytes));
  } else {
    fail(to, "it has sent an unexpected message");
  }
}

// ---- the connections on which this node receives

void peer_connections::on_accepted(connection_ptr accepted) {
  if (is_closed_)
    return accepted->close();
  if (strangers_.size() == max_strangers) {
    strangers_.front().link->close();
    strangers_.pop_front();
  }
  strangers_.push_back({std::move(accepted), host_.now()});
}

/// Returns why the sender is not welcome, in words that make sense at both ends; empty if it is welcome.
std::string peer_connections::objection_to(const frames::hello& greeting, const connection& source) const {
  const auto& own_name = identity_.name;
  const auto name = printable(greeting.sender.name);
  const auto id = identity_.id_of(greeting.sender.name);
  if (greeting.version != frames::protocol_version)
    return fmt::format("{} speaks version {} of the protocol, and {} version {}", name, greeting.version,
                       own_name, frames::protocol_version);
  if (const auto certified = source.certificate_name(); certified && *certified != greeting.sender.name)
    return fmt::format("{} has a certificate that was issued to {}", name, printable(*certified));
  if (greeting.application != identity_.application)
    return fmt::format("{} runs the application {}, and {} runs {}", name, printable(greeting.application),
                       own_name, identity_.application);
  if (greeting.receiver != own_name)
    return fmt::format("{} has dialed {}, but has reached {}", name, printable(greeting.receiver), own_name);
  if (!greeting.cluster.empty() && !cluster_.empty() && greeting.cluster != cluster_)
    return fmt::format("{} belongs to the cluster {}, and {} to {}", name, printable(greeting.cluster),
                       own_name, cluster_);
  if (id == no_replica || id == identity_.id() || identity_.members[id.value] != greeting.sender)
    return fmt::format("the initial_cluster of {} does not list {} at {}", own_name, name,
                       printable(greeting.sender.address));
  if (const auto& namesake = peers_[id.value];
      greeting.cluster.empty() && namesake.inbound && is_in_cluster(namesake))
    return fmt::format("{} has an empty directory, but a member of that name is connected to {}", name,
                       own_name);
  return {};
}

void peer_connections::on_hello(std::list<stranger>::iterator source, const frames::frame& received) {
  const auto link = source->link;
  const auto* const greeting = std::get_if<frames::hello>(&received);
  if (!greeting || source->is_refused)
    return on_closed(*link, "it does not begin with a greeting");
  if (auto objection = objection_to(*greeting, *link); !objection.empty()) {
    source->is_refused = true;
    callbacks_.on_intruder(fmt::format("refused a connection from {}: {}", link->remote_host(), objection));
    link->send(frames::refusal{std::move(objection)});
    return;
  }
  strangers_.erase(source);
  auto& from = peers_[identity_.id_of(greeting->sender.name).value];
  if (const auto previous = std::exchange(from.inbound, link))
    previous->close(); // any frames that are left on it are stale
  from.inbound_cluster = greeting->cluster;
  from.monitor.on_accepted();
  link->max_frame_bytes = frames::max_bytes;
  link->send(frames::welcome{});
  report(peer_connected{from.id});
  dial(from); // a peer that has restarted need not wait for the backoff
}

void peer_connections::on_inbound_read(peer& from, std::vector<frames::frame> received, std::size_t bytes,
                                       std::size_t partial_bytes) {
  const auto link = from.inbound;
  const bool is_member = is_in_cluster(from);
  peer_events events;
  from_node messages{from.id, {}};
  std::vector<frames::frame> for_founding;
  bool is_valid = true;
  for (auto next = received.begin(); next != received.end() && is_valid; ++next) {
    if (auto* const raft = std::get_if<frames::for_raft>(&*next))
      events.list.emplace_back(raft::received{from.id, std::move(raft->message)});
    else if (auto* const node = std::get_if<frames::for_node>(&*next);
             node && is_from(from.id, node->message))
      messages.messages.push_back(std::move(node->message));
    else if (std::holds_alternative<frames::for_founding>(*next) ||
             std::holds_alternative<cluster::bootstrap_response>(*next))
      for_founding.push_back(std::move(*next));
    else if (!std::holds_alternative<frames::echo>(*next))
      is_valid = false;
    else if (link->queued_bytes() < frames::max_handshake_bytes) // the peer may never read
      link->send(*next);
  }
  const auto [receipt, is_progress] = from.monitor.on_read(bytes, partial_bytes, host_.now());
  if (receipt && link->queued_bytes() < frames::max_handshake_bytes)
    link->send(*receipt);
  if (is_progress)
    events.list.emplace_back(raft::link_progress{from.id, raft::progress_kind::arriving});
  if (is_member && !events.list.empty())
    callbacks_.on_events(std::move(events));
  if (is_member && !messages.messages.empty())
    callbacks_.on_messages(std::move(messages));
  for (auto& message : for_founding)
    callbacks_.on_founding(from.id, std::move(message));
  if (!is_valid)
    on_closed(*link, "it has sent an unexpected message");
}

void peer_connections::close_inbound(peer& from) {
  std::exchange(from.inbound, nullptr)->close();
  if (is_in_cluster(from))
    report(raft::connection_closed{from.id});
}

// ---- both kinds

void peer_connections::on_read(connection& source, std::vector<frames::frame> received, std::size_t bytes,
                               std::size_t partial_bytes) {
  if (auto* const from = find(&peer::inbound, source))
    return on_inbound_read(*from, std::move(received), bytes, partial_bytes);
  for (const auto& message : received)
    if (auto* const to = find(&peer::outbound, source))
      on_outbound_frame(*to, message);
    else if (const auto found = find_stranger(source); found != strangers_.end())
      on_hello(found, message);
}

void peer_connections::on_closed(connection& source, const std::string& violation) {
  if (auto* const to = find(&peer::outbound, source)) {
    const auto* const usual =
        to->state == outbound_state::open
            ? "the connection has closed"
            : "it closes the connection without an answer. It may be another program, or it may not "
              "accept this node's use of TLS, or its certificate";
    return fail(*to, violation.empty() ? usual : violation);
  }
  auto* const from = find(&peer::inbound, source);
  const auto found = find_stranger(source);
  if (!violation.empty() && (from || found != strangers_.end()))
    callbacks_.on_intruder(fmt::format("closed a connection from {}: {}", source.remote_host(), violation));
  if (from) {
    close_inbound(*from);
  } else if (found != strangers_.end()) {
    source.close();
    strangers_.erase(found);
  }
}

void peer_connections::report(peer_events::event event) const {
  if (cluster_.empty())
    return;
  peer_events events;
  events.list.push_back(std::move(event));
  callbacks_.on_events(std::move(events));
}

peer_connections::peer* peer_connections::find(connection_ptr peer::*end, const connection& source) {
  const auto found =
      std::ranges::find_if(peers_, [&](const peer& other) { return (other.*end).get() == &source; });
  return found == peers_.end() ? nullptr : &*found;
}

std::list<peer_connections::stranger>::iterator peer_connections::find_stranger(const connection& source) {
  return std::ranges::find_if(strangers_, [&](const stranger& other) { return other.link.get() == &source; });
}

} // namespace troupe::actors
