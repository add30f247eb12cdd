#include "actors/node/network/peer_connections.hpp"

#include "protocol/quote.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

constexpr duration min_redial_delay = std::chrono::milliseconds(50);
constexpr duration max_redial_delay = std::chrono::seconds(1);

/// A peer that has sent nothing during so many checks is not responsive.
constexpr unsigned max_idle_checks = 2;

/// A node may send requests, and open sessions, only in its own name.
bool is_from(replica_id sender, const node_message& message) {
  if (const auto* const request = std::get_if<node_request>(&message))
    return parse_replica_id(request->id.client) == sender;
  const auto* const opening = std::get_if<open_session>(&message);
  return !opening || opening->node == sender;
}

/// Returns what a peer that reads no additions gets in place of the frame, which may be nothing. Returns
/// nullopt if it can get the frame itself.
std::optional<std::vector<frames::frame>> without_additions(const frames::frame& message) {
  const auto* const node = std::get_if<frames::for_node>(&message);
  if (std::holds_alternative<cluster::position_report>(message) ||
      (node && std::holds_alternative<computed_replies>(node->message)))
    return std::vector<frames::frame>();
  const auto* const report = node ? std::get_if<member_report>(&node->message) : nullptr;
  if (!report || report->witnesses.value.empty())
    return std::nullopt;
  auto plain = *report;
  plain.witnesses = {};
  return std::vector<frames::frame>{frames::for_node{plain}};
}

} // namespace

peer_connections::peer_connections(const node_identity& identity, cluster::directory_id directory,
                                   session_id session, connection_host& host, connection_listener& listener)
    : identity_(identity), host_(host), listener_(listener), own_{directory}, session_(session) {}

void peer_connections::set_peers(const std::vector<endpoint>& wanted) {
  for (auto& other : peers_)
    other.is_wanted = std::ranges::count(wanted, other.endpoint) > 0;
  for (const auto& other : wanted)
    if (other != identity_.self() && !find(other)) {
      auto& added = find_or_add(other);
      added.is_wanted = true;
      dial(added);
    }
}

/// A listed node that is no member may be empty. It must hear of this cluster, or it could found another.
void peer_connections::set_members(node_members members) {
  members_ = std::move(members);
  for (auto& other : peers_)
    if (other.inbound && is_in_cluster(other) && members_.has_left(other.sender.id))
      close_inbound(other); // its next `hello` is refused
  auto wanted = identity_.listed;
  for (const auto* const list : {&members_.members(), &members_.leaving()})
    for (const auto& member : *list)
      if (member.id != own_.id)
        wanted.push_back(member.endpoint());
  set_peers(wanted);
}

void peer_connections::announce(std::string cluster_name, replica_id id) {
  cluster_ = std::move(cluster_name);
  own_.id = id;
  for (auto& to : peers_) {
    if (const auto previous = std::exchange(to.outbound, nullptr)) {
      previous->close();
      to.state = outbound_state::idle;
    }
    if (to.inbound && !to.inbound_cluster.empty() && !is_in_cluster(to))
      close_inbound(to); // its next `hello` is refused
    else if (to.inbound)
      to.inbound->send(frames::welcome{own_, frames::handshake_session(session_)});
    dial(to);
  }
}

void peer_connections::announce(const cluster::position_report& position) {
  position_ = position;
  send(no_replica, position);
}

void peer_connections::reconnect() {
  for (auto& to : peers_)
    if (to.state == outbound_state::open) {
      std::exchange(to.outbound, nullptr)->abort();
      to.state = outbound_state::idle;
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
  for (const auto& other : std::exchange(handshakes_, {}))
    other.link->close();
}

bool peer_connections::send(peer& to, const frames::frame& message) {
  if (to.state != outbound_state::open || to.outbound->queued_bytes() > max_queued_bytes)
    return false;
  if (!frames::reads_additions(to.receiver_session))
    if (const auto instead = without_additions(message))
      return std::ranges::all_of(*instead, [&](const frames::frame& plain) { return send(to, plain); });
  const auto* const raft = std::get_if<frames::for_raft>(&message);
  if (raft)
    to.monitor.on_raft_message(raft->message);
  // A notice wakes the follower and its applier just when the leader's caller is about to write again.
  const bool may_wait =
      raft && std::holds_alternative<commit_notice>(raft->message) && host_.now() >= to.awaits_commits_until;
  to.monitor.on_queued(may_wait ? to.outbound->send_with_next(message) : to.outbound->send(message));
  return true;
}

bool peer_connections::send(replica_id to, const frames::frame& message) {
  bool is_queued = false;
  for (auto& other : peers_)
    if (other.receiver.id != no_replica && (to == other.receiver.id || to == no_replica))
      is_queued |= send(other, message);
  return is_queued;
}

void peer_connections::send_request(const endpoint& to, const cluster::bootstrap_request& request) {
  if (auto* const other = find(to))
    send(*other, frames::for_founding{request});
}

void peer_connections::send_reply(const endpoint& to, const frames::bootstrap_reply& reply) {
  if (const auto* const other = find(to); other && other->inbound)
    other->inbound->send_back(reply);
}

void peer_connections::check() {
  const auto now = host_.now();
  for (auto& to : peers_) {
    if (std::chrono::seconds(++to.idle_checks) > 2 * peer_timeout && to.inbound && !to.is_wanted)
      close_inbound(to);
    if (to.state == outbound_state::handshaking && now >= to.hello_sent_at + peer_timeout)
      fail(to, "it accepts the connection, but does not answer");
    else if (to.state == outbound_state::open && to.monitor.check_silence(now, peer_timeout))
      fail(to, "the connection is open, but nothing comes back");
    else if (to.is_suppressed)
      dial(to);
    else
      send(to, frames::echo{});
  }
  std::erase_if(peers_, [](const peer& other) {
    const bool is_obsolete = !other.is_wanted && !other.inbound && other.state != outbound_state::dialing;
    if (is_obsolete && other.outbound)
      other.outbound->close();
    return is_obsolete;
  });
  for (; !handshakes_.empty() && now >= handshakes_.front().accepted_at + peer_timeout;
       handshakes_.pop_front())
    handshakes_.front().link->close();
  listener_.on_table_changed();
}

// ---- what is known about a peer

bool peer_connections::is_open(replica_id to) const {
  return to != no_replica && std::ranges::any_of(peers_, [to](const peer& other) {
           return other.receiver.id == to && other.state == outbound_state::open;
         });
}

bool peer_connections::has_room(replica_id to) const {
  return std::ranges::none_of(peers_, [to](const peer& other) {
    return other.receiver.id == to && other.outbound && other.outbound->queued_bytes() > max_queued_bytes;
  });
}

std::uint64_t peer_connections::connection_to(replica_id to) const {
  std::uint64_t latest = 0;
  for (const auto& other : peers_)
    if (other.receiver.id == to)
      latest = std::max(latest, other.connection);
  return latest;
}

/// A peer sends an echo every second.
bool peer_connections::has_recently_sent(const peer& from) {
  return from.inbound && std::chrono::seconds(from.idle_checks) < peer_timeout;
}

connection_table peer_connections::table() const {
  connection_table result;
  for (const auto& other : peers_)
    result.peers.push_back(
        {other.endpoint, other.failure,
         other.state == outbound_state::open ? std::optional(other.receiver) : std::nullopt,
         has_recently_sent(other) ? std::optional(other.sender) : std::nullopt,
         is_in_cluster(other) ? other.sender.id : no_replica, other.idle_checks < max_idle_checks,
         other.is_in_other_cluster});
  return result;
}

// ---- the connections on which this node sends

void peer_connections::dial(peer& to) {
  if (is_closed_ || to.state != outbound_state::idle)
    return;
  to.is_suppressed = is_alias(to);
  if (to.is_suppressed)
    return;
  to.state = outbound_state::dialing;
  host_.dial(to.endpoint, to.hints);
}

/// Whether this address has led to a node that this one reaches at the address that it gives itself. That
/// node keeps only one connection from this one, so the two would keep replacing each other.
bool peer_connections::is_alias(const peer& to) const {
  return !to.inbound && std::ranges::any_of(peers_, [&](const peer& other) {
    return other.endpoint.name == to.endpoint.name && other.inbound &&
           other.sender.directory == to.receiver.directory && other.state != outbound_state::idle &&
           (other.state != outbound_state::dialing || other.hints.failures == 0);
  });
}

void peer_connections::on_dialed(const endpoint& other, connection_ptr established) {
  if (is_closed_)
    return established->close();
  auto& to = find_or_add(other);
  to.state = outbound_state::handshaking;
  to.hello_sent_at = host_.now();
  to.outbound = std::move(established);
  to.outbound->send(frames::hello{.application = identity_.application,
                                  .cluster = cluster_,
                                  .sender = identity_.self(),
                                  .receiver = other.name,
                                  .credentials = {own_},
                                  .session = {frames::handshake_session(session_)}});
}

void peer_connections::on_dial_failed(const endpoint& other, std::string reason) {
  if (is_closed_)
    return;
  fail(find_or_add(other), std::move(reason));
}

void peer_connections::fail(peer& to, std::string reason) {
  if (const auto broken = std::exchange(to.outbound, nullptr))
    broken->close();
  to.hints.failures += std::exchange(to.state, outbound_state::idle) == outbound_state::open ? 0 : 1;
  host_.schedule(to.backoff, [this, other = to.endpoint] {
    if (auto* const remaining = find(other))
      dial(*remaining);
  });
  to.backoff = std::clamp(2 * to.backoff, min_redial_delay, max_redial_delay);
  if (std::exchange(to.failure, std::move(reason)) != to.failure)
    listener_.on_peer_changed(to.endpoint);
}

void peer_connections::on_outbound_frame(peer& to, frames::frame received) {
  const bool is_open = to.state == outbound_state::open;
  if (const auto* const receipt = std::get_if<cluster::receipt>(&received); receipt && is_open) {
    if (to.monitor.on_receipt(*receipt, host_.now()))
      report(to.receiver.id, raft::link_progress{to.receiver.id, raft::progress_kind::reported});
  } else if (std::holds_alternative<frames::echo>(received) && is_open) {
    to.monitor.on_echo();
    to.backoff = {};
  } else if (auto* const reply = std::get_if<frames::bootstrap_reply>(&received); reply && is_open) {
    listener_.on_bootstrap_reply(to.endpoint, std::move(*reply));
  } else if (const auto* const welcome = std::get_if<frames::welcome>(&received)) {
    on_welcome(to, *welcome);
  } else if (const auto* const refusal = std::get_if<frames::refusal>(&received)) {
    on_refusal(to, *refusal);
  } else {
    fail(to, "it has sent an unexpected message");
  }
}

void peer_connections::on_welcome(peer& to, const frames::welcome& welcome) {
  if (std::exchange(to.state, outbound_state::open) != outbound_state::open)
    to.monitor.on_connected();
  to.outbound->max_frame_bytes = frames::max_reply_bytes;
  to.receiver = welcome.receiver;
  to.receiver_session = welcome.session;
  to.hints = {to.outbound->remote_host()};
  to.failure.clear();
  to.is_in_other_cluster = false;
  if (position_)
    send(to, *position_);
  to.connection = ++welcomes_;
  report(to.receiver.id, peer_connected{to.receiver.id, to.connection});
  listener_.on_peer_changed(to.endpoint);
}

/// A node that was down for long may know none of the current members. It believes one that has connected
/// to it as a member of its cluster, but no other peer that it has merely dialed back.
void peer_connections::on_refusal(peer& to, const frames::refusal& refusal) {
  to.is_in_other_cluster = refusal.is_other_cluster.value;
  if (refusal.has_left.value && !cluster_.empty() && (to.is_wanted || is_in_cluster(to)))
    listener_.on_removed();
  fail(to, "it refuses this node: " + printable(refusal.reason, frames::max_handshake_bytes));
}

// ---- the connections on which this node receives

void peer_connections::on_inbound_read(peer& from, std::vector<frames::frame> received, std::size_t bytes,
                                       std::size_t partial_bytes) {
  const auto link = from.inbound;
  const auto id = from.sender.id;
  if (std::exchange(from.idle_checks, 0) >= max_idle_checks)
    listener_.on_table_changed();
  peer_events events;
  from_node messages{id, {}};
  std::optional<cluster::bootstrap_request> last_request;
  bool is_valid = true;
  for (auto next = received.begin(); next != received.end() && is_valid; ++next) {
    if (auto* const raft = std::get_if<frames::for_raft>(&*next))
      events.list.emplace_back(raft::received{id, std::move(raft->message)});
    else if (auto* const node = std::get_if<frames::for_node>(&*next); node && is_from(id, node->message))
      messages.messages.push_back(std::move(node->message));
    else if (auto* const asked = std::get_if<frames::for_founding>(&*next))
      last_request = std::move(asked->request);
    else if (auto* const position = std::get_if<cluster::position_report>(&*next))
      events.list.emplace_back(cluster::position_received{id, std::move(*position)});
    else if (std::holds_alternative<frames::echo>(*next))
      link->send_back(*next);
    else
      is_valid = false;
  }
  const auto now = host_.now();
  note_waiting(from, messages.messages, now);
  const auto [receipt, is_progress] = from.monitor.on_read(bytes, partial_bytes, now);
  if (receipt)
    link->send_back(*receipt);
  if (is_progress)
    events.list.emplace_back(raft::link_progress{id, raft::progress_kind::arriving});
  if (is_in_cluster(from) && !events.list.empty())
    listener_.on_events(std::move(events));
  if (is_in_cluster(from) && !messages.messages.empty())
    listener_.on_messages(std::move(messages));
  if (last_request)
    listener_.on_bootstrap_request(from.endpoint, *last_request);
  if (!is_valid)
    on_closed(*link, "it has sent an unexpected message");
}

/// A request that takes longer than this does not notice a late commit notice.
void peer_connections::note_waiting(peer& from, const std::vector<node_message>& messages, instant now) {
  const auto until = now + std::chrono::milliseconds(100);
  for (const auto& message : messages)
    if (std::holds_alternative<node_request>(message))
      from.awaits_commits_until = until;
    else if (const auto* const replies = std::get_if<computed_replies>(&message);
             replies && replies->is_question)
      for (auto& other : peers_)
        other.awaits_commits_until = until;
}

void peer_connections::close_inbound(peer& from) {
  std::exchange(from.inbound, nullptr)->close();
  listener_.on_table_changed();
  if (is_in_cluster(from))
    report(from.sender.id, raft::connection_closed{from.sender.id});
}

// ---- both kinds

void peer_connections::on_read(connection& source, std::vector<frames::frame> received, std::size_t bytes,
                               std::size_t partial_bytes) {
  if (auto* const from = find(&peer::inbound, source))
    return on_inbound_read(*from, std::move(received), bytes, partial_bytes);
  for (auto& message : received)
    if (auto* const to = find(&peer::outbound, source))
      on_outbound_frame(*to, std::move(message));
    else if (const auto found = find_handshake(source); found != handshakes_.end())
      on_hello(found, message);
}

void peer_connections::on_closed(connection& source, const std::string& violation) {
  if (auto* const to = find(&peer::outbound, source)) {
    // It keeps only one connection from this node, which dials both addresses.
    const auto namesake = std::ranges::find_if(peers_, [to](const peer& other) {
      return &other != to && other.endpoint.name == to->endpoint.name && other.inbound;
    });
    if (namesake != peers_.end() && !to->inbound && violation.empty())
      return fail(*to, fmt::format("a node of that name gives its address as {}. Every initial_cluster must "
                                   "spell a node's address in the same way",
                                   printable(namesake->endpoint.address)));
    const auto* const usual = to->state == outbound_state::open
                                  ? "the connection has closed"
                                  : "it closes the connection without an answer. It may be shutting down, be "
                                    "another program, or not "
                                    "accept this node's use of TLS, or its certificate";
    return fail(*to, violation.empty() ? usual : violation);
  }
  auto* const from = find(&peer::inbound, source);
  const auto found = find_handshake(source);
  if (!violation.empty() && (from || found != handshakes_.end()))
    listener_.on_rejected(fmt::format("closed a connection from {}: {}", source.remote_host(), violation));
  if (from) {
    close_inbound(*from);
  } else if (found != handshakes_.end()) {
    source.close();
    handshakes_.erase(found);
  }
}

/// Only members hear of events, and only about each other.
void peer_connections::report(replica_id about, peer_events::event event) const {
  if (cluster_.empty() || about == no_replica)
    return;
  peer_events events;
  events.list.push_back(std::move(event));
  listener_.on_events(std::move(events));
}

peer_connections::peer& peer_connections::find_or_add(const endpoint& other) {
  auto* const found = find(other);
  return found ? *found : peers_.emplace_back(peer{other});
}

const peer_connections::peer* peer_connections::find(const endpoint& other) const {
  const auto found = std::ranges::find(peers_, other, &peer::endpoint);
  return found == peers_.end() ? nullptr : &*found;
}

peer_connections::peer* peer_connections::find(connection_ptr peer::*end, const connection& source) {
  const auto found =
      std::ranges::find_if(peers_, [&](const peer& other) { return (other.*end).get() == &source; });
  return found == peers_.end() ? nullptr : &*found;
}

peer_connections::handshake_list::iterator peer_connections::find_handshake(const connection& source) {
  return std::ranges::find_if(handshakes_,
                              [&](const pending_handshake& other) { return other.link.get() == &source; });
}

} // namespace troupe::actors
