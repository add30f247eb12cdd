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
#include "actors/runtime/loop_scheduler.hpp"
#include "actors/trace/context.hpp"
#include "actors/trace/recorder.hpp"
#include "protocol/raft/invariants.hpp"
#include "store/random_source.hpp"
#include "testkit/cluster/checkers/commit_checker.hpp"
#include "testkit/cluster/checkers/election_checker.hpp"
#include "testkit/cluster/checkers/lease_checker.hpp"
#include "testkit/cluster/checkers/request_checker.hpp"
#include "testkit/cluster/checkers/storage_checker.hpp"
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

namespace troupe::testkit {

struct virtual_cluster_options {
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
  json::limits transport{};
  bool needs_hello = false; ///< whether replicas send `hello` at startup
  /// Clock rates in ppm of true time, by replica. The default is 1'000'000.
  std::vector<std::int64_t> clock_rates{};
  /// Initial clock offsets from true time, by replica. Must not be negative.
  std::vector<duration> clock_offsets{};
  /// Initial storage latency of every replica; see set_storage_latency.
  duration storage_latency{0};
  /// Use the real on-disk log on a virtual_disk, which can lose unsynced data in a crash.
  bool durable = false;
  /// Optional. Tracing does not affect the run.
  trace::recorder* recorder = nullptr;
  /// Creates the replicated state machine.
  actors::state_machine_factory make_state = actors::make_keyspace;
};

class virtual_cluster {
 public:
  using send_hook = std::function<void(replica_id from, std::string_view bytes)>;
  using message_hook = std::function<void(replica_id from, replica_id to, const peer_message&)>;
  using log_hook = std::function<void(replica_id, actors::log_level, const std::string&)>;
  using rejection_hook = std::function<void(replica_id, const std::string& reason)>;

  /// Starts no replicas. Virtual time begins at 1 s. Throws std::invalid_argument for invalid options.
  explicit virtual_cluster(virtual_cluster_options options);
  ~virtual_cluster();
  virtual_cluster(const virtual_cluster&) = delete;
  virtual_cluster& operator=(const virtual_cluster&) = delete;

  /// Called synchronously with every encoded message that a replica sends.
  void on_send(send_hook hook) { on_send_ = std::move(hook); }
  /// Called with every peer message before it is encoded.
  void on_message(message_hook hook) { on_message_ = std::move(hook); }
  /// Called with every log line.
  void on_log(log_hook hook) { on_log_ = std::move(hook); }
  /// Called when a replica's Raft core rejects an input.
  void on_rejection(rejection_hook hook) { on_rejection_ = std::move(hook); }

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
  void clear_disk_faults(replica_id id);
  /// Corrupts one durable bit in any file. The last batch is excluded, because corruption there looks like a
  /// torn write. If the next start detects the corruption, the bit is restored and the start is retried.
  /// Precondition: the replica is down.
  /// @param selector  any value; selects the file, byte and bit
  void flip_bit(replica_id id, std::uint64_t selector);
  /// Erases the storage, as if the disk were replaced. Precondition: the replica is down.
  void wipe(replica_id id);
  /// Suspends a replica until `resume`, like SIGSTOP. Incoming messages queue in a simulated socket buffer,
  /// and are dropped when that is full.
  void pause(replica_id id);
  void resume(replica_id id);
  /// Requests a leadership transfer. Has no effect unless `from` is the leader.
  void transfer_leadership(replica_id from, replica_id to);
  /// Proposes a membership change. The replica rejects it unless it is the leader and the change is allowed.
  void reconfigure(replica_id target, raft::configuration new_members);
  /// Calls `callback` after the replica's actors have processed `steps` more messages (at least 1), so that a
  /// fault can occur while messages between them are still queued. Cancelled if the replica crashes first.
  void after_steps(replica_id id, std::size_t steps, std::function<void()> callback);

  /// Delays the replica's writes; a crash during the delay loses them. 0: writes complete immediately.
  void set_storage_latency(replica_id id, duration latency);

  /// Sets the clock rate in ppm of true time. Timers that are already armed keep their deadlines.
  void set_clock_rate(replica_id id, std::int64_t rate);
  /// Steps the replica's clock forward and fires the Raft timeouts that expire as a result.
  void advance_clock(replica_id id, duration amount);
  const virtual_clock& clock(replica_id id) const { return find(id).clock; }

  bool running(replica_id id) const { return find(id).process != nullptr; }
  bool paused(replica_id id) const { return find(id).paused; }
  /// The number of times the replica has been started.
  std::uint64_t incarnation(replica_id id) const { return find(id).incarnation; }

  // ---- time

  instant now() const;
  /// Schedules a delivery. The message is lost if the replica is down at that time.
  void deliver(replica_id to, std::string bytes, instant when);
  /// Schedules a callback. Callbacks for the same instant run in FIFO order.
  void schedule_at(instant when, std::function<void()> callback);

  /// Returns `never` if no event is pending.
  instant next_event_time() const;
  /// Advances to `next_event_time` and processes the events that are due.
  void step();
  /// Processes all events up to and including `deadline`.
  void run_until(instant deadline);
  /// Steps until `condition` holds. Returns false if it does not by `deadline`.
  bool run_until(const std::function<bool()>& condition, instant deadline);

  // ---- inspection, between steps

  /// Precondition for this and the next four functions: running(id).
  const raft::core& core(replica_id id) const { return running_replica(id).core(); }
  /// The state machine, including the cached replies for deduplication.
  actors::exactly_once& state(replica_id id) const { return running_replica(id).router().state(); }
  /// Reads a key from the replica's local state; "" if it is missing.
  std::string value(replica_id id, std::string_view key) const;
  const actors::router& router(replica_id id) const { return running_replica(id).router(); }
  actors::mailbox_depths mailbox_depths(replica_id id) const { return running_replica(id).depths(); }
  /// The running leader with the highest term. It may be paused, and therefore stale.
  std::optional<replica_id> leader() const;
  /// The configuration in a replica's log. Precondition: the replica has been started at least once.
  const raft::configuration& members(replica_id id) const { return raft_checker_.members_of(id); }
  /// The committed entries from index 1. Entries seen only as part of a snapshot are null.
  const std::vector<raft::entry_ptr>& committed() const { return raft_checker_.committed(); }
  /// Total number of Raft steps on all replicas.
  std::uint64_t steps() const { return steps_; }

  // ---- verification

  /// Compares the replicas' logs, and their state machines at equal applied indexes. Adds to `violations`.
  void compare_replicas();
  /// The first 100 violations, as "invariant: details".
  const std::vector<std::string>& violations() const { return violations_; }

 protected:
  void add_violation(std::string violation);
  trace::recorder* recorder() { return options_.recorder; }

 private:
  class replica_transport;
  class replica_storage;
  struct replica_process;
  struct node_state {
    replica_id id;
    actors::memory_storage storage; ///< with a disk: the model of what the disk must contain
    std::optional<virtual_disk> disk;
    /// Fault injection when there is no disk.
    enum class write_fault { none, next_fails, has_failed } fault = write_fault::none;
    std::uint64_t disk_count = 0;              ///< disks created so far
    std::function<void()> restore_bit;         ///< set while a bit is flipped
    std::vector<raft::storage_write> unsynced; ///< writes since the last sync
    virtual_clock clock;
    bool clock_jumped = false; ///< after a jump, armed timers may fire too late
    std::unique_ptr<virtual_cluster::replica_process> process; ///< null while the replica is down
    std::uint64_t incarnation = 0;                             ///< number of starts
    bool paused = false;
    duration storage_latency{0};
    bool flush_scheduled = false;
    bool snapshot_write_scheduled = false;
    struct countdown {
      std::size_t steps;
      std::function<void()> callback;
    };
    std::vector<countdown> countdowns;
    /// Messages that arrived while paused.
    std::deque<std::pair<std::string, trace::context>> socket_buffer;
    std::size_t buffered_bytes = 0;
  };
  struct checker_set {
    election_checker elections;
    lease_checker leases;
    commit_checker commits;
    storage_checker storage;
    request_checker requests;
  };
  struct scheduled_event {
    instant when;
    std::uint64_t sequence = 0; ///< breaks ties in FIFO order
    std::function<void()> callback;
    trace::context cause; ///< trace context at scheduling time
    bool operator<(const scheduled_event& other) const {
      return std::tie(other.when, other.sequence) < std::tie(when, sequence);
    }
  };

  void create_disk(node_state& node);
  disk::log_identity log_identity_of(const node_state& node) const { return {node.id, ids_}; }
  raft::stored_state open_disk(node_state& node, std::optional<disk::disk_log>& log);
  json::directory directory_of(replica_id self) const;
  actors::replica_setup make_setup(node_state& node, replica_process& proc);
  void emit_log(replica_id id, actors::log_level level, const std::string& text);
  void trace_event(std::string_view event, replica_id id, std::string_view text = {});
  void trace_drop(replica_id to, std::string_view bytes, std::string_view reason);
  void after_step(node_state& node, const raft::core& core, const raft::effects& effects);
  checker_set make_checkers();
  replica_view view_of(const node_state& node, const raft::core& core) const;
  void check_start(const node_state& node);
  void check_step(const node_state& node, const raft::core& core, const raft::effects& effects);
  void check_message(const node_state& node, replica_id to, const peer_message& message);
  void check_idle();
  instant router_lease_expiry(const node_state& node) const;
  void run_until_idle();
  void stop_on_livelock();
  void tick_raft(node_state& node);
  void count_step(node_state& node);
  void suspend_storage(node_state& node);
  void defer_crash(replica_id id);
  void schedule_flush(node_state& node);
  void flush_storage(node_state& node);
  void schedule_snapshot_write(node_state& node);
  const node_state& find(replica_id id) const { return nodes_.at(id.value); }
  node_state& find(replica_id id) { return nodes_.at(id.value); }
  const actors::replica& running_replica(replica_id id) const;
  /// Returns null if the replica is down or still being constructed.
  const actors::replica* find_replica(const node_state& node) const;

  virtual_cluster_options options_;
  std::vector<replica_id> ids_;
  store::random_source scheduler_rng_;
  store::random_source seed_rng_;
  send_hook on_send_;
  message_hook on_message_;
  log_hook on_log_;
  rejection_hook on_rejection_;

  raft::invariant_checker raft_checker_;
  checker_set checkers_;
  std::vector<std::string> violations_;
  std::uint64_t steps_ = 0;
  instant last_job_time_;
  std::uint64_t jobs_this_instant_ = 0;
  std::size_t countdowns_ = 0; ///< total over all replicas

  std::vector<scheduled_event> events_; ///< a heap, earliest first
  std::uint64_t next_event_sequence_ = 0;
  std::size_t steps_this_instant_ = 0;
  bool livelocked_ = false; ///< virtual time has stopped advancing
  std::unique_ptr<actors::loop_system> system_;
  std::vector<node_state> nodes_;
};

} // namespace troupe::testkit
