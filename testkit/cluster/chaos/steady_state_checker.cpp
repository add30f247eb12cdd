#include "testkit/cluster/chaos/steady_state_checker.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

/// The network is reliable in this phase, so clients need no retries.
constexpr retry_policy no_retry{.retry_after = 0ms};
constexpr replica_id client{0xCFFE};
constexpr std::size_t sample_size = 10;

/// Allows for 10 % clock drift and for rounding.
duration with_margin(duration interval) { return interval * 6 / 5 + 1ms; }

} // namespace

steady_state_checker::steady_state_checker(client_cluster& cluster, const cluster_setup& setup)
    : cluster_(cluster), options_(setup.raft), latency_(setup.network.delay) {
  cluster.internals().on_message(
      [this](replica_id from, replica_id to, const peer_message& message) { on_message(from, to, message); });
}

void steady_state_checker::on_message(replica_id from, replica_id to, const peer_message& message) {
  // Snapshot traffic results from log compaction and does not count as the cost of a write.
  if (!std::holds_alternative<snapshot_chunk>(message) && !std::holds_alternative<snapshot_reply>(message))
    ++messages_;
  if (const auto* reply = std::get_if<vote_reply>(&message))
    votes_.try_emplace({from, to, reply->term}, cluster_.now());
}

std::vector<std::string> steady_state_checker::check() {
  const link_quality constant_latency{.delay = latency_, .jitter = 0us};
  cluster_.network().set_quality(constant_latency);
  cluster_.network().set_client_quality(constant_latency);
  for (auto id : cluster_.ids())
    cluster_.set_storage_latency(id, 0ms);
  // Wait until delayed messages have arrived and the leader's round-trip estimates have recovered.
  constexpr int warmup_heartbeats = 80;
  cluster_.run_for(warmup_heartbeats * options_.heartbeat_interval);
  leader_ = cluster_.elect();
  if (leader_ == no_replica)
    add_violation(fmt::format("stable leader: the leader is {}", to_string(no_replica)));
  for (const auto next_check :
       {&steady_state_checker::check_write_cost, &steady_state_checker::check_read_cost,
        &steady_state_checker::check_follower_crash, &steady_state_checker::check_failover,
        &steady_state_checker::check_lost_disk})
    if (violations_.empty() && cluster_.violations().empty() &&
        (next_check == &steady_state_checker::check_lost_disk || still_leads()))
      (this->*next_check)();
  return std::move(violations_);
}

/// Reports it if the leader has been deposed, although the network is reliable.
bool steady_state_checker::still_leads() {
  if (cluster_.running(leader_) && cluster_.core(leader_).as_leader())
    return true;
  add_violation(fmt::format("stable leader: {} no longer leads", to_string(leader_)));
  return false;
}

bool steady_state_checker::await_reply(request_number request_no) {
  const auto replied = [&] { return cluster_.request(request_no).replied_at.has_value(); };
  if (cluster_.run_until(replied, cluster_.now() + options_.election_timeout_max))
    return true;
  add_violation(fmt::format("stable leader: {} did not reply to {} in time", to_string(leader_),
                            cluster_.request(request_no).mid));
  return false;
}

request_number steady_state_checker::submit_write() {
  return cluster_.submit({"SET", "k0", fmt::format("fair {}", ++writes_)}, client, leader_, no_retry);
}

/// An upper bound, per follower.
std::size_t steady_state_checker::heartbeats_since(instant when) const {
  return 1 + static_cast<std::size_t>(with_margin(cluster_.now() - when) / options_.heartbeat_interval);
}

/// A write costs one request and one response for each follower that the policy sends it to.
void steady_state_checker::check_write_cost() {
  const auto replicas = cluster_.ids().size();
  const auto start_time = cluster_.now();
  const auto before = messages_;
  for (std::size_t i = 0; i < sample_size; ++i)
    if (!write())
      return;
  const auto sent = messages_ - before;
  const bool sends_to_all = options_.replication == raft::replication_mode::all_followers;
  const auto needed = sample_size * 2 * (sends_to_all ? replicas - 1 : replicas / 2);
  // The commit index is piggybacked on the next write if that comes soon enough.
  const bool separate_notices =
      options_.commit_notice_delay > 0ms && with_margin(4 * latency_) >= options_.commit_notice_delay;
  const auto notices = sends_to_all ? sample_size * (replicas - 1) : separate_notices ? sample_size : 1;
  const auto allowed = needed * 6 / 5 + notices + heartbeats_since(start_time) * 2 * (replicas - 1);
  if (sent > allowed)
    add_violation(fmt::format("message budget: {} writes took {} messages between {} replicas, limit {}",
                              sample_size, sent, replicas, allowed));
}

/// Lease reads need no peer messages.
void steady_state_checker::check_read_cost() {
  const bool has_lease = options_.lease > with_margin(options_.heartbeat_interval + 4 * latency_) &&
                         !cluster_.core(leader_).as_leader()->lease_revoked;
  if (!has_lease)
    return;
  const auto start_time = cluster_.now();
  const auto before = messages_;
  for (std::size_t i = 0; i < sample_size; ++i)
    if (!await_reply(cluster_.submit({"GET", "k0"}, client, leader_, no_retry)))
      return;
  const auto sent = messages_ - before;
  const auto allowed = 4 + heartbeats_since(start_time) * 2 * (cluster_.ids().size() - 1);
  if (sent > allowed)
    add_violation(
        fmt::format("message budget: {} lease reads took {} messages, limit {}", sample_size, sent, allowed));
}

/// Whether any follower other than `except` is receiving a snapshot, and therefore no entries.
bool steady_state_checker::is_sending_snapshot(replica_id except) const {
  const auto* leader_state = cluster_.core(leader_).as_leader();
  return leader_state && std::ranges::any_of(leader_state->followers, [except](const auto& follower) {
           return follower.id != except && follower.state == raft::progress_state::snapshot;
         });
}

/// The leader must switch from an unresponsive follower to another without waiting for a heartbeat.
void steady_state_checker::check_follower_crash() {
  const auto faulty = all_but(cluster_.ids(), leader_).front();
  cluster_.crash(faulty);
  check_writes_without(faulty, "was down");
  if (violations_.empty())
    check_failed_transfer(faulty);
  cluster_.start(faulty);
  cluster_.run_for(3 * options_.heartbeat_interval);
}

/// A wiped follower rejects every append, because the leader still has its old match index.
void steady_state_checker::check_lost_disk() {
  leader_ = cluster_.elect();
  if (leader_ == no_replica)
    return add_violation("failover completes: there is no leader after the old one has restarted");
  cluster_.run_for(10 * options_.heartbeat_interval); // let the leader measure round-trip times
  const auto faulty = all_but(cluster_.ids(), leader_).front();
  cluster_.crash(faulty);
  cluster_.wipe(faulty);
  cluster_.start(faulty);
  cluster_.run_for(3 * options_.heartbeat_interval);
  check_writes_without(faulty, "had lost its disk");
}

void steady_state_checker::check_writes_without(replica_id faulty, std::string_view condition) {
  const auto round_trip = 2 * latency_;
  const auto limit = with_margin(3 * round_trip + options_.retry_min);
  if (2 * limit > options_.heartbeat_interval)
    return; // indistinguishable from waiting for a heartbeat
  for (std::size_t i = 0; i < cluster_.ids().size(); ++i) {
    // A follower that is receiving a snapshot cannot complete the quorum.
    if (!cluster_.run_until([&] { return !is_sending_snapshot(faulty); },
                            cluster_.now() + options_.election_timeout_max))
      break;
    const auto start_time = cluster_.now();
    if (!write())
      return;
    if (const auto elapsed = cluster_.now() - start_time; elapsed > limit && !is_sending_snapshot(faulty))
      add_violation(
          fmt::format("unresponsive follower is bypassed: a write took {} us while {} {}, limit {} us",
                      elapsed.count() / 1000, to_string(faulty), condition, limit.count() / 1000));
  }
}

/// Repeated transfer requests must not block writes for more than one election timeout.
void steady_state_checker::check_failed_transfer(replica_id dead) {
  const auto start_time = cluster_.now();
  const auto limit = with_margin(options_.election_timeout_min + 8 * latency_ + 2 * options_.retry_min);
  cluster_.internals().try_transfer_leadership(leader_, dead);
  const auto request_no = submit_write();
  const auto replied = [&] { return cluster_.request(request_no).replied_at.has_value(); };
  while (!cluster_.run_until(replied, cluster_.now() + options_.election_timeout_min / 2)) {
    if (cluster_.now() - start_time > limit)
      return add_violation(
          fmt::format("failed transfer does not block writes: repeated transfers from {} to {} "
                      "blocked a write for {} ms, limit {} ms",
                      to_string(leader_), to_string(dead), (cluster_.now() - start_time).count() / 1'000'000,
                      limit.count() / 1'000'000));
    cluster_.internals().try_transfer_leadership(leader_, dead);
  }
  // Let the transfer expire before the target restarts.
  cluster_.run_for(with_margin(options_.election_timeout_min));
}

/// The next leader must learn the commit index, so that it does not repeat replies.
void steady_state_checker::check_failover() {
  const auto last = cluster_.requests().size();
  if (!write() || !still_leads())
    return;
  const auto index = cluster_.core(leader_).commit_index();
  // The cluster's first leader may defer announcing one commit until the next entry.
  const auto announced = index - (cluster_.core(leader_).as_leader()->term_start == log_index{1} ? 1 : 0);
  cluster_.run_for(with_margin(options_.commit_notice_delay + latency_));
  const auto followers_with_commit = [this](log_index commit) {
    auto informed = all_but(cluster_.ids(), leader_);
    std::erase_if(informed, [&](replica_id id) { return cluster_.core(id).commit_index() < commit; });
    return informed;
  };
  const auto informed = followers_with_commit(index);
  if (followers_with_commit(announced).empty() && options_.commit_notice_delay > 0ms)
    return add_violation(
        fmt::format("commit index propagates: no follower knows that entry {} was committed by {}",
                    announced.value, to_string(leader_)));
  cluster_.crash(leader_);
  const auto waiting = read_from_stale_follower();
  const auto elected = [this] { return cluster_.leader().has_value(); };
  if (!cluster_.run_until(elected, cluster_.now() + 20 * options_.election_timeout_max))
    return add_violation(
        fmt::format("failover completes: no leader was elected after {} crashed", to_string(leader_)));
  const auto winner = *cluster_.leader();
  const bool learned_commit = winner_learned_commit(informed, winner, cluster_.now());
  cluster_.run_for(8 * latency_);
  if (waiting)
    check_redirect(*waiting);
  if (learned_commit && cluster_.request(last).ok_replies > 1)
    add_violation(
        fmt::format("no duplicate reply after failover: {} replied to {} again, although a voter reported "
                    "entry {} as committed",
                    to_string(winner), cluster_.request(last).mid, index.value));
  cluster_.start(leader_);
}

bool steady_state_checker::winner_learned_commit(const std::vector<replica_id>& informed, replica_id winner,
                                                 instant elected_at) const {
  const auto term = cluster_.core(winner).term();
  return std::ranges::any_of(informed, [&](replica_id id) {
    const auto vote = votes_.find({id, winner, term});
    return id == winner || (vote != votes_.end() && vote->second <= elected_at);
  });
}

/// Sends a read to a follower that has not yet noticed the leader's crash.
std::optional<request_number> steady_state_checker::read_from_stale_follower() {
  cluster_.run_for(with_margin(options_.heartbeat_interval) + latency_);
  for (auto id : cluster_.ids())
    if (cluster_.running(id) && cluster_.core(id).known_leader() == leader_)
      return cluster_.submit({"GET", "k0"}, client, id, no_retry);
  return std::nullopt;
}

/// The client must not be redirected to the crashed leader, even while some followers still recognize it.
void steady_state_checker::check_redirect(request_number request_no) {
  const auto& request = cluster_.request(request_no);
  if (request.last_target == leader_)
    add_violation(fmt::format("no redirect to a dead leader: {} was redirected to {}", request.mid,
                              to_string(leader_)));
}

} // namespace troupe::testkit::chaos
