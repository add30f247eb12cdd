#include "testkit/course/simulation.hpp"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <utility>

namespace troupe::course {

namespace {

// Independent random streams derived from the seed.
constexpr std::uint64_t client_stream = 1;
constexpr std::uint64_t network_stream = 2;
constexpr std::uint64_t event_stream = 3;

std::string join_ids(const std::vector<replica_id>& ids) {
  std::vector<std::string> texts;
  for (auto id : ids)
    texts.push_back(to_string(id));
  return fmt::format("{}", fmt::join(texts, " "));
}

} // namespace

simulation::simulation(const course::scenario& scenario, std::uint64_t seed, instant start)
    : scenario_(scenario), start_(start), clients_(scenario.mix, {seed, client_stream}, log_),
      network_(scenario.drops, {seed, network_stream}), event_rng_(seed, event_stream), last_wakeup_(start) {
  for (std::size_t i = 0; i < scenario.replicas; ++i)
    peers_.push_back({.id = {static_cast<std::uint16_t>(i)}});
}

std::vector<replica_id> simulation::replicas() const {
  std::vector<replica_id> ids;
  for (const auto& peer : peers_)
    ids.push_back(peer.id);
  return ids;
}

bool simulation::advance(instant now, action_list& actions) {
  last_wakeup_ = now;
  if (!finished_ && now >= end_time())
    finished_ = true;
  if (finished_)
    return false;
  const auto request = requests_sent_ < scenario_.requests ? request_time(requests_sent_) : never;
  const auto* event = events_done_ < scenario_.events.size() ? &scenario_.events[events_done_] : nullptr;
  const auto event_time = event ? start_ + scenario_.start_wait + event->time : never;
  if (std::min(request, event_time) > now)
    return false;
  // On a tie, the request goes before the event.
  if (request <= event_time) {
    ++requests_sent_;
    send_request(now, actions);
  } else {
    ++events_done_;
    fire_event(*event, now, actions);
  }
  return true;
}

instant simulation::request_time(std::size_t number) const {
  // Use floating point, because nanoseconds times requests can overflow 64 bits.
  const auto share = static_cast<long double>(number) / static_cast<long double>(scenario_.requests);
  const auto offset = static_cast<long double>(scenario_.lifetime.count()) * share;
  return start_ + scenario_.start_wait + duration(std::llround(offset));
}

void simulation::send_request(instant now, action_list& actions) {
  if (auto request = clients_.generate(live_replicas(), now))
    deliver_to(*find(request->to), std::move(request->bytes), now, actions);
}

instant simulation::end_time() const {
  return start_ + scenario_.start_wait + scenario_.lifetime + scenario_.end_wait;
}

void simulation::on_connected(replica_id id) {
  if (auto& peer = *find(id); peer.state == peer_state::not_connected)
    peer.state = peer_state::alive;
}

bool simulation::consumes(json::message_kind kind) const {
  return kind == json::message_kind::hello && scenario_.transport == json::transport_kind::datagram;
}

void simulation::receive(replica_id from, std::string_view bytes, instant now, action_list& actions) {
  if (finished_)
    return;
  last_wakeup_ = now;
  auto& sender = *find(from);
  if (!is_alive(from))
    return; // ignore late messages from a killed replica
  std::string error;
  const auto message = json::parse_envelope(bytes, error);
  if (!message)
    return reject(sender, replica_error::invalid_message, error, now);
  if (consumes(message->kind)) {
    on_connected(from);
    actions.emplace_back(update_address{from});
    return;
  }
  sender.has_sent = true;
  check_ids(sender, *message, now);
  update_leader(*message, now);
  dispatch(sender, *message, bytes, now, actions);
  check_max_packets(now);
}

/// As in the course simulator, a single invalid message fails the run.
void simulation::reject(const peer_info& sender, replica_error kind, const std::string& detail, instant now) {
  log_.report_error(sender.id, kind, detail, now);
  log_.count_incorrect(fmt::format("{}: {}: {}", troupe::to_string(sender.id), to_string(kind), detail));
}

/// The course simulator does not validate these ids, so errors are reported without failing the run.
void simulation::check_ids(const peer_info& sender, const json::envelope& message, instant now) {
  if (message.src != sender.id)
    log_.report_error(sender.id, replica_error::wrong_source,
                      fmt::format("{} sent with src {}", message.type, to_string(message.src)), now);
  if (message.leader != no_replica && !find(message.leader))
    log_.report_error(sender.id, replica_error::unknown_leader, to_string(message.leader), now);
}

void simulation::update_leader(const json::envelope& message, instant now) {
  // During a partition, only leader hints from the majority count.
  if (!network_.inside(message.src))
    return;
  leader_ = message.leader;
  if (!find(leader_) || leader_ == last_known_leader_)
    return;
  if (last_known_leader_ != no_replica)
    ++log_.stats.leader_changes;
  log_.add_message(now,
                   fmt::format("leader is {}, according to {}", to_string(leader_), to_string(message.src)));
  last_known_leader_ = leader_;
}

void simulation::dispatch(peer_info& sender, const json::envelope& message, std::string_view bytes,
                          instant now, action_list& actions) {
  if (message.dst == no_replica) {
    for (auto& receiver : peers_)
      if (receiver.id != message.src)
        forward(sender, receiver, message, bytes, now, actions);
  } else if (auto* receiver = find(message.dst)) {
    forward(sender, *receiver, message, bytes, now, actions);
  } else if (!clients::is_client(message.dst)) {
    reject(sender, replica_error::unknown_destination,
           fmt::format("{} to {}", message.type, to_string(message.dst)), now);
  } else if (message.kind == json::message_kind::hello || message.kind == json::message_kind::other) {
    reject(sender, replica_error::invalid_message,
           fmt::format("invalid message type {} for a client", message.type), now);
  } else {
    on_client_reply(sender, message, now, actions);
  }
}

void simulation::forward(peer_info& sender, peer_info& receiver, const json::envelope& message,
                         std::string_view bytes, instant now, action_list& actions) {
  auto& stats = log_.stats;
  ++sender.messages;
  ++stats.total_msgs;
  ++stats.msgs_by_type[message.type];
  switch (network_.decide(message.src, receiver.id)) {
  case lossy_network::outcome::dropped:
    ++stats.lost_by_drops;
    return;
  case lossy_network::outcome::partitioned:
    ++stats.lost_by_partition;
    return;
  case lossy_network::outcome::delivered:
    deliver_to(receiver, std::string(bytes), now, actions);
    return;
  }
}

void simulation::on_client_reply(peer_info& sender, json::envelope message, instant now,
                                 action_list& actions) {
  if (!find(message.leader))
    message.leader = no_replica;
  if (auto retry = clients_.receive(message, sender.id, live_replicas(), now))
    deliver_to(*find(retry->to), std::move(retry->bytes), now, actions);
}

void simulation::deliver_to(peer_info& receiver, std::string bytes, instant now, action_list& actions) {
  const bool uses_hello = consumes(json::message_kind::hello);
  switch (receiver.state) {
  case peer_state::not_connected:
    ++log_.stats.undeliverable;
    mark_dead(
        receiver, uses_hello ? replica_error::no_hello : replica_error::no_connection,
        fmt::format("a message was due before the replica had {}", uses_hello ? "sent hello" : "connected"),
        now);
    return;
  case peer_state::alive:
    actions.emplace_back(deliver{receiver.id, std::move(bytes)});
    return;
  case peer_state::killed:
  case peer_state::dead:
    ++log_.stats.undeliverable;
    return;
  }
}

void simulation::fire_event(const event& event, instant now, action_list& actions) {
  auto targets = apply_event(event.type, now, actions);
  const bool skipped = targets.empty() && event.type != event_type::part_end;
  const auto target_names = skipped ? std::string("(no target, skipped)") : join_ids(targets);
  log_.add_message(now, fmt::format("{}{}{}", course::to_string(event.type), target_names.empty() ? "" : " ",
                                    target_names));
  log_.stats.events.push_back({event.type, now - start_, std::move(targets)});
}

std::vector<replica_id> simulation::apply_event(event_type type, instant now, action_list& actions) {
  if (fail_on_invalid_leader(type, now))
    return {};
  switch (type) {
  case event_type::kill_leader:
  case event_type::crash_leader:
    return kill_leader(type == event_type::crash_leader, now, actions);
  case event_type::kill_non_leader:
  case event_type::crash_non_leader:
    return kill_replica(non_leader_to_kill(view(), event_rng_), type == event_type::crash_non_leader, now,
                        actions);
  case event_type::pause_leader:
    return pause_replica(leader_to_kill(view()), actions);
  case event_type::pause_non_leader:
    return pause_replica(non_leader_to_kill(view(), event_rng_), actions);
  case event_type::resume:
    return resume_all(actions);
  case event_type::part_easy:
  case event_type::part_hard:
    return start_partition(type);
  case event_type::part_end:
    network_.heal();
    return {};
  }
  return {};
}

/// The course simulator aborts if an event needs the leader and its id is not a replica.
bool simulation::fail_on_invalid_leader(event_type type, instant now) {
  const bool needs_leader = type == event_type::kill_leader || type == event_type::part_easy;
  if (!needs_leader || leader_ == no_replica || find(leader_))
    return false;
  const auto detail = fmt::format("{} would target {}", course::to_string(type), troupe::to_string(leader_));
  log_.report_error(no_replica, replica_error::unknown_leader, detail, now);
  log_.count_incorrect(fmt::format("{}: {}", to_string(replica_error::unknown_leader), detail));
  return true;
}

/// Clears all leader hints, even if the presumed leader was already dead.
std::vector<replica_id> simulation::kill_leader(bool force, instant now, action_list& actions) {
  if (leader_ == no_replica)
    return {};
  auto targets = kill_replica(leader_to_kill(view()), force, now, actions);
  forget_leader();
  return targets;
}

void simulation::forget_leader() {
  leader_ = no_replica;
  clients_.forget_leader();
}

std::vector<replica_id> simulation::kill_replica(std::optional<replica_id> victim, bool force, instant now,
                                                 action_list& actions) {
  if (!victim)
    return {};
  auto& peer = *find(*victim);
  peer.state = peer_state::killed;
  peer.killed_at = now;
  actions.emplace_back(kill{*victim, force});
  finished_ = live_replicas().empty();
  return {*victim};
}

std::vector<replica_id> simulation::pause_replica(std::optional<replica_id> victim, action_list& actions) {
  if (!victim || std::exchange(find(*victim)->paused, true))
    return {};
  actions.emplace_back(freeze{*victim});
  return {*victim};
}

std::vector<replica_id> simulation::resume_all(action_list& actions) {
  std::vector<replica_id> targets;
  for (auto& peer : peers_)
    if (std::exchange(peer.paused, false) && is_alive(peer.id)) {
      actions.emplace_back(thaw{peer.id});
      targets.push_back(peer.id);
    }
  return targets;
}

std::vector<replica_id> simulation::start_partition(event_type type) {
  const bool with_leader = type == event_type::part_easy && find(leader_) != nullptr;
  auto inside = with_leader ? majority_with_leader(view(), event_rng_) : random_majority(view(), event_rng_);
  if (!with_leader)
    forget_leader();
  network_.partition(inside);
  return inside;
}

void simulation::on_exit(replica_id id, const std::string& reason, instant now) {
  if (auto* peer = find(id); peer && is_alive(id))
    mark_dead(*peer, replica_error::exited, reason, now);
}

void simulation::on_send_blocked(replica_id id, instant now) {
  log_.report_error(id, replica_error::not_reading, "message dropped: socket buffer full", now);
}

void simulation::on_hang(replica_id id, replica_error kind, const std::string& reason, instant now) {
  log_.report_error(id, kind, reason, now);
  log_.stats.hangs.push_back(fmt::format("{} {}: {}", to_string(id), to_string(kind), reason));
  finished_ = true;
}

void simulation::mark_dead(peer_info& peer, replica_error kind, const std::string& detail, instant now) {
  peer.state = peer_state::dead;
  log_.report_error(peer.id, kind, detail, now);
  log_.stats.deaths.push_back(fmt::format("{} {}: {}", troupe::to_string(peer.id), to_string(kind), detail));
  finished_ = finished_ || live_replicas().empty();
}

void simulation::check_max_packets(instant now) {
  if (finished_ || log_.stats.total_msgs < scenario_.max_packets)
    return;
  finished_ = true;
  log_.stats.stopped_at_max_packets = true;
  const auto top_sender =
      std::max_element(peers_.begin(), peers_.end(),
                       [](const peer_info& a, const peer_info& b) { return a.messages < b.messages; });
  const auto detail = fmt::format("{} of {} messages between replicas, stopped at max_packets",
                                  top_sender->messages, log_.stats.total_msgs);
  log_.report_error(top_sender->id, replica_error::message_storm, detail, now);
}

void simulation::finish(instant now) {
  finished_ = true;
  log_.stats.elapsed = now - start_;
  clients_.finish(start_, scenario_.requests - requests_sent_);
  annotate_unanswered();
  for (const auto& peer : peers_)
    if (peer.state == peer_state::alive && !peer.has_sent)
      log_.report_error(peer.id, replica_error::silent, "sent no messages after hello", now);
}

/// Annotates the unanswered requests whose replica was killed.
void simulation::annotate_unanswered() {
  for (auto& request : log_.stats.unanswered) {
    const auto killed_at = find(request.replica)->killed_at;
    if (killed_at != never)
      request.killed_after = killed_at - (start_ + request.sent);
  }
}

cluster_view simulation::view() const { return {peers_.size(), live_replicas(), leader_}; }

bool simulation::is_alive(replica_id id) const {
  const auto* peer = find(id);
  return peer && (peer->state == peer_state::not_connected || peer->state == peer_state::alive);
}

std::vector<replica_id> simulation::live_replicas() const {
  std::vector<replica_id> ids;
  for (const auto& peer : peers_)
    if (peer.state == peer_state::not_connected || peer.state == peer_state::alive)
      ids.push_back(peer.id);
  return ids;
}

simulation::peer_info* simulation::find(replica_id id) {
  return const_cast<peer_info*>(static_cast<const simulation*>(this)->find(id));
}

const simulation::peer_info* simulation::find(replica_id id) const {
  return id.value < peers_.size() ? &peers_[id.value] : nullptr;
}

} // namespace troupe::course
