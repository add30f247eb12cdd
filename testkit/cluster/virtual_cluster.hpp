#pragma once
// A deterministic discrete-event simulation of a cluster. The production actors run in one event loop, and
// all randomness comes from one seed. Virtual time stands still while any actor is runnable, then jumps to
// the next event.
//
//   virtual_cluster cluster({.replicas = 3, .seed = 7});
//   cluster.on_send([&](replica_id from, std::string_view bytes) {
//     cluster.deliver(destination(bytes), std::string(bytes), cluster.now() + 50us);
//   });
//   cluster.start_all();
//   cluster.run_until([&] { return cluster.leader().has_value(); }, cluster.now() + 5s);
//
// The caller provides the network through `on_send` and `deliver`; test_cluster adds a network and clients.
// Invariants are checked after every Raft step and on every message (protocol/raft/invariants.hpp and
// checkers/). Violations are recorded and never abort the process.

#include "actors/log_store/disk/disk_log.hpp"
#include "actors/log_store/memory_storage.hpp"
#include "actors/network/json/codec.hpp"
#include "actors/replica.hpp"
#include "actors/runtime/loop.hpp"
#include "actors/trace/context.hpp"
#include "actors/trace/recorder.hpp"
#include "protocol/raft/invariants.hpp"
#include "store/random_source.hpp"
#include "testkit/cluster/checkers/commit_judge.hpp"
#include "testkit/cluster/checkers/election_judge.hpp"
#include "testkit/cluster/checkers/lease_judge.hpp"
#include "testkit/cluster/checkers/request_judge.hpp"
#include "testkit/cluster/checkers/storage_judge.hpp"
#include "testkit/cluster/virtual_clock.hpp"
#include "testkit/cluster/virtual_disk.hpp"

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace troupe {

struct virtual_cluster_setup {
  std::size_t replicas = 3; ///< 1 to 21; ids start at 0000
  /// Initial storage contents, by replica. The remaining replicas start empty.
  std::vector<raft::stored_state> stored{};
  /// The entries committed before the start, from index 1.
  std::vector<raft::entry_ptr> committed{};
  /// The initial configuration. By default all replicas are voters.
  std::optional<raft::configuration> members{};
  std::uint64_t seed = 1;
  raft::options raft{}; ///< raft.seed is ignored: each incarnation derives its own from `seed`
  actors::router_options router{};
  wire::limits transport{};
  bool needs_greeting = false; ///< whether replicas send `hello` at startup
  /// Clock rates in ppm of true time, by replica. The default is 1'000'000.
  std::vector<std::int64_t> clock_rates{};
  /// Initial clock offsets from true time, by replica. Must not be negative.
  std::vector<duration> clock_offsets{};
  /// Initial storage latency of every replica; see set_storage_latency.
  duration storage_takes{0};
  /// Use the real on-disk log on a virtual_disk, which can lose unsynced data in a crash.
  bool durable = false;
  /// Optional. Tracing does not affect the run.
  trace::recorder* recorder = nullptr;
  /// Creates the replicated state machine.
  actors::make_state_machine make_state = actors::make_keyspace;
};

class virtual_cluster {
 public:
  using send_hook = std::function<void(replica_id from, std::string_view bytes)>;
  using message_hook = std::function<void(replica_id from, replica_id to, const peer_message&)>;
  using log_hook = std::function<void(replica_id, actors::log_level, const std::string&)>;
  using refusal_hook = std::function<void(replica_id, const std::string& why)>;

  /// Starts no replicas. Virtual time begins at 1 s. Throws std::invalid_argument for invalid options.
  explicit virtual_cluster(virtual_cluster_setup setup);
  ~virtual_cluster();
  virtual_cluster(const virtual_cluster&) = delete;
  virtual_cluster& operator=(const virtual_cluster&) = delete;

  /// Called synchronously with every encoded message that a replica sends.
  void on_send(send_hook h) { on_send_ = std::move(h); }
  /// Called with every peer message before it is encoded.
  void on_message(message_hook h) { on_message_ = std::move(h); }
  /// Called with every log line.
  void on_log(log_hook h) { on_log_ = std::move(h); }
  /// Called when a replica's Raft core rejects an input.
  void on_refusal(refusal_hook h) { on_refusal_ = std::move(h); }

  const std::vector<replica_id>& ids() const { return ids_; }

  // ---- process control. Calls take effect immediately; use `schedule_at` to defer them.

  /// Starts a replica from its storage. Does nothing if it is running.
  void start(replica_id id);
  void start_all();
  /// Kills a replica. Its storage survives.
  void crash(replica_id id);
  /// Cuts the power just before the given disk operation (1: the next one). If the replica is down, counting
  /// begins at its next start. Does nothing unless `durable` is set.
  void crash_in_write(replica_id id, std::size_t operations);
  /// Fails the given disk operation (1: the next one); the replica must then stop itself. Unless `durable` is
  /// set, fails the next write.
  void fail_write(replica_id id, std::size_t operations);
  /// Fails all disk reads; the replica must then refuse to start.
  void fail_reads(replica_id id);
  /// Cancels the pending disk faults injected by the three functions above.
  void mend_disk(replica_id id);
  /// Corrupts one durable bit in any file. The last batch is excluded, because corruption there looks like a
  /// torn write. If the next start detects the corruption, the bit is restored and the start is retried.
  /// Precondition: the replica is down.
  /// @param number  any value; selects the file, byte and bit
  void flip_bit(replica_id id, std::uint64_t number);
  /// Erases the storage, as if the disk were replaced. Precondition: the replica is down.
  void wipe(replica_id id);
  /// Suspends a replica until `resume`, like SIGSTOP. Incoming messages queue in a simulated socket buffer,
  /// and are dropped when that is full.
  void pause(replica_id id);
  void resume(replica_id id);
  /// Requests a leadership transfer. Has no effect unless `from` is the leader.
  void transfer(replica_id from, replica_id to);
  /// Proposes a membership change. The replica rejects it unless it is the leader and the change is allowed.
  void reconfigure(replica_id at, raft::configuration to);
  /// Calls `callback` after the replica's actors have processed `steps` more messages (at least 1), so that a
  /// fault can occur while messages between them are still queued. Cancelled if the replica crashes first.
  void after_steps(replica_id id, std::size_t steps, std::function<void()> what);

  /// Delays the replica's writes; a crash during the delay loses them. 0: writes complete immediately.
  void set_storage_delay(replica_id id, duration d);

  /// Sets the clock rate in ppm of true time. Timers that are already armed keep their deadlines.
  void set_clock_rate(replica_id id, std::int64_t rate);
  /// Steps the replica's clock forward and fires the Raft timeouts that expire as a result.
  void advance_clock(replica_id id, duration d);
  const virtual_clock& clock(replica_id id) const { return find(id).clock; }

  bool running(replica_id id) const { return find(id).life != nullptr; }
  bool paused(replica_id id) const { return find(id).paused; }
  /// The number of times the replica has been started.
  std::uint64_t lives(replica_id id) const { return find(id).lives; }

  // ---- time

  instant now() const;
  /// Schedules a delivery. The message is lost if the replica is down at that time.
  void deliver(replica_id to, std::string bytes, instant when);
  /// Schedules a callback. Callbacks for the same instant run in FIFO order.
  void at(instant when, std::function<void()> what);

  /// Returns `never` if no event is pending.
  instant next_moment() const;
  /// Advances to `next_event_time` and processes the events that are due.
  void step();
  /// Processes all events up to and including `deadline`.
  void run_until(instant t);
  /// Steps until `condition` holds. Returns false if it does not by `deadline`.
  bool run_until(const std::function<bool()>& condition, instant limit);

  // ---- inspection, between steps

  /// Precondition for this and the next four functions: running(id).
  const raft::core& core(replica_id id) const { return life_of(id).core(); }
  /// The state machine, including the cached replies for deduplication.
  actors::exactly_once& state(replica_id id) const { return life_of(id).router().state(); }
  /// Reads a key from the replica's local state; "" if it is missing.
  std::string value(replica_id id, std::string_view key) const;
  const actors::router& router(replica_id id) const { return life_of(id).router(); }
  actors::mailbox_depths depths(replica_id id) const { return life_of(id).depths(); }
  /// The running leader with the highest term. It may be paused, and therefore stale.
  std::optional<replica_id> leader() const;
  /// The configuration in a replica's log. Precondition: the replica has been started at least once.
  const raft::configuration& members(replica_id id) const { return observer_.members_of(id); }
  /// The committed entries from index 1. Entries seen only as part of a snapshot are null.
  const std::vector<raft::entry_ptr>& committed() const { return observer_.committed(); }
  /// Total number of Raft steps on all replicas.
  std::uint64_t steps() const { return steps_; }

  // ---- verification

  /// Compares the replicas' logs, and their state machines at equal applied indexes. Adds to `violations`.
  void compare();
  /// The first 100 violations, as "invariant: details".
  const std::vector<std::string>& violations() const { return violations_; }

 protected:
  void violate(std::string what);
  trace::recorder* recorder() { return setup_.recorder; }

 private:
  class replica_edge;
  class replica_storage;
  struct life;
  struct member {
    replica_id id;
    actors::memory_storage storage; ///< with a disk: the model of what the disk must contain
    std::optional<virtual_disk> disk;
    /// Fault injection when there is no disk.
    enum class write_fault { none, next_fails, has_failed } fault = write_fault::none;
    std::uint64_t disks = 0;                   ///< disks created so far
    std::function<void()> mend_bit;            ///< set while a bit is flipped
    std::vector<raft::storage_write> unsynced; ///< writes since the last sync
    virtual_clock clock;
    bool clock_jumped = false;                   ///< after a jump, armed timers may fire too late
    std::unique_ptr<virtual_cluster::life> life; ///< null while the replica is down
    std::uint64_t lives = 0;                     ///< number of starts
    bool paused = false;
    duration storage_takes{0};
    bool storing = false;
    bool drafting = false;
    struct countdown {
      std::size_t steps;
      std::function<void()> what;
    };
    std::vector<countdown> countdowns;
    /// Messages that arrived while paused.
    std::deque<std::pair<std::string, trace::context>> buffer;
    std::size_t buffered_bytes = 0;
  };
  struct all_judges {
    election_judge elections;
    lease_judge leases;
    commit_judge commits;
    storage_judge storages;
    request_judge requests;
  };
  struct plan {
    instant when;
    std::uint64_t number = 0; ///< breaks ties in FIFO order
    std::function<void()> what;
    trace::context why; ///< trace context at scheduling time
    bool operator<(const plan& other) const {
      return std::tie(other.when, other.number) < std::tie(when, number);
    }
  };

  void give_disk(member& m);
  disk::owner owner_of(const member& m) const { return {m.id, ids_}; }
  raft::stored_state open_disk(member& m, std::optional<disk::disk_log>& log);
  wire::directory directory_of(replica_id self) const;
  actors::replica_setup make_setup(member& m, life& l);
  void hear(replica_id who, actors::log_level level, const std::string& text);
  void note(std::string_view event, replica_id who, std::string_view text = {});
  void note_lost(replica_id to, std::string_view bytes, std::string_view fate);
  void after_step(member& m, const raft::core& c, const raft::effects& e);
  all_judges make_judges();
  replica_view view_of(const member& m, const raft::core& c) const;
  void judge_start(const member& m);
  void judge_step(const member& m, const raft::core& c, const raft::effects& e);
  void judge_message(const member& m, replica_id to, const peer_message& message);
  void judge_rest();
  instant router_reads_until(const member& m) const;
  void settle();
  void stop_all();
  void wake(member& m);
  void count_step(member& m);
  void hold_storage(member& m);
  void crash_soon(replica_id id);
  void store_later(member& m);
  void store(member& m);
  void write_draft_later(member& m);
  const member& find(replica_id id) const { return members_.at(id.value); }
  member& find(replica_id id) { return members_.at(id.value); }
  const actors::replica& life_of(replica_id id) const;
  /// Returns null if the replica is down or still being constructed.
  const actors::replica* find_replica(const member& m) const;

  virtual_cluster_setup setup_;
  std::vector<replica_id> ids_;
  random_source order_;
  random_source seeds_;
  send_hook on_send_;
  message_hook on_message_;
  log_hook on_log_;
  refusal_hook on_refusal_;

  raft::observer observer_;
  all_judges judges_;
  std::vector<std::string> violations_;
  std::uint64_t steps_ = 0;
  instant moment_;
  std::uint64_t jobs_in_moment_ = 0;
  std::size_t countdowns_ = 0; ///< total over all replicas

  std::vector<plan> plans_; ///< a heap, earliest first
  std::uint64_t next_plan_ = 0;
  std::size_t steps_in_moment_ = 0;
  bool stuck_ = false; ///< virtual time has stopped advancing
  std::unique_ptr<actors::loop_system> system_;
  std::vector<member> members_;
};

} // namespace troupe
