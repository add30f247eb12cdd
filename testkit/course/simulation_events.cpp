// The fault events of a simulation.

#include "testkit/course/simulation.hpp"

#include <algorithm>
#include <cmath>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <utility>

namespace troupe::course {

namespace {

/// The random streams of single events begin here.
constexpr std::uint64_t event_streams = std::uint64_t{1} << 40U;

std::string join_ids(const std::vector<replica_id>& ids) {
  std::vector<std::string> texts;
  for (auto id : ids)
    texts.push_back(to_string(id));
  return fmt::format("{}", fmt::join(texts, " "));
}

} // namespace

void simulation::fire_event(const event& event, instant now, action_list& actions) {
  if (options_.is_replayable)
    event_rng_ = {seed_, event_streams + static_cast<std::uint64_t>(event.time.count())};
  const auto leader = last_known_leader_;
  auto targets = apply_event(event, now, actions);
  auto text = std::string(course::to_string(event.type));
  if (is_network_fault(event.type))
    text += event.amount > 0 ? fmt::format(" {}", event.amount) : " ends";
  else if (event.type != event_type::part_end)
    text += " " + (targets.empty() ? "(no target, skipped)" : join_ids(targets));
  log_.add_message(now, std::move(text));
  log_.stats.events.push_back({event.type, now - start_, std::move(targets), leader});
}

std::vector<replica_id> simulation::apply_event(const event& event, instant now, action_list& actions) {
  const auto type = event.type;
  const duration delay(std::llround(event.amount * 1e9));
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
    return pause_replica(leader_to_kill(view()), now, actions);
  case event_type::pause_non_leader:
    return pause_replica(non_leader_to_kill(view(), event_rng_), now, actions);
  case event_type::resume:
    return resume_all(now, actions);
  case event_type::restart:
    return restart_all(actions);
  case event_type::part_leader:
  case event_type::part_easy:
  case event_type::part_hard:
    return start_partition(type);
  case event_type::part_end:
    network_.heal();
    break;
  case event_type::loss:
    network_.faults.drops = event.amount;
    break;
  case event_type::duplicate:
    network_.faults.duplicates = event.amount;
    break;
  case event_type::delay:
    network_.faults.delay = delay;
    break;
  case event_type::reorder:
    network_.faults.reorder = delay;
    break;
  }
  return {};
}

/// The course simulator aborts if an event needs the leader and its id is not a replica.
bool simulation::fail_on_invalid_leader(event_type type, instant now) {
  const bool needs_leader = type == event_type::kill_leader || type == event_type::part_easy;
  if (!needs_leader || leader_ == no_replica || find(leader_))
    return false;
  log_.reject(no_replica, replica_error::unknown_leader,
              fmt::format("{} would target {}", course::to_string(type), troupe::to_string(leader_)), now);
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
  // Without a majority, a correct cluster makes no progress.
  const bool loses_majority = live_replicas().size() <= peers_.size() / 2 + 1;
  if (!victim || (!is_course() && loses_majority))
    return {};
  auto& peer = *find(*victim);
  peer.state = peer_state::killed;
  peer.killed_at = now;
  peer.stopped_at = std::min(peer.stopped_at, now);
  for (const auto& message : std::exchange(peer.held, {}))
    consume(message, "dead");
  actions.emplace_back(kill{*victim, force || !is_course()});
  finished_ = live_replicas().empty();
  return {*victim};
}

std::vector<replica_id> simulation::pause_replica(std::optional<replica_id> victim, instant now,
                                                  action_list& actions) {
  if (!victim || std::exchange(find(*victim)->paused, true))
    return {};
  find(*victim)->stopped_at = now;
  actions.emplace_back(freeze{*victim});
  return {*victim};
}

std::vector<replica_id> simulation::resume_all(instant now, action_list& actions) {
  std::vector<replica_id> targets;
  for (auto& peer : peers_)
    if (std::exchange(peer.paused, false) && is_alive(peer.id)) {
      peer.stopped_at = never;
      actions.emplace_back(thaw{peer.id});
      for (auto& message : std::exchange(peer.held, {}))
        deliver_now(std::move(message), now, actions);
      targets.push_back(peer.id);
    }
  return targets;
}

std::vector<replica_id> simulation::start_partition(event_type type) {
  const bool with_leader = type == event_type::part_easy && find(leader_) != nullptr;
  auto inside = with_leader ? majority_with_leader(view(), event_rng_) : random_majority(view(), event_rng_);
  while (type == event_type::part_leader && std::ranges::count(inside, last_known_leader_) > 0)
    inside = random_majority(view(), event_rng_);
  if (!with_leader)
    forget_leader();
  network_.partition(inside);
  return inside;
}

void simulation::heal(instant now, action_list& actions) {
  is_healed_ = true;
  network_.heal();
  network_.faults = {};
  resume_all(now, actions);
  log_.add_message(now, "all faults end; killed replicas stay down");
  chaos_clients_->begin_final_requests(now);
}

std::vector<replica_id> simulation::restart_all(action_list& actions) {
  std::vector<replica_id> targets;
  for (auto& peer : peers_)
    if (peer.state == peer_state::killed) {
      peer = {.id = peer.id, .messages = peer.messages, .has_sent = true, .is_started = true};
      actions.emplace_back(restart{peer.id});
      targets.push_back(peer.id);
    }
  return targets;
}

} // namespace troupe::course
