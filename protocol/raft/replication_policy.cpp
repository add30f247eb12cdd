#include "protocol/raft/replication_policy.hpp"

#include "protocol/raft/quorum_value.hpp"

#include <algorithm>
#include <limits>
#include <tuple>

namespace troupe::raft {

// ---- reaching a quorum, under either policy

namespace {

/// The last entry that the follower has or is expected to get. Overdue messages count as lost.
log_index expected_index(const leader_view& leader, const progress& peer) {
  const bool is_on_its_way =
      peer.state != progress_state::snapshot && peer.expects_response(leader.now, leader.options);
  return is_on_its_way ? peer.next - 1 : peer.match;
}

bool expects_all_entries(const leader_view& leader, const progress& peer) {
  return expected_index(leader, peer) == leader.log.last_index();
}

/// Whether the follower has confirmed the ReadIndex round, or is expected to.
bool expects_read_round(const leader_view& leader, const progress& peer) {
  const bool is_on_its_way = peer.expects_response(leader.now, leader.options);
  return !leader.read_round ||
         (is_on_its_way ? peer.last_sequence : peer.confirmed_sequence) >= *leader.read_round;
}

bool holds_for_quorum(const leader_view& leader, bool (*holds)(const leader_view&, const progress&)) {
  const auto count = [&](const progress& peer) { return holds(leader, peer) ? 1 : 0; };
  return quorum_value(leader.configuration, leader.self, 1, leader.followers, count) == 1;
}

bool needs_more_followers(const leader_view& leader) {
  return (leader.commit < leader.log.last_index() && !holds_for_quorum(leader, expects_all_entries)) ||
         (leader.read_round && !holds_for_quorum(leader, expects_read_round));
}

bool can_advance_quorum(const leader_view& leader, const progress& peer) {
  return leader.configuration.is_voter(peer.id) && peer.state != progress_state::snapshot &&
         !(expects_all_entries(leader, peer) && expects_read_round(leader, peer));
}

/// Lower is better. `minimal_quorum` rotates, so that its messages double as heartbeats. Otherwise the
/// follower that responded last is asked again: it is known to be alive, and responds sooner than one that
/// has been idle.
std::uint64_t turn_of(const leader_view& leader, const progress& peer) {
  return leader.options.replication == replication_mode::minimal_quorum
             ? peer.last_sequence.value
             : std::numeric_limits<std::uint64_t>::max() - peer.confirmed_sequence.value;
}

} // namespace

/// Picks the follower whose turn it is. Late followers come last, ordered by retry count. Disconnected
/// ones come just before them, or reads would wait for the crashed former leader.
std::optional<replica_id> replication_policy::next_quorum_recipient(const leader_view& leader) {
  if (!needs_more_followers(leader))
    return std::nullopt;
  const auto rank = [&](const progress& peer) {
    return std::tuple{peer.is_late(leader.now, leader.options), leader.disconnected.contains(peer.id),
                      peer.retries, turn_of(leader, peer)};
  };
  const progress* best = nullptr;
  for (const auto& peer : leader.followers) {
    const bool can_send = peer.is_late(leader.now, leader.options)
                              ? leader.now >= peer.retry_at(leader.options)
                              : !peer.is_paused(leader.log, leader.options);
    if (can_send && can_advance_quorum(leader, peer) && (!best || rank(peer) < rank(*best)))
      best = &peer;
  }
  return best ? std::optional(best->id) : std::nullopt;
}

instant replication_policy::next_deadline(const leader_view& leader) const {
  auto deadline = never;
  if (leader.commit == leader.log.last_index() && !leader.read_round)
    return deadline;
  for (const auto& peer : leader.followers) {
    if (!peer.is_late(leader.now, leader.options))
      deadline = std::min(deadline, peer.late_at(leader.options));
    else if (peer.expects_response(leader.now, leader.options))
      deadline = std::min(deadline, peer.response_deadline(leader.options));
    else if (can_advance_quorum(leader, peer) && needs_more_followers(leader))
      deadline = std::min(deadline, peer.retry_at(leader.options));
  }
  return deadline;
}

// ---- the two policies

namespace {

/// Keeps every follower as current as possible, because each of them serves clients.
class all_followers_policy final : public replication_policy {
 public:
  bool streams_to(const leader_view& leader, const progress& peer) const override {
    return !peer.is_late(leader.now, leader.options);
  }

  duration heartbeat_interval(const leader_view& leader, const progress&) const override {
    return leader.options.heartbeat_interval;
  }

  /// Even a late follower learns that the entries sent to it are committed: its disk may be slow, and its
  /// reads wait for the commit index.
  std::optional<replica_id> next_commit_recipient(const leader_view& leader) override {
    for (const auto& peer : leader.followers)
      if (peer.sent_commit < std::min(leader.commit, peer.next - 1) && peer.state != progress_state::snapshot)
        return peer.id;
    return std::nullopt;
  }
};

/// Sends as few messages as possible. Followers outside the quorum learn of new entries by heartbeats.
class minimal_quorum_policy final : public replication_policy {
 public:
  bool streams_to(const leader_view&, const progress&) const override { return false; }

  /// An unreachable follower gets fewer heartbeats. When it returns, its pre-vote triggers an append.
  duration heartbeat_interval(const leader_view& leader, const progress& peer) const override {
    const int scale = peer.is_unreachable(leader.now, leader.response_timeout) ? 4 : 1;
    return scale * leader.options.heartbeat_interval;
  }

  void on_commit(const leader_view& leader) override {
    if (leader.options.commit_notice_delay > duration::zero())
      notice_at_ = leader.now + leader.options.commit_notice_delay;
  }

  /// One up-to-date voter gets the commit index, unless an append has carried it in the meantime. If this
  /// leader fails, that voter's vote tells the next leader which requests already have replies.
  std::optional<replica_id> next_commit_recipient(const leader_view& leader) override {
    if (leader.now < notice_at_)
      return std::nullopt;
    notice_at_ = never;
    std::optional<replica_id> recipient;
    log_index announced;
    for (const auto& peer : leader.followers) {
      if (!leader.configuration.is_voter(peer.id))
        continue;
      announced = std::max(announced, std::min(peer.sent_commit, peer.match));
      if (peer.match >= leader.commit)
        recipient = peer.id;
    }
    return leader.commit - announced > max_unannounced_commits(leader) ? recipient : std::nullopt;
  }

  instant next_deadline(const leader_view& leader) const override {
    return std::min(notice_at_, replication_policy::next_deadline(leader));
  }

 private:
  /// How many commits may wait for the next append instead of a notice. Their clients get a duplicate reply
  /// if the leader fails first, which is cheaper than a notice in every idle period. After a failover,
  /// further failures are likely, so later leaders always send notices.
  static std::uint64_t max_unannounced_commits(const leader_view& leader) {
    return leader.term_start == log_index{1} ? 1 : 0;
  }

  instant notice_at_ = never;
};

} // namespace

std::unique_ptr<replication_policy> make_replication_policy(replication_mode mode) {
  if (mode == replication_mode::all_followers)
    return std::make_unique<all_followers_policy>();
  return std::make_unique<minimal_quorum_policy>();
}

} // namespace troupe::raft
