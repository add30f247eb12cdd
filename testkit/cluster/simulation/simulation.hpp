#pragma once
// A deterministic discrete-event simulation of a cluster. The production actors run in one event loop, and
// all randomness comes from one seed. Invariants are checked after every Raft step and on every message.
// Violations are recorded and never abort the process.
//
// Unstable: this header, and those that it includes, may change in any release.

#include "testkit/cluster/api/test_registration.hpp"
#include "testkit/cluster/checkers/raft_checks.hpp"
#include "testkit/cluster/simulation/cluster_trace.hpp"
#include "testkit/cluster/simulation/event_loop.hpp"
#include "testkit/cluster/simulation/machine.hpp"
#include "testkit/cluster/simulation/virtual_network.hpp"

namespace troupe::testkit {

struct simulation_options {
  std::size_t replicas = 3; ///< 1 to 21; ids start at 0000
  /// Initial storage contents, by replica. The remaining replicas start empty.
  std::vector<raft::stored_state> stored{};
  /// The entries committed before the start, from index 1.
  std::vector<raft::entry_ptr> committed{};
  /// The initial configuration. By default all replicas are voters.
  std::optional<raft::configuration> members{};
  std::uint64_t seed = 1;
  raft::options raft{}; ///< raft.seed is ignored: each incarnation derives its own from `seed`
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
  /// The alternative to `recorder`: the simulation records a trace in this file.
  std::string trace_file{};
  /// Sync as a server does, while the log store actor keeps running; see virtual_log.
  bool syncs_in_background = false;
  /// Must be off if the nodes start from directories whose history the checkers have not seen.
  bool checks_raft = true;
  network_options network{};
};

/// Has the machines and the network of a cluster, and runs a program on them. Functions take the id of a
/// machine, which need not be its id in Raft. "Throws" means `usage_error`, and `cluster_controls` describes
/// the calls that it has too.
class simulation {
 public:
  using message_hook = std::function<void(replica_id from, replica_id to, const peer_message&)>;
  using log_hook = std::function<void(replica_id, actors::log_level, const std::string&)>;
  using step_hook = std::function<void(replica_id, const raft::effects&)>;
  using status_hook =
      std::function<void(replica_id from, replica_id to, std::string_view bytes, delivery_status)>;

  /// Starts no machines. Throws for invalid options.
  simulation(simulation_options options, simulated_program& program);
  simulation(const simulation&) = delete;
  simulation& operator=(const simulation&) = delete;
  /// Ends the trace, removes the hooks and crashes all machines. Call it while the program is still intact.
  void tear_down();

  // ---- the parts

  /// `members` is set.
  const simulation_options& options() const { return options_; }
  simulated_program& program() const { return program_; }
  event_loop& loop() { return loop_; }
  virtual_network& network() { return network_; }
  network_links& links() { return network_.links; }
  raft_checks& checks() { return checks_; }
  cluster_trace& trace() { return trace_; }
  test_registration& registration() { return registration_; }
  /// Returns a machine. Throws, in the name of its caller, if there is none.
  machine& at(replica_id id, call_name call = {}) const {
    if (id.value >= machines_.size())
      check_replica(id, machines_.size(), call);
    return *machines_[id.value];
  }
  /// The same, if the caller may also start, stop or suspend actors.
  machine& controlled(replica_id id, call_name call = {});
  /// Adds a machine that is down, and has an empty disk. Throws if there are 21.
  machine& add_machine(call_name call = {});

  instant now() const { return loop_.now(); }
  void schedule_at(instant when, std::function<void()> callback) {
    loop_.schedule_at(when, std::move(callback));
  }
  /// The Raft options of a new incarnation.
  raft::options next_raft_options();

  // ---- hooks. They run inside an actor, where the functions that control or run the cluster throw. An
  // exception from a hook is rethrown at the end of the current or next step. Null removes a hook.

  /// Sets the hook for every peer message, before it is encoded.
  void on_message(message_hook hook) { loop_.set_hook(on_message_, std::move(hook)); }
  /// Sets the hook for every log line.
  void on_log(log_hook hook) { loop_.set_hook(on_log_, std::move(hook)); }
  /// Sets the hook for every step of a Raft core. It runs before the effects are applied.
  void on_step(step_hook hook) { loop_.set_hook(on_step_, std::move(hook)); }
  /// Sets the hook for the delivery status of every message, including client traffic.
  void on_delivery_status(status_hook hook) { loop_.set_hook(on_status_, std::move(hook)); }
  /// Calls that hook. A program does so for each message that it sends.
  void report_delivery(replica_id from, replica_id to, std::string_view bytes, delivery_status status) {
    loop_.call_hook(on_status_, from, to, bytes, status);
  }

  // ---- leadership and membership

  /// Requests a leadership transfer, and does not report whether it begins.
  void try_transfer_leadership(replica_id from, replica_id to);
  /// Requests a configuration, and does not report whether it is proposed. Throws for an unknown member.
  void try_reconfigure(replica_id target, raft::configuration new_members);
  /// Proposes a configuration. Also throws if the target is not running, is suspended, or refuses.
  void reconfigure(replica_id target, raft::configuration new_members);
  /// Makes a request to a node's Raft core, and throws with its reason if the core rejects that.
  void require_acceptance(replica_id id, const std::function<void()>& request, call_name call = {});
  /// Checks that each member is the id of a node in Raft.
  void check_members(const raft::configuration& config, call_name call = {}) const;
  /// Whether every other machine remembers that this one has stored more than the copy has. If so, that
  /// memory is made durable.
  bool secure_witnesses(replica_id id, cluster::stored_position copy);

  // ---- inspection, between steps

  const std::vector<replica_id>& ids() const { return ids_; }
  /// Returns the node's id in Raft; `no_replica` until it has joined its cluster.
  replica_id member_of(replica_id id) const { return at(id).member; }
  /// The inverse of `member_of`; `no_replica` for an id that is not in use.
  replica_id node_of(replica_id member) const;
  /// Whether the node has a process whose output has an effect.
  bool is_alive(replica_id id) const { return at(id).is_alive(); }
  std::optional<replica_id> leader() const;
  /// The leader, if it has committed an entry of its term and a majority follows it.
  std::optional<replica_id> established_leader() const;
  /// Whether these nodes are running, and have committed their whole logs up to the same index.
  bool have_converged(const std::vector<replica_id>& nodes) const;
  /// Whether a majority of voters remains without the `faulty` nodes, in the configuration of every node, and
  /// the program serves its clients.
  bool has_quorum_without(const std::set<replica_id>& faulty) const;
  /// The number of successful elections.
  std::size_t election_count() const { return checks_.invariants.leaders().size(); }
  /// The committed entries from index 1. Entries seen only as part of a snapshot are null.
  const std::vector<raft::entry_ptr>& committed() const { return checks_.invariants.committed(); }
  std::uint64_t steps() const { return steps_; }

  // ---- verification and tracing

  /// Records a violation that the caller has found.
  void add_violation(std::string violation);
  /// Returns a function that does so.
  violation_handler reporter() { return std::bind_front(&simulation::add_violation, this); }
  const std::vector<std::string>& violations() const { return violations_; }
  /// Compares the nodes' logs, and perhaps their states at equal applied indexes. Adds to `violations`.
  void compare_replicas(bool with_states = true);
  std::string describe_run() const;
  /// The id of a machine or a client in a trace.
  std::string traced_name(replica_id id) const {
    return is_client(id) ? to_string(id) : at(id).traced_name();
  }
  /// Records what has happened to a frame, if there is a trace.
  void trace_frame(replica_id from, replica_id to, std::string_view type, std::size_t bytes,
                   std::string_view status, instant arrival);

 private:
  friend class machine;

  machine& create_machine(replica_id member);
  const machine* machine_of(replica_id member) const;
  const raft::core* core_of(replica_id id) const;
  event_loop::callbacks loop_callbacks();
  raft_checks::lookups check_lookups() const;

  simulation_options options_;
  simulated_program& program_;
  cluster_trace trace_;
  test_registration registration_{trace_};
  random_source seed_rng_;
  message_hook on_message_;
  log_hook on_log_;
  step_hook on_step_;
  status_hook on_status_;
  raft_checks checks_;
  std::vector<std::string> violations_;
  std::uint64_t steps_ = 0;
  virtual_network network_;
  event_loop loop_;
  std::vector<replica_id> ids_;
  std::vector<std::unique_ptr<machine>> machines_;
};

} // namespace troupe::testkit
