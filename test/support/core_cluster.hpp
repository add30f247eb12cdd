#pragma once
// A deterministic cluster of Raft cores with a simulated network and storage, without actors.

#include "protocol/raft/core.hpp"
#include "protocol/raft/durability_gate.hpp"
#include "protocol/raft/invariants.hpp"
#include "test/support/entry_store.hpp"

#include <doctest/doctest.h>

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

namespace troupe::test {

using namespace std::chrono_literals;

inline replica_id id_of(std::size_t node) { return {static_cast<std::uint16_t>(node)}; }

/// Voters 0 to size - 1.
raft::configuration voters(std::size_t size);

/// The mechanisms that the server turns on, with the default timeouts and sizes.
raft::options server_like_options();

/// `SET k value`, padded to an encoded size of `bytes`.
raft::entry_data make_put(const std::string& value, const std::string& client = "c", std::size_t bytes = 100);

/// A put entry, or a no-op if `value` is empty.
raft::entry_ptr make_log_entry(std::uint64_t term, std::uint64_t index, const std::string& value = "");

/// One core and its simulated storage.
struct core_replica {
  std::unique_ptr<raft::core> core;
  raft::durability_gate gate;
  raft::stored_state disk;                        ///< survives a restart
  std::deque<raft::storage_write> pending_writes; ///< in order
  std::shared_ptr<entry_store> source;            ///< the durable entries, including those kept for followers
  raft::memory_stager stager;
  std::vector<raft::entry_ptr> applied; ///< since the last (re)start
  std::vector<raft::entry_ptr> replied; ///< entries whose clients this replica replied to
  std::vector<raft::read_ready> reads;
  std::vector<raft::rejected_read> rejected_reads;
  std::vector<raft::proposal_outcome> outcomes;
  std::vector<std::string> input_errors;
  instant deadline; ///< on its own clock
  bool up = true;
  bool stalled = false; ///< storage writes do not complete
  bool paused = false;  ///< takes no steps, and its incoming messages are delayed
  /// Local milliseconds per simulated second.
  std::int64_t clock_rate = 1'000;
  duration clock_offset{0};
  log_index applied_index;
  /// The cluster's highest commit index at the arrival of each read, by read id.
  std::map<std::uint64_t, log_index> pending_reads;
  /// As its host knows it, on its own clock.
  instant lease_until;
  /// The last index replied for since the last (re)start.
  log_index replied_index;
};

class core_cluster {
 public:
  struct in_flight {
    replica_id from;
    replica_id to;
    peer_message message;
    instant due;
  };

  explicit core_cluster(std::size_t size, raft::options opts = {}, std::uint64_t seed = 1);

  core_replica& operator[](std::size_t node) { return replicas_.at(node); }
  raft::core& core(std::size_t node) { return *replicas_.at(node).core; }
  std::size_t size() const { return replicas_.size(); }
  log_index max_commit() const { return max_commit_; }
  instant now() const { return now_; }
  const raft::invariant_checker& checker() const { return checker_; }

  /// The replica's local time.
  instant clock_of(std::size_t node) const;

  /// Steps one replica, and queues its messages and writes. Checks the properties of figure 3, that reads are
  /// linearizable, that clients get replies, and that the next deadline is in the future.
  raft::effects step(std::size_t node, raft::input in);
  /// Begins a read at a follower. The test passes the result to a leader, at any later time.
  raft::forwarded_read forward_read(std::size_t node, std::uint64_t id);
  /// Completes the replica's pending writes.
  void persist(std::size_t node);
  void crash(std::size_t node);
  /// Starts a non-member replica with the initial configuration.
  void add_replica();
  /// Restarts from the persisted state or, with `wipe_disk`, from an empty one. If `max_cached_bytes` is 0,
  /// the committed entries start out evicted.
  void restart(std::size_t node, bool wipe_disk = false);

  // In-flight messages, and hooks for network faults.
  std::vector<in_flight> network;
  std::function<bool(const in_flight&)> should_drop = [](const in_flight&) { return false; };
  std::function<bool(const in_flight&)> should_duplicate = [](const in_flight&) { return false; };
  std::function<duration()> delay = [] { return duration(1ms); };
  /// If false, the test must call persist().
  bool auto_persist = true;

  /// Advances time, delivering messages and firing deadlines.
  void run_for(duration span);
  /// Runs until the condition holds. Returns false if `limit` elapses first.
  bool run_until(const std::function<bool()>& condition, duration limit = 30s);
  /// The running leader with the highest term, if any.
  std::optional<std::size_t> leader() const;
  /// Runs until there is a leader that has committed an entry of its term. Fails the test if there is none.
  std::size_t elect();
  /// Transfers leadership to this replica, and runs until it has committed an entry of its term.
  void make_leader(std::size_t node);

  std::mt19937_64 rng;

 private:
  void apply_effects(std::size_t node, raft::effects& output);
  void check_reads(std::size_t node, const raft::effects& output);
  void check_replies(std::size_t node, const raft::effects& output);
  void transmit(std::size_t node, std::vector<raft::outgoing>& messages);
  /// The replica's deadline in simulated time; `never` while it is down or paused.
  instant due_at(std::size_t node) const;
  bool advance(instant limit);

  raft::options options_;
  raft::configuration initial_; ///< the configuration of an empty log
  std::vector<core_replica> replicas_;
  raft::invariant_checker checker_;
  log_index max_commit_;
  std::map<std::uint64_t, log_index> forwarded_reads_; ///< the highest commit index when each began
  instant now_;
};

} // namespace troupe::test
