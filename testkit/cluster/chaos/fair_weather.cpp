#include "testkit/cluster/chaos/fair_weather.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::chaos {

namespace {

using namespace std::chrono_literals;

/// The network is reliable in this phase, so clients need no retries.
constexpr manners once{.repeat_after = 0ms};
constexpr replica_id client{0xCFFE};
constexpr std::size_t how_many = 10;

/// Allows for 10 % clock drift and for rounding.
duration at_most(duration d) { return d * 6 / 5 + 1ms; }

} // namespace

fair_weather::fair_weather(cluster& c, const schedule& s)
    : cluster_(c), options_(s.setup.raft), hop_(s.setup.network.delay) {
  c.on_message(
      [this](replica_id from, replica_id to, const peer_message& message) { note(from, to, message); });
}

void fair_weather::note(replica_id from, replica_id to, const peer_message& message) {
  // Snapshot traffic results from log compaction and does not count as the cost of a write.
  if (!std::holds_alternative<snapshot_piece>(message) && !std::holds_alternative<snapshot_reply>(message))
    ++messages_;
  if (const auto* reply = std::get_if<vote_reply>(&message))
    votes_.try_emplace({from, to, reply->term}, cluster_.now());
}

std::vector<std::string> fair_weather::judge() {
  const link_quality even{.delay = hop_, .jitter = 0us};
  cluster_.network().set_quality(even);
  cluster_.network().set_client_quality(even);
  for (auto id : cluster_.ids())
    cluster_.set_storage_delay(id, 0ms);
  // Wait until delayed messages have arrived and the leader's round-trip estimates have recovered.
  constexpr int measured = 80;
  cluster_.run_for(measured * options_.heartbeat_interval);
  leader_ = cluster_.elect();
  if (leader_ == nobody)
    broken(fmt::format("stable leader: the leader is {}", to_string(nobody)));
  for (const auto part :
       {&fair_weather::judge_writes, &fair_weather::judge_reads, &fair_weather::judge_without_follower,
        &fair_weather::judge_end_of_leader, &fair_weather::judge_lost_disk})
    if (violations_.empty() && cluster_.violations().empty())
      (this->*part)();
  return std::move(violations_);
}

bool fair_weather::await(request_number n) {
  const auto answered = [&] { return cluster_.request(n).answered.has_value(); };
  if (cluster_.run_until(answered, cluster_.now() + options_.election_timeout_max))
    return true;
  broken(fmt::format("stable leader: {} did not reply to {} in time", to_string(leader_),
                     cluster_.request(n).mid));
  return false;
}

bool fair_weather::write(duration* took) {
  const auto begun = cluster_.now();
  const auto done =
      await(cluster_.ask({"SET", "k0", fmt::format("fair {}", ++writes_)}, client, leader_, once));
  if (took)
    *took = cluster_.now() - begun;
  return done;
}

/// An upper bound, per follower.
std::size_t fair_weather::heartbeats_since(instant t) const {
  return 1 + static_cast<std::size_t>(at_most(cluster_.now() - t) / options_.heartbeat_interval);
}

/// A write costs one request and one response for each follower needed for a quorum.
void fair_weather::judge_writes() {
  const auto replicas = cluster_.ids().size();
  const auto begun = cluster_.now();
  const auto before = messages_;
  for (std::size_t i = 0; i < how_many; ++i)
    if (!write())
      return;
  const auto sent = messages_ - before;
  const auto needed = how_many * 2 * (replicas / 2);
  // The commit index is piggybacked on the next write if that comes soon enough.
  const bool told_apart =
      options_.commit_notice_delay > 0ms && at_most(4 * hop_) >= options_.commit_notice_delay;
  const auto allowed =
      needed * 6 / 5 + (told_apart ? how_many : 1) + heartbeats_since(begun) * 2 * (replicas - 1);
  if (sent > allowed)
    broken(fmt::format("message budget: {} writes took {} messages between {} replicas, limit {}", how_many,
                       sent, replicas, allowed));
}

/// Lease reads need no peer messages.
void fair_weather::judge_reads() {
  const bool lasts = options_.lease > at_most(options_.heartbeat_interval + 4 * hop_) &&
                     !cluster_.core(leader_).as_leader()->lease_void;
  if (!lasts)
    return;
  const auto begun = cluster_.now();
  const auto before = messages_;
  for (std::size_t i = 0; i < how_many; ++i)
    if (!await(cluster_.ask({"GET", "k0"}, client, leader_, once)))
      return;
  const auto sent = messages_ - before;
  const auto allowed = 4 + heartbeats_since(begun) * 2 * (cluster_.ids().size() - 1);
  if (sent > allowed)
    broken(fmt::format("message budget: {} lease reads took {} messages, limit {}", how_many, sent, allowed));
}

/// Whether any follower other than `except` is receiving a snapshot, and therefore no entries.
bool fair_weather::is_sending_state(replica_id except) const {
  const auto* l = cluster_.core(leader_).as_leader();
  return l && std::any_of(l->followers.begin(), l->followers.end(), [except](const raft::progress& p) {
           return p.id != except && p.installing != nullptr;
         });
}

replica_id fair_weather::some_follower() const {
  const auto& ids = cluster_.ids();
  return *std::find_if(ids.begin(), ids.end(), [this](replica_id id) { return id != leader_; });
}

/// The leader must switch from an unresponsive follower to another without waiting for a heartbeat.
void fair_weather::judge_without_follower() {
  const auto lost = some_follower();
  cluster_.crash(lost);
  judge_writes_without(lost, "was down");
  if (violations_.empty())
    judge_handover_to_the_dead(lost);
  cluster_.start(lost);
  cluster_.run_for(3 * options_.heartbeat_interval);
}

/// A wiped follower rejects every append, because the leader still has its old match index.
void fair_weather::judge_lost_disk() {
  leader_ = cluster_.elect();
  cluster_.run_for(10 * options_.heartbeat_interval); // let the leader measure round-trip times
  const auto lost = some_follower();
  cluster_.crash(lost);
  cluster_.wipe(lost);
  cluster_.start(lost);
  cluster_.run_for(3 * options_.heartbeat_interval);
  judge_writes_without(lost, "had lost its disk");
}

void fair_weather::judge_writes_without(replica_id lost, std::string_view what_happened) {
  const auto round_trip = 2 * hop_;
  const auto longest = at_most(3 * round_trip + options_.retry_min);
  if (2 * longest > options_.heartbeat_interval)
    return; // indistinguishable from waiting for a heartbeat
  for (std::size_t i = 0; i < cluster_.ids().size(); ++i) {
    duration took{};
    // A follower that is receiving a snapshot cannot complete the quorum.
    if (!cluster_.run_until([&] { return !is_sending_state(lost); },
                            cluster_.now() + options_.election_timeout_max))
      break;
    if (!write(&took))
      return;
    if (took > longest && !is_sending_state(lost))
      broken(fmt::format("unresponsive follower is bypassed: a write took {} us while {} {}, limit {} us",
                         took.count() / 1000, to_string(lost), what_happened, longest.count() / 1000));
  }
}

/// Repeated transfer requests must not block writes for more than one election timeout.
void fair_weather::judge_handover_to_the_dead(replica_id dead) {
  const auto begun = cluster_.now();
  const auto longest = at_most(options_.election_timeout_min + 8 * hop_ + 2 * options_.retry_min);
  cluster_.transfer(leader_, dead);
  const auto n = cluster_.ask({"SET", "k0", fmt::format("fair {}", ++writes_)}, client, leader_, once);
  const auto answered = [&] { return cluster_.request(n).answered.has_value(); };
  while (!cluster_.run_until(answered, cluster_.now() + options_.election_timeout_min / 2)) {
    if (cluster_.now() - begun > longest)
      return broken(fmt::format("failed transfer does not block writes: repeated transfers from {} to {} "
                                "blocked a write for {} ms, limit {} ms",
                                to_string(leader_), to_string(dead),
                                (cluster_.now() - begun).count() / 1'000'000, longest.count() / 1'000'000));
    cluster_.transfer(leader_, dead);
  }
  // Let the transfer expire before the target restarts
  cluster_.run_for(at_most(options_.election_timeout_min));
}

/// The next leader must learn the commit index, so that it does not repeat replies.
void fair_weather::judge_end_of_leader() {
  const auto last = cluster_.requests().size();
  if (!write())
    return;
  const auto index = cluster_.core(leader_).commit_index();
  // The cluster's first leader may defer announcing one commit until the next entry.
  const auto told = index - (cluster_.core(leader_).as_leader()->term_start == log_index{1} ? 1 : 0);
  cluster_.run_for(at_most(options_.commit_notice_delay + hop_));
  const auto who_knows = [this](log_index of) {
    std::vector<replica_id> knowing;
    for (auto id : cluster_.ids())
      if (id != leader_ && cluster_.core(id).commit_index() >= of)
        knowing.push_back(id);
    return knowing;
  };
  const auto knowing = who_knows(index);
  if (who_knows(told).empty() && options_.commit_notice_delay > 0ms)
    return broken(fmt::format("commit index propagates: no follower knows that entry {} was committed by {}",
                              told.value, to_string(leader_)));
  cluster_.crash(leader_);
  const auto waiting = ask_follower_of_the_dead();
  const auto elected = [this] { return cluster_.leader().has_value(); };
  if (!cluster_.run_until(elected, cluster_.now() + 20 * options_.election_timeout_max))
    return broken(
        fmt::format("failover completes: no leader was elected after {} crashed", to_string(leader_)));
  const auto winner = *cluster_.leader();
  const bool has_been_told = voter_has_told(knowing, winner, cluster_.now());
  cluster_.run_for(8 * hop_);
  if (waiting)
    judge_redirect(*waiting);
  if (has_been_told && cluster_.request(last).oks > 1)
    broken(fmt::format("no duplicate reply after failover: {} replied to {} again, although a voter reported "
                       "entry {} as committed",
                       to_string(winner), cluster_.request(last).mid, index.value));
  cluster_.start(leader_);
}

bool fair_weather::voter_has_told(const std::vector<replica_id>& knowing, replica_id winner,
                                  instant won) const {
  const auto term = cluster_.core(winner).term();
  return std::any_of(knowing.begin(), knowing.end(), [&](replica_id id) {
    const auto told = votes_.find({id, winner, term});
    return id == winner || (told != votes_.end() && told->second <= won);
  });
}

/// Sends a read to a follower that has not yet noticed the leader's crash.
std::optional<request_number> fair_weather::ask_follower_of_the_dead() {
  cluster_.run_for(at_most(options_.heartbeat_interval) + hop_);
  for (auto id : cluster_.ids())
    if (cluster_.running(id) && cluster_.core(id).known_leader() == leader_)
      return cluster_.ask({"GET", "k0"}, client, id, once);
  return std::nullopt;
}

/// The client must not be redirected to the crashed leader, even while some followers still recognize it.
void fair_weather::judge_redirect(request_number n) {
  const auto& r = cluster_.request(n);
  if (r.at == leader_)
    broken(fmt::format("no redirect to a dead leader: {} was redirected to {}", r.mid, to_string(leader_)));
}

} // namespace troupe::chaos
