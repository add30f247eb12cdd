#include "testkit/course/world.hpp"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <utility>

namespace troupe::course {

namespace {

// Independent random streams derived from the seed.
constexpr std::uint64_t for_clients = 1;
constexpr std::uint64_t for_network = 2;
constexpr std::uint64_t for_events = 3;

std::string names(const std::vector<replica_id>& ids) {
  std::vector<std::string> texts;
  for (auto id : ids)
    texts.push_back(to_string(id));
  return fmt::format("{}", fmt::join(texts, " "));
}

} // namespace

world::world(const troupe::scenario& scenario, std::uint64_t seed, instant start)
    : scenario_(scenario), start_(start), clients_(scenario.mix, {seed, for_clients}, record_),
      network_(scenario.drops, {seed, for_network}), event_random_(seed, for_events), last_look_(start) {
  for (std::size_t i = 0; i < scenario.replicas; ++i)
    peers_.push_back({.id = {static_cast<std::uint16_t>(i)}});
}

std::vector<replica_id> world::replicas() const {
  std::vector<replica_id> ids;
  for (const auto& peer : peers_)
    ids.push_back(peer.id);
  return ids;
}

bool world::advance(instant now, action_list& actions) {
  last_look_ = now;
  if (!finished_ && now >= ends())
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
    happen(*event, now, actions);
  }
  return true;
}

instant world::request_time(std::size_t number) const {
  // Use floating point, because nanoseconds times requests can overflow 64 bits.
  const auto share = static_cast<long double>(number) / static_cast<long double>(scenario_.requests);
  const auto offset = static_cast<long double>(scenario_.lifetime.count()) * share;
  return start_ + scenario_.start_wait + duration(std::llround(offset));
}

void world::send_request(instant now, action_list& actions) {
  if (auto request = clients_.generate(living(), now))
    hand_over(*find(request->to), std::move(request->bytes), now, actions);
}

instant world::ends() const {
  return start_ + scenario_.start_wait + scenario_.lifetime + scenario_.end_wait;
}

void world::connected(replica_id id) {
  if (auto& peer = *find(id); peer.state == peer_state::absent)
    peer.state = peer_state::alive;
}

bool world::keeps(wire::message_kind kind) const {
  return kind == wire::message_kind::hello && scenario_.transport == wire::transport_kind::datagram;
}

void world::receive(replica_id from, std::string_view bytes, instant now, action_list& actions) {
  if (finished_)
    return;
  last_look_ = now;
  auto& sender = *find(from);
  if (!lives(from))
    return; // ignore late messages from a killed replica
  std::string error;
  const auto message = wire::parse_envelope(bytes, error);
  if (!message)
    return refuse(sender, misdeed::garbage, error, now);
  if (keeps(message->kind)) {
    connected(from);
    actions.emplace_back(locate{from});
    return;
  }
  sender.spoke = true;
  check_names(sender, *message, now);
  believe(*message, now);
  dispatch(sender, *message, bytes, now, actions);
  check_storm(now);
}

/// As in the course simulator, a single invalid message fails the run.
void world::refuse(const one_peer& sender, misdeed kind, const std::string& what, instant now) {
  record_.complain(sender.id, kind, what, now);
  record_.incorrect(fmt::format("{}: {}: {}", troupe::to_string(sender.id), to_string(kind), what));
}

/// The course simulator does not validate these ids, so errors are reported without failing the run.
void world::check_names(const one_peer& sender, const wire::envelope& message, instant now) {
  if (message.src != sender.id)
    record_.complain(sender.id, misdeed::wrong_source,
                     fmt::format("{} sent with src {}", message.type, to_string(message.src)), now);
  if (message.leader != nobody && !find(message.leader))
    record_.complain(sender.id, misdeed::unknown_leader, to_string(message.leader), now);
}

void world::believe(const wire::envelope& message, instant now) {
  // During a partition, only leader hints from the majority count.
  if (!network_.inside(message.src))
    return;
  leader_ = message.leader;
  if (!find(leader_) || leader_ == last_known_leader_)
    return;
  if (last_known_leader_ != nobody)
    ++record_.figures.leader_changes;
  record_.tell(now, fmt::format("leader is {}, according to {}", to_string(leader_), to_string(message.src)));
  last_known_leader_ = leader_;
}

void world::dispatch(one_peer& sender, const wire::envelope& message, std::string_view bytes, instant now,
                     action_list& actions) {
  if (message.dst == nobody) {
    for (auto& receiver : peers_)
      if (receiver.id != message.src)
        pass_on(sender, receiver, message, bytes, now, actions);
  } else if (auto* receiver = find(message.dst)) {
    pass_on(sender, *receiver, message, bytes, now, actions);
  } else if (!clients::is_client(message.dst)) {
    refuse(sender, misdeed::unknown_destination,
           fmt::format("{} to {}", message.type, to_string(message.dst)), now);
  } else if (message.kind == wire::message_kind::hello || message.kind == wire::message_kind::other) {
    refuse(sender, misdeed::garbage, fmt::format("invalid message type {} for a client", message.type), now);
  } else {
    answer(sender, message, now, actions);
  }
}

void world::pass_on(one_peer& sender, one_peer& receiver, const wire::envelope& message,
                    std::string_view bytes, instant now, action_list& actions) {
  auto& figures = record_.figures;
  ++sender.messages;
  ++figures.total_msgs;
  ++figures.msgs_by_type[message.type];
  switch (network_.decide(message.src, receiver.id)) {
  case network::fate::dropped:
    ++figures.lost_by_drops;
    return;
  case network::fate::cut:
    ++figures.lost_by_partition;
    return;
  case network::fate::arrives:
    hand_over(receiver, std::string(bytes), now, actions);
    return;
  }
}

void world::answer(one_peer& sender, wire::envelope message, instant now, action_list& actions) {
  if (!find(message.leader))
    message.leader = nobody;
  if (auto again = clients_.receive(message, sender.id, living(), now))
    hand_over(*find(again->to), std::move(again->bytes), now, actions);
}

void world::hand_over(one_peer& receiver, std::string bytes, instant now, action_list& actions) {
  const bool greets = keeps(wire::message_kind::hello);
  switch (receiver.state) {
  case peer_state::absent:
    ++record_.figures.to_the_dead;
    die(receiver, greets ? misdeed::no_hello : misdeed::no_connection,
        fmt::format("a message was due before the replica had {}", greets ? "sent hello" : "connected"), now);
    return;
  case peer_state::alive:
    actions.emplace_back(deliver{receiver.id, std::move(bytes)});
    return;
  case peer_state::killed:
  case peer_state::dead:
    ++record_.figures.to_the_dead;
    return;
  }
}

void world::happen(const event& event, instant now, action_list& actions) {
  auto hits = carry_out(event.type, now, actions);
  const bool skipped = hits.empty() && event.type != event_type::part_end;
  const auto whom = skipped ? std::string("(no target, skipped)") : names(hits);
  record_.tell(now, fmt::format("{}{}{}", troupe::to_string(event.type), whom.empty() ? "" : " ", whom));
  record_.figures.events.push_back({event.type, now - start_, std::move(hits)});
}

std::vector<replica_id> world::carry_out(event_type type, instant now, action_list& actions) {
  if (stumbles(type, now))
    return {};
  switch (type) {
  case event_type::kill_leader:
  case event_type::crash_leader:
    return kill_leader(type == event_type::crash_leader, now, actions);
  case event_type::kill_non_leader:
  case event_type::crash_non_leader:
    return kill_replica(non_leader_to_kill(look(), event_random_), type == event_type::crash_non_leader, now,
                        actions);
  case event_type::pause_leader:
    return pause_replica(leader_to_kill(look()), actions);
  case event_type::pause_non_leader:
    return pause_replica(non_leader_to_kill(look(), event_random_), actions);
  case event_type::resume:
    return resume_all(actions);
  case event_type::part_easy:
  case event_type::part_hard:
    return cut(type);
  case event_type::part_end:
    network_.heal();
    return {};
  }
  return {};
}

/// The course simulator aborts if an event needs the leader and its id is not a replica.
bool world::stumbles(event_type type, instant now) {
  const bool looks = type == event_type::kill_leader || type == event_type::part_easy;
  if (!looks || leader_ == nobody || find(leader_))
    return false;
  const auto what = fmt::format("{} would target {}", troupe::to_string(type), troupe::to_string(leader_));
  record_.complain(nobody, misdeed::unknown_leader, what, now);
  record_.incorrect(fmt::format("{}: {}", to_string(misdeed::unknown_leader), what));
  return true;
}

/// Clears all leader hints, even if the presumed leader was already dead.
std::vector<replica_id> world::kill_leader(bool at_once, instant now, action_list& actions) {
  if (leader_ == nobody)
    return {};
  auto hits = kill_replica(leader_to_kill(look()), at_once, now, actions);
  forget_leader();
  return hits;
}

void world::forget_leader() {
  leader_ = nobody;
  clients_.forget_leader();
}

std::vector<replica_id> world::kill_replica(std::optional<replica_id> victim, bool at_once, instant now,
                                            action_list& actions) {
  if (!victim)
    return {};
  auto& peer = *find(*victim);
  peer.state = peer_state::killed;
  peer.killed_at = now;
  actions.emplace_back(kill{*victim, at_once});
  finished_ = living().empty();
  return {*victim};
}

std::vector<replica_id> world::pause_replica(std::optional<replica_id> victim, action_list& actions) {
  if (!victim || std::exchange(find(*victim)->paused, true))
    return {};
  actions.emplace_back(freeze{*victim});
  return {*victim};
}

std::vector<replica_id> world::resume_all(action_list& actions) {
  std::vector<replica_id> hits;
  for (auto& peer : peers_)
    if (std::exchange(peer.paused, false) && lives(peer.id)) {
      actions.emplace_back(thaw{peer.id});
      hits.push_back(peer.id);
    }
  return hits;
}

std::vector<replica_id> world::cut(event_type type) {
  const bool with_leader = type == event_type::part_easy && find(leader_) != nullptr;
  auto inside =
      with_leader ? majority_with_leader(look(), event_random_) : random_majority(look(), event_random_);
  if (!with_leader)
    forget_leader();
  network_.partition(inside);
  return inside;
}

void world::ended(replica_id id, const std::string& how, instant now) {
  if (auto* peer = find(id); peer && lives(id))
    die(*peer, misdeed::exited, how, now);
}

void world::blocked(replica_id id, instant now) {
  record_.complain(id, misdeed::no_reading, "message dropped: socket buffer full", now);
}

void world::stands_still(replica_id id, misdeed kind, const std::string& why, instant now) {
  record_.complain(id, kind, why, now);
  record_.figures.standstills.push_back(fmt::format("{} {}: {}", to_string(id), to_string(kind), why));
  finished_ = true;
}

void world::die(one_peer& peer, misdeed how, const std::string& what, instant now) {
  peer.state = peer_state::dead;
  record_.complain(peer.id, how, what, now);
  record_.figures.deaths.push_back(
      fmt::format("{} {}: {}", troupe::to_string(peer.id), to_string(how), what));
  finished_ = finished_ || living().empty();
}

void world::check_storm(instant now) {
  if (finished_ || record_.figures.total_msgs < scenario_.max_packets)
    return;
  finished_ = true;
  record_.figures.stopped_at_max_packets = true;
  const auto loudest =
      std::max_element(peers_.begin(), peers_.end(),
                       [](const one_peer& a, const one_peer& b) { return a.messages < b.messages; });
  const auto what = fmt::format("{} of {} messages between replicas, stopped at max_packets",
                                loudest->messages, record_.figures.total_msgs);
  record_.complain(loudest->id, misdeed::message_storm, what, now);
}

void world::finish(instant now) {
  finished_ = true;
  record_.figures.took = now - start_;
  clients_.finish(start_, scenario_.requests - requests_sent_);
  list_unanswered();
  for (const auto& peer : peers_)
    if (peer.state == peer_state::alive && !peer.spoke)
      record_.complain(peer.id, misdeed::silence, "sent no messages after hello", now);
}

/// Annotates the unanswered requests whose replica was killed.
void world::list_unanswered() {
  for (auto& request : record_.figures.unanswered) {
    const auto killed_at = find(request.asked)->killed_at;
    if (killed_at != never)
      request.killed_after = killed_at - (start_ + request.sent);
  }
}

situation world::look() const { return {peers_.size(), living(), leader_}; }

bool world::lives(replica_id id) const {
  const auto* peer = find(id);
  return peer && (peer->state == peer_state::absent || peer->state == peer_state::alive);
}

std::vector<replica_id> world::living() const {
  std::vector<replica_id> ids;
  for (const auto& peer : peers_)
    if (peer.state == peer_state::absent || peer.state == peer_state::alive)
      ids.push_back(peer.id);
  return ids;
}

world::one_peer* world::find(replica_id id) {
  return const_cast<one_peer*>(static_cast<const world*>(this)->find(id));
}

const world::one_peer* world::find(replica_id id) const {
  return id.value < peers_.size() ? &peers_[id.value] : nullptr;
}

} // namespace troupe::course
