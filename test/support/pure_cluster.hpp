#pragma once
// A deterministic cluster of Raft cores with a simulated network and storage, without actors.

#include "protocol/raft/core.hpp"
#include "protocol/raft/invariants.hpp"
#include "protocol/raft/store_gate.hpp"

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

inline replica_id id_of(std::size_t number) { return {static_cast<std::uint16_t>(number)}; }

/// Voters 0 to size - 1.
raft::configuration voters(std::size_t size);

/// `SET k value`, padded to an encoded size of `bytes`.
client_request put_of(const std::string& value, const std::string& client = "c", std::size_t bytes = 100);

/// A put entry, or a no-op if `value` is empty.
raft::entry_ptr entry_of(std::uint64_t term, std::uint64_t index, const std::string& value = "");

/// One core and its simulated storage.
struct pure_replica {
  std::unique_ptr<raft::core> core;
  raft::store_gate gate;
  raft::stored_state disk;                  ///< survives a restart
  std::deque<raft::storage_write> unstored; ///< in order
  std::vector<raft::entry_ptr> applied;     ///< since the last (re)start
  std::vector<raft::entry_ptr> answered;    ///< entries whose clients this replica replied to
  std::vector<raft::read_ready> reads;
  std::vector<raft::refused_read> refused_reads;
  std::vector<raft::proposal_outcome> outcomes;
  std::vector<std::string> refusals;
  instant deadline; ///< on its own clock
  bool up = true;
  bool stalled = false; ///< storage writes do not complete
  bool paused = false;  ///< takes no steps, and its incoming messages are delayed
  /// Local milliseconds per simulated second.
  std::int64_t clock_rate = 1'000;
  duration clock_ahead{0};
  log_index applied_index;
  /// The cluster's highest commit index at the arrival of each read, by read id.
  std::map<std::uint64_t, log_index> asked;
  /// The last index replied for since the last (re)start.
  log_index answered_index;
};

class pure_cluster {
 public:
  struct in_flight {
    replica_id from;
    replica_id to;
    peer_message message;
    instant due;
  };

  explicit pure_cluster(std::size_t size, raft::options o = {}, std::uint64_t seed = 1);

  pure_replica& operator[](std::size_t number) { return replicas_.at(number); }
  raft::core& core(std::size_t number) { return *replicas_.at(number).core; }
  std::size_t size() const { return replicas_.size(); }
  log_index committed_anywhere() const { return committed_anywhere_; }
  instant now() const { return now_; }
  const raft::observer& observer() const { return observer_; }

  /// The replica's local time.
  instant clock_of(std::size_t number) const;

  /// Steps one replica, and queues its messages and writes. Checks the properties of figure 3, that reads are
  /// linearizable, that clients get replies, and that the next deadline is in the future.
  raft::effects step(std::size_t number, raft::input in);
  /// Completes the replica's pending writes.
  void store(std::size_t number);
  void crash(std::size_t number);
  /// Starts a non-member replica with the initial configuration.
  void add_replica();
  /// Restarts from the persisted state or, with `wipe_disk`, from an empty one.
  void restart(std::size_t number, bool forget_everything = false);

  // In-flight messages, and hooks for network faults.
  std::vector<in_flight> network;
  std::function<bool(const in_flight&)> lose = [](const in_flight&) { return false; };
  std::function<bool(const in_flight&)> repeat = [](const in_flight&) { return false; };
  std::function<duration()> delay = [] { return duration(1ms); };
  /// If false, the test must call persist().
  bool store_at_once = true;

  /// Advances time, delivering messages and firing deadlines.
  void run_for(duration d);
  /// Runs until the condition holds. Returns false if `limit` elapses first.
  bool run_until(const std::function<bool()>& condition, duration limit = 30s);
  /// Delivers messages until none is in flight, without advancing time.
  void deliver_all();
  /// The running leader with the highest term, if any.
  std::optional<std::size_t> leader() const;
  /// Runs until there is a leader that has committed an entry of its term. Fails the test if there is none.
  std::size_t elect();
  /// Transfers leadership to this replica, and runs until it has committed an entry of its term.
  void make_leader(std::size_t number);

  std::mt19937_64 random;

 private:
  void carry_out(std::size_t number, raft::effects& e);
  void check_reads(std::size_t number, const raft::effects& e);
  void check_answers(std::size_t number, const raft::effects& e);
  void collect(std::size_t number, std::vector<raft::outgoing>& messages);
  /// The replica's deadline in simulated time; `never` while it is down or paused.
  instant due_at(std::size_t number) const;
  bool advance(instant limit);

  raft::options options_;
  raft::configuration initial_; ///< the configuration of an empty log
  std::vector<pure_replica> replicas_;
  raft::observer observer_;
  log_index committed_anywhere_;
  instant now_;
};

} // namespace troupe::test
