#include "testkit/course/simulation.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <utility>

namespace troupe::course {

namespace {

// Independent random streams derived from the seed.
constexpr std::uint64_t client_stream = 1;
constexpr std::uint64_t network_stream = 2;
constexpr std::uint64_t event_stream = 3;

/// The messages that wait for a paused replica, about as many as a socket buffer holds.
constexpr std::size_t max_held_messages = 100;

} // namespace

simulation::simulation(const course::scenario& scenario, std::uint64_t seed, instant start,
                       simulation_options options)
    : scenario_(scenario), seed_(seed), start_(start), options_(std::move(options)), clients_(make_clients()),
      network_(scenario.drops, {seed, network_stream}), event_rng_(seed, event_stream),
      leader_guess_(scenario.replicas), last_wakeup_(start) {
  for (std::size_t i = 0; i < scenario.replicas; ++i)
    peers_.push_back({.id = {static_cast<std::uint16_t>(i)}});
}

client_pool& simulation::make_clients() {
  options_.is_replayable = options_.is_replayable || scenario_.workload;
  if (!is_course())
    return chaos_clients_.emplace(scenario_, seed_, log_);
  return course_clients_.emplace(scenario_.mix, random_source(seed_, client_stream), log_,
                                 options_.is_replayable ? std::optional(seed_) : std::nullopt);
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
  if (finished())
    return false;
  // On a tie, the request goes before the event.
  const auto planned = std::min(next_request_time(), next_event_time());
  if (!delayed_.empty() && delayed_.begin()->first <= now)
    deliver_now(std::move(delayed_.extract(delayed_.begin()).mapped()), now, actions);
  else if (chaos_clients_ && chaos_clients_->next_due() <= now)
    send(chaos_clients_->send_due(live_replicas(), now), now, actions);
  else if (planned <= now && planned == next_request_time())
    send_next_request(now, actions);
  else if (planned <= now)
    fire_event(scenario_.events[events_done_++], now, actions);
  else if (healing_time() <= now)
    heal(now, actions);
  else if (adversary_time() <= now)
    options_.adversary->on_time(now);
  else
    return false;
  follow_adversary(now, actions);
  return true;
}

/// The course's simulator does not wake up for its requests and events, so they can be late.
instant simulation::next_due() const {
  const auto due = std::min(last_wakeup_ + max_sleep, delayed_.empty() ? never : delayed_.begin()->first);
  if (is_course())
    return due;
  return std::min({due, next_request_time(), next_event_time(), healing_time(), adversary_time(),
                   chaos_clients_->next_due()});
}

bool simulation::finished() const {
  return finished_ || (chaos_clients_ && (chaos_clients_->is_done() || log_.stats.first_failure));
}

instant simulation::next_request_time() const {
  return requests_sent_ < scenario_.requests
             ? start_ + scenario_.start_wait + request_time(scenario_, requests_sent_)
             : never;
}

instant simulation::next_event_time() const {
  return events_done_ < scenario_.events.size()
             ? start_ + scenario_.start_wait + scenario_.events[events_done_].time
             : never;
}

instant simulation::healing_time() const {
  return is_course() || is_healed_ ? never : start_ + scenario_.start_wait + scenario_.lifetime;
}

instant simulation::adversary_time() const {
  return options_.adversary ? std::max(options_.adversary->next_due(), start_ + scenario_.start_wait) : never;
}

void simulation::follow_adversary(instant now, action_list& actions) {
  if (!options_.adversary)
    return;
  auto moves = options_.adversary->take_moves();
  for (auto& note : moves.notes)
    log_.add_message(now, std::move(note));
  for (const auto& message : moves.dropped)
    consume(message, "partitioned");
  log_.stats.lost_by_partition += moves.dropped.size();
  for (auto& message : moves.delivered)
    deliver_now(std::move(message), now, actions);
  for (const auto& [replica, request, names_leader] : moves.requests)
    chaos_clients_->issue_once(request, replica, names_leader, now);
  if (options_.adversary->is_done())
    scenario_.lifetime = std::min(scenario_.lifetime, now - start_ - scenario_.start_wait);
}

void simulation::send_next_request(instant now, action_list& actions) {
  const auto number = requests_sent_++;
  send(scenario_.workload ? clients_.issue((*scenario_.workload)[number], live_replicas(), now)
                          : course_clients_->generate(live_replicas(), now, request_time(scenario_, number)),
       now, actions);
}

void simulation::send(std::optional<outgoing_request> request, instant now, action_list& actions) {
  if (!request)
    return;
  if (!is_course())
    for (auto& peer : peers_)
      if (!peer.is_started && is_alive(peer.id))
        report_absent(peer, now);
  ++attempts_sent_;
  if (auto* to = find(request->to); to && !to->paused)
    to->first_ignored = std::min(to->first_ignored, now);
  deliver message{request->to, std::move(request->bytes), request->from, now, ++last_serial_};
  if (request->retries == 0 || options_.retry_cost == duration::zero())
    return deliver_now(std::move(message), now, actions);
  busy_until_ = std::max(busy_until_, now) + options_.retry_cost;
  deliver_at(busy_until_, std::move(message), now, actions);
}

instant simulation::end_time() const {
  return start_ + scenario_.start_wait + scenario_.lifetime + scenario_.end_wait;
}

void simulation::on_connected(replica_id id) {
  auto& peer = *find(id);
  if (peer.state != peer_state::not_connected)
    return;
  peer.state = peer_state::alive;
  if (scenario_.format == message_format::course)
    peer.is_started = true;
  else
    delayed_.emplace(last_wakeup_,
                     deliver{id, maelstrom::write_init(id, peers_.size()), client_id(0), last_wakeup_});
}

bool simulation::expects_hello() const {
  return scenario_.format == message_format::course && scenario_.transport == json::transport_kind::datagram;
}

void simulation::receive(replica_id from, std::string_view bytes, instant now, action_list& actions) {
  if (finished())
    return;
  last_wakeup_ = now;
  auto& sender = *find(from);
  if (!is_alive(from))
    return; // ignore late messages from a killed replica
  sender.last_sent = now;
  sender.first_ignored = never;
  const auto message = parse(sender, bytes, now);
  if (!message || is_greeting(sender, *message, now, actions))
    return count_other_message(sender, now);
  if (message->dst != no_replica && !find(message->dst))
    count_other_message(sender, now);
  sender.has_sent = true;
  check_ids(sender, *message, now);
  update_leader(*message, now);
  ++last_serial_;
  dispatch(sender, *message, bytes, now, actions);
  follow_adversary(now, actions);
  check_max_packets(now);
}

/// As in the course simulator, a single invalid message fails the run.
std::optional<json::envelope> simulation::parse(peer_info& sender, std::string_view bytes, instant now) {
  const bool is_maelstrom = scenario_.format == message_format::maelstrom;
  std::string error;
  auto message =
      is_maelstrom ? maelstrom::parse(bytes, peers_.size(), error) : json::parse_envelope(bytes, error);
  if (!message) {
    if (scenario_.transport == json::transport_kind::seqpacket && bytes.size() == socket_read_bytes)
      error = "too long for the transport seqpacket, which cuts a message at 16,384 bytes";
    log_.reject(sender.id, replica_error::invalid_message,
                fmt::format("{}: {}", error, printable(bytes, 120)), now);
    return std::nullopt;
  }
  ++log_.stats.valid_messages;
  if (is_maelstrom) // a node may forward a request with the client's `src`
    message->src = sender.id;
  return message;
}

/// Handles a hello, or the reply to `init`. Neither is forwarded.
bool simulation::is_greeting(peer_info& sender, const json::envelope& message, instant now,
                             action_list& actions) {
  if (expects_hello() && message.kind == json::message_kind::hello) {
    on_connected(sender.id);
    actions.emplace_back(update_address{sender.id});
    return true;
  }
  if (scenario_.format != message_format::maelstrom || message.mid != std::to_string(maelstrom::init_id))
    return false;
  if (message.type == "init_ok")
    sender.is_started = true;
  else
    log_.reject(sender.id, replica_error::no_hello,
                fmt::format("init was answered with {}, not with init_ok", quote(message.type)), now);
  return true;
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
  if (scenario_.format == message_format::maelstrom) {
    if (!is_client(message.dst))
      last_known_leader_ = leader_ = leader_guess_.on_message(message.src);
    return;
  }
  if (!is_course() && !find(message.leader))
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
  } else if (!is_client(message.dst) ||
             (scenario_.format == message_format::course && message.dst >= client_id(client_count))) {
    log_.reject(sender.id, replica_error::unknown_destination,
                fmt::format("{} to {}", message.type, to_string(message.dst)), now);
  } else if (message.kind == json::message_kind::hello || message.kind == json::message_kind::other) {
    log_.reject(sender.id, replica_error::invalid_message,
                fmt::format("invalid message type {} for a client", message.type), now);
  } else {
    on_client_reply(sender, message, bytes, now, actions);
  }
}

void simulation::forward(peer_info& sender, peer_info& receiver, const json::envelope& message,
                         std::string_view bytes, instant now, action_list& actions) {
  auto& stats = log_.stats;
  ++sender.messages;
  ++stats.total_msgs;
  ++stats.msgs_by_type[message.type];
  deliver copy{receiver.id, std::string(bytes), sender.id, now, last_serial_};
  const bool is_loopback = !is_course() && receiver.id == sender.id;
  if (options_.adversary && !is_loopback)
    return options_.adversary->on_peer_message(std::move(copy));
  switch (is_loopback ? lossy_network::outcome::delivered : network_.decide(message.src, receiver.id)) {
  case lossy_network::outcome::dropped:
    ++stats.lost_by_drops;
    return consume(copy, is_alive(receiver.id) ? "lost" : "dead");
  case lossy_network::outcome::partitioned:
    ++stats.lost_by_partition;
    return consume(copy, "partitioned");
  case lossy_network::outcome::duplicated:
    deliver_at(network_.arrival(sender.id, receiver.id, now), copy, now, actions);
    [[fallthrough]];
  case lossy_network::outcome::delivered:
    return deliver_at(network_.arrival(sender.id, receiver.id, now), std::move(copy), now, actions);
  }
}

void simulation::on_client_reply(peer_info& sender, json::envelope message, std::string_view bytes,
                                 instant now, action_list& actions) {
  consume({message.dst, std::string(bytes), sender.id, now, last_serial_}, "sent");
  if (options_.adversary)
    options_.adversary->on_client_reply(message, now);
  if (!find(message.leader))
    message.leader = no_replica;
  send(clients_.receive(message, sender.id, live_replicas(), now), now, actions);
}

void simulation::consume(const deliver& message, std::string_view outcome) const {
  if (options_.on_consumed)
    options_.on_consumed(message, outcome);
}

void simulation::deliver_at(instant arrival, deliver message, instant now, action_list& actions) {
  arrival = std::max(arrival, busy_until_);
  // A message that is due must not overtake a delayed one that is due too.
  if (arrival > now || (!delayed_.empty() && delayed_.begin()->first <= now))
    delayed_.emplace(arrival, std::move(message));
  else
    deliver_now(std::move(message), now, actions);
}

void simulation::deliver_now(deliver message, instant now, action_list& actions) {
  auto& receiver = *find(message.to);
  if (receiver.state != peer_state::alive) {
    ++log_.stats.undeliverable;
    consume(message, "dead");
    if (receiver.state == peer_state::not_connected && is_course())
      report_absent(receiver, now);
  } else if (!receiver.paused || is_course()) {
    actions.emplace_back(std::move(message));
  } else if (receiver.held.size() < max_held_messages) {
    // Left in the socket, these would block some transports, and the replica would be blamed for it.
    receiver.held.push_back(std::move(message));
  } else {
    consume(message, "full");
  }
}

void simulation::report_absent(peer_info& peer, instant now) {
  const bool is_maelstrom = scenario_.format == message_format::maelstrom;
  mark_dead(peer, expects_hello() || is_maelstrom ? replica_error::no_hello : replica_error::no_connection,
            fmt::format("a message was due before the replica had {}",
                        is_maelstrom ? "answered init. Each message must end with a newline, and be flushed"
                        : expects_hello()
                            ? "sent hello. Send that first, and nothing to peers until a timeout has passed"
                            : "connected"),
            now);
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
  log_.note_failure({failure_kind::hang, id, fmt::format("{}: {}", to_string(kind), reason), now});
  finished_ = true;
}

void simulation::mark_dead(peer_info& peer, replica_error kind, const std::string& detail, instant now) {
  peer.state = peer_state::dead;
  log_.report_error(peer.id, kind, detail, now);
  log_.stats.deaths.push_back(fmt::format("{} {}: {}", troupe::to_string(peer.id), to_string(kind), detail));
  log_.note_failure({failure_kind::died, peer.id, detail, now});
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
  if (!is_course()) // the course passes such a run, but here it would pass untested
    log_.report_violation({failure_kind::failed_check, top_sender->id, "message storm: " + detail, now});
}

/// `max_packets` counts only messages between replicas. On virtual time, a flood of others would take hours.
void simulation::count_other_message(peer_info& sender, instant now) {
  constexpr std::uint64_t max_unrequested = 50'000;
  if (++sender.other_messages < attempts_sent_ + max_unrequested)
    return;
  finished_ = true;
  const auto detail = fmt::format("{} replies, hellos or malformed messages for {} requests",
                                  sender.other_messages, attempts_sent_);
  log_.report_error(sender.id, replica_error::message_storm, detail, now);
  if (!is_course())
    return log_.report_violation({failure_kind::failed_check, sender.id, "message storm: " + detail, now});
  log_.report_untested(fmt::format("stopped after {:.1f} s, because {} had sent {}", in_seconds(now - start_),
                                   to_string(sender.id), detail));
}

/// A replica that is blocked for good looks like a killed one, so the others can hide it.
void simulation::warn_of_silence(const peer_info& peer, instant now) {
  constexpr duration min_silence = std::chrono::seconds(3);
  if (!peer.paused && peer.first_ignored != never && now - peer.first_ignored >= min_silence)
    log_.stats.warnings.push_back(fmt::format(
        "{} may hang: it sent nothing after {:.3f} s, although a client asked it at {:.3f} s",
        to_string(peer.id), in_seconds(peer.last_sent - start_), in_seconds(peer.first_ignored - start_)));
}

void simulation::finish(instant now) {
  finished_ = true;
  log_.stats.elapsed = now - start_;
  log_.stats.has_had_leader = last_known_leader_ != no_replica;
  for (const auto& [arrival, message] : delayed_)
    consume(message, "held");
  if (options_.adversary)
    for (const auto& message : options_.adversary->held())
      consume(message, "held");
  clients_.finish(start_, scenario_.requests - requests_sent_);
  annotate_unanswered();
  for (const auto& peer : peers_)
    if (peer.state == peer_state::alive && !peer.has_sent)
      log_.report_error(peer.id, replica_error::silent, "sent no messages after hello", now);
    else if (peer.state == peer_state::alive)
      warn_of_silence(peer, now);
}

course::scenario simulation::as_replayed() const {
  auto replayed = scenario_;
  replayed.seed = seed_;
  replayed.benchmarks.reset();
  if (course_clients_)
    replayed.workload = course_clients_->workload();
  replayed.requests = replayed.workload->size();
  // `part_leader` makes the same choice here, and keeps its meaning when another replica leads.
  for (std::size_t i = 0; i < log_.stats.events.size(); ++i) {
    const auto& [type, time, majority, leader] = log_.stats.events[i];
    if (type == event_type::part_hard && leader != no_replica && std::ranges::count(majority, leader) == 0)
      replayed.events[i].type = event_type::part_leader;
  }
  return replayed;
}

/// Annotates the unanswered requests whose replica was killed. A paused replica has no time to answer.
void simulation::annotate_unanswered() {
  constexpr duration time_to_answer = std::chrono::milliseconds(500);
  for (auto& request : log_.stats.unanswered) {
    const auto& receiver = *find(request.replica);
    const auto sent = start_ + request.sent;
    if (receiver.state == peer_state::killed && receiver.stopped_at <= sent + time_to_answer)
      request.killed_after = receiver.killed_at - sent;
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
