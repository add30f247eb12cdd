#pragma once
// `troupe::node`, as the program of a simulation. Each machine runs a simulated_node, and its clients are in
// the same process.
//
// Unstable: this header, and those that it includes, may change in any release.

#include "actors/node/applier/node_state.hpp"
#include "actors/node/directory/founding.hpp"
#include "actors/node/metrics.hpp"
#include "actors/node/submission.hpp"
#include "testkit/cluster/clients/client_cluster.hpp"

namespace troupe::testkit {

class simulated_application;

class node_cluster final : public client_cluster, simulated_program {
 public:
  /// Founds the cluster. It ignores the option `wire`, and throws `usage_error` if another is invalid.
  explicit node_cluster(cluster_setup options);
  ~node_cluster() override;
  simulation& internals() const override { return sim_; }
  const reply_checker& checker() const override { return checker_; }
  node_cluster& nodes(std::string_view, call_name) override { return *this; }

  /// The user's actors. The first call creates their actor system, unless the option `on_start` has.
  simulated_application& own_actors();
  /// Makes a node's open connections discard what it sends, or what it is sent.
  void silence_connections(replica_id id, bool inbound);
  /// Steps the wall clocks and the boot clocks of all machines forward, and so the time of the log. No
  /// timeout notices that.
  void advance_log_clocks(std::chrono::milliseconds amount) { log_clock_steps_ += amount; }
  /// The `problem` of a request whose node has ended.
  static constexpr std::string_view node_has_crashed = "the node has crashed";
  /// How often a node has queued a request on a connection that still held a copy of it.
  std::size_t requests_queued_twice() const { return requests_queued_twice_; }
  /// Returns the committed entries, with a no-op in place of each write that has not been executed.
  std::vector<raft::entry_ptr> executed_log() const { return replay_sessions().run.log; }

  /// Chooses the program for a machine's next starts, and for new machines. The programs are numbered from 0:
  /// the option `previous` if it is set, the option `make_state`, and those of `restart`.
  void install(replica_id id, std::size_t program);
  const replay::program& program_of(replica_id id) const { return programs_[machines_.at(id.value).program]; }
  std::size_t installed(replica_id id) const { return machines_.at(id.value).program; }
  /// From now on a node may stop because its replies differ, and a crash spares its notes of them.
  void expect_mistaken_program() { expects_mistake_ = true; }
  /// The version according to the committed log.
  std::uint32_t cluster_version() const;
  /// Sets a callback for each node that stops because its program is too old. It may use the cluster.
  void on_refusal(std::function<void(replica_id)> callback) {
    sim_.loop().set_hook(on_refusal_, std::move(callback));
  }

  /// What has become of an administrative command.
  struct admin_call {
    std::optional<troupe::reply> reply{}; ///< empty while it is pending
    state_comparison comparison{};
    std::string backup{}; ///< the contents of its file
  };
  /// Like `remove_member`, but does not run the cluster.
  std::shared_ptr<const admin_call> begin_removal(replica_id at, replica_id member, call_name call = {});
  /// Likewise for `transfer_leadership`, and for a backup that stays in memory.
  std::shared_ptr<const admin_call> begin_transfer(replica_id at, std::string_view to, call_name call = {});
  std::shared_ptr<const admin_call> begin_backup(replica_id at, call_name call = {});
  /// Likewise for `read_stale`. The callback is optional.
  std::shared_ptr<const admin_call> begin_stale_read(replica_id at, const command& cmd,
                                                     reply_callback on_reply = nullptr, call_name call = {});
  /// Runs until one of those has a result.
  admin_call await(const std::shared_ptr<const admin_call>& result, call_name call = {});
  /// From its next start, a founder lists only the founders.
  void list_only_founders(replica_id id) { machines_.at(id.value).lists_only_founders = true; }
  /// The members according to the committed log.
  const actors::node_members& committed_members() const;
  /// Whether the machine has the directory of one of those.
  bool is_member(replica_id id) const { return committed_members().find(sim_.member_of(id)) != nullptr; }
  bool has_left(replica_id id) const override { return committed_members().has_left(sim_.member_of(id)); }

  // ---- test_cluster.hpp describes the following

  actors::wrapped_state& state(replica_id id, call_name call = "state") const override;
  void restart(replica_id id, state_machine_factory make_state, std::uint32_t version);
  void reset_connections(replica_id id);
  void set_call_times(replica_id id, call_times times);
  node_status status(replica_id id) const;
  node_metrics metrics(replica_id id) const;
  replica_id add_node(replica_id namesake = no_replica);
  state_comparison compare_states(replica_id at);
  loaded_state load_directory(replica_id id);
  reply with_state(replica_id at, state_function function, freshness wanted);
  void with_state(replica_id at, state_function function, freshness wanted, reply_callback on_reply);
  reply backup(replica_id at, const std::string& file);
  void backup(replica_id at, const std::string& file, const std::function<void(reply)>& on_reply);
  reply snapshot(replica_id at);
  loaded_state load_backup(const std::string& file) const;
  void on_status(std::function<void(replica_id, const node_status&)> callback);

 private:
  class simulated_node;
  friend simulated_application;

  /// What outlasts a node's process, apart from the disk.
  struct installation {
    std::string name;
    std::size_t program = 0;
    std::string cluster_name{}; ///< of its directory; empty until that has an id
    std::string stop_reason{};  ///< why its last process has stopped itself
    bool lists_only_founders = false;
    call_times times{};
  };

  struct backup_call {
    instant called_at;
    std::size_t program;
    std::shared_ptr<const admin_call> result;
  };
  /// What a replay of the sessions shows. The run has only its log and its versions.
  struct executed_writes {
    replay::recorded_run run;
    replay::compared_programs programs;
  };

  static constexpr std::string_view application = "test";

  // ---- processes
  void found(const cluster_setup& options);
  std::unique_ptr<simulated_process> make_process(machine& host) override;
  void wipe_disk(machine& host) override;
  void await_followers(replica_id elected, instant deadline) override;
  bool is_applying(replica_id id) const override { return sim_.at(id).is_router_busy(); }
  /// Null if the node is down.
  simulated_node* node_at(replica_id id) const;
  void empty_directory(machine& host);
  void restore_first_node(loaded_state state);
  std::size_t add_program(state_machine_factory make_state, std::uint32_t version, call_name call);
  bool on_older_program(replica_id id);

  // ---- members
  bool on_fatal(machine& host, const std::string& reason) override;
  bool on_refused_start(machine& host, const std::string& reason) override { return on_fatal(host, reason); }
  actors::node_identity identity_of(replica_id id) const;
  std::vector<cluster::initial_member> founders() const;
  replica_id machine_at(const std::string& address) const;
  void on_has_id(machine& host, const disk::log_identity& identity);

  // ---- requests
  request_log& log() const override { return requests_; }
  void check_request_size(const client_request& request, call_name call) const override;
  request_number send_request(command cmd, replica_id client, replica_id to, retry_policy retry,
                              call_name call) override;
  std::optional<std::string> execute_until(command cmd, instant deadline, call_name call) override;
  replica_id choose_node(replica_id client);
  void trace_submission(request_number number, const std::string& mid);
  void complete(request_number number, reply result);
  void report_if_read_has_thrown(const command& cmd, std::string_view problem);
  void abandon(request_number number);
  std::shared_ptr<const admin_call>
  submit_admin(replica_id at, actors::submission request, call_name call, reply_callback on_reply = nullptr,
               std::shared_ptr<admin_call> result = std::make_shared<admin_call>());

  // ---- checks
  std::vector<std::string> find_violations(request_id& current) override;
  executed_writes replay_sessions() const;
  std::map<std::size_t, replay::recorded_run> runs_of_programs(const executed_writes& executed) const;
  void leave_out_other_programs(replay::recorded_run& run, std::size_t program) const;
  std::optional<std::string> check_order_of_writes(const std::vector<raft::entry_ptr>& log,
                                                   request_id& current) const;
  std::optional<std::string> check_backups(const replay::recorded_run& run, std::size_t program,
                                           const std::vector<raft::entry_ptr>& whole_log) const;
  bool is_read_for_its_node(request_number number) const;

  mutable simulation sim_;
  mutable request_log requests_;
  reply_checker checker_;
  actors::snapshot_options snapshots_;
  std::function<void(replica_id, const node_status&)> on_status_;
  std::function<void(replica_id)> on_refusal_;
  std::vector<backup_call> backups_;
  bool is_restored_;
  bool expects_mistake_ = false;
  std::uint32_t first_version_ = 1;                            ///< of the cluster
  std::vector<replay::program> programs_;                      ///< their instances have empty `local` members
  std::vector<state_machine_factory> live_factories_;          ///< by program, for the nodes themselves
  std::vector<std::unique_ptr<state_machine>> initial_states_; ///< by program; they tell reads from writes
  std::size_t latest_program_ = 0;                             ///< that has been installed
  std::vector<std::size_t> request_programs_; ///< by request: the program of its node at the submission
  std::vector<installation> machines_;
  duration founding_delay_{0};
  std::chrono::milliseconds log_clock_steps_{0}; ///< their sum
  /// The directory that has got each id of a cluster: the machine, and the number of its disk.
  std::map<std::pair<std::string, replica_id>, std::pair<replica_id, std::uint64_t>> id_owners_;
  /// Has applied the committed entries before `next_member_entry_`, without the application's state machine.
  mutable std::optional<actors::node_state> member_replay_;
  mutable std::size_t next_member_entry_ = 0;
  std::map<replica_id, replica_id> client_nodes_;   ///< by client: where it has submitted last
  std::map<request_number, replica_id> submitters_; ///< of the completed requests: their nodes' ids in Raft
  duration request_timeout_, max_call_time_;
  random_source client_rng_, session_rng_;
  std::size_t requests_queued_twice_ = 0;
  duration max_actor_delay_;
  std::unique_ptr<simulated_application> application_;
};

/// Returns the simulator behind a cluster of nodes. Throws `usage_error` for course replicas.
inline node_cluster& nodes_of(test_cluster& cluster) { return clients_of(cluster).nodes(); }

} // namespace troupe::testkit
