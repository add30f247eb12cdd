#pragma once
// A replica_cluster with a network and clients: the implementation of test_cluster. It runs either course
// replicas or nodes; networked_cluster_nodes.cpp has what is special about the latter.
//
// Unstable: this header, and those that it includes, may change in any release.

#include "actors/json/simulator_codec.hpp"
#include "actors/node/applier/node_state.hpp"
#include "actors/node/directory/founding.hpp"
#include "actors/node/submission.hpp"
#include "testkit/check/history/history.hpp"
#include "testkit/cluster/replica_cluster.hpp"
#include "testkit/cluster/virtual_network.hpp"

#include <map>
#include <optional>
#include <string>
#include <vector>

namespace troupe::testkit {

/// The options of a `test_cluster`, and those that only Troupe's own tools need.
struct cluster_setup : cluster_options {
  /// These three are described in virtual_cluster_options.
  trace::recorder* recorder = nullptr;
  std::vector<raft::stored_state> stored{};
  std::vector<raft::entry_ptr> committed{};
  json::limits transport{}; ///< for `wire_format::course_json`
  /// Sends commands that the wire format cannot carry, instead of throwing. The replicas refuse them.
  bool sends_any_command = false;
  /// What a crash report says about the run, instead of `describe_run`.
  std::string description{};
};

struct connection_medium;

class networked_cluster : public replica_cluster {
 public:
  /// Starts all replicas. Throws `usage_error` for invalid options.
  explicit networked_cluster(cluster_setup options);
  ~networked_cluster() override;

  /// Sets the hook for the delivery status of every message, including client traffic.
  void on_delivery_status(virtual_network::status_hook hook) {
    set_hook(on_delivery_status_, std::move(hook));
  }
  /// Tracks a request that is already in an initial log, without sending it. Throws like `submit`.
  request_number register_request(command cmd, replica_id client, retry_policy retry = {},
                                  call_name call = "register_request");
  /// Schedules the delivery of a message that is held, or was.
  void deliver(const network_links::held_message& message, instant when);
  /// Removes a held message, and records its loss. Throws if it is not held.
  void drop(std::uint64_t number);
  /// Makes a node's open connections discard what it sends, or what it is sent. Throws for course replicas.
  void silence_connections(replica_id id, bool inbound);
  /// The `problem` of a request whose node has ended.
  static constexpr std::string_view node_has_crashed = "the node has crashed";
  /// How often a node has queued a request on a connection that still held a copy of it.
  std::size_t requests_queued_twice() const;
  bool runs_nodes() const { return runs_nodes_; }
  /// Returns the committed entries, with a no-op in place of each write that the nodes have not executed.
  std::vector<raft::entry_ptr> executed_log() const;
  /// Returns the message id (MID) that a course replica's request with this number has.
  static std::string mid_of(request_number request_no);
  /// Returns the request with this MID, or null.
  const tracked_request* find_request(const std::string& mid) const;
  /// Whether the state machine takes the command for a read.
  bool is_read(const command& cmd) const;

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
  /// Runs until one of those has a result.
  admin_call await(const std::shared_ptr<const admin_call>& result, call_name call = {});
  /// From its next start, a founder lists only the founders.
  void list_only_founders(replica_id id) { machines_.at(id.value).lists_only_founders = true; }
  /// The members according to the committed log.
  const actors::node_members& committed_members() const;
  /// Whether the machine has the directory of one of those.
  bool is_member(replica_id id) const { return committed_members().find(member_of(id)) != nullptr; }
  /// Whether it has the directory of a former member that the cluster no longer needs.
  bool has_left(replica_id id) const { return committed_members().has_left(member_of(id)); }

  // ---- test_cluster.hpp describes the following

  virtual_network& network() { return network_; }
  void isolate(const std::vector<replica_id>& inside) { network_.isolate(inside, ids()); }
  void heal() { network_.heal(); }
  void deliver(replica_id to, std::string bytes, instant when);
  replica_id elect(duration timeout = default_timeout);
  void reset_connections(replica_id id);
  void set_call_times(replica_id id, call_times times);
  void wipe(replica_id id) override;
  void reconfigure(replica_id target, raft::configuration new_members);
  node_status status(replica_id id) const;
  replica_id add_node(replica_id namesake = no_replica);
  reply remove_member(replica_id at, replica_id member);
  state_comparison compare_states(replica_id at);
  loaded_state load_directory(replica_id id);
  reply with_state(replica_id at, state_function function, freshness wanted);
  reply backup(replica_id at, const std::string& file);
  loaded_state load_backup(const std::string& file) const;
  void on_status(std::function<void(replica_id, const node_status&)> callback);
  bool has_converged() const;

  request_number submit(command cmd, replica_id client = first_client, replica_id to = no_replica,
                        retry_policy retry = {}, call_name call = "submit");
  void resend(request_number request_no, replica_id to);
  const tracked_request& request(request_number request_no, call_name call = "request") const;
  const std::deque<tracked_request>& requests() const { return requests_; }
  std::optional<std::string> execute(command cmd, duration timeout = default_timeout,
                                     call_name call = "execute");
  std::optional<std::string> get(const std::string& key);
  bool put(const std::string& key, const std::string& value);

  history::operations history() const;
  std::vector<std::string> verify();

 private:
  static constexpr duration default_timeout = std::chrono::seconds(30);
  using replica_cluster::on_send;
  class simulated_node;
  struct checked {};

  networked_cluster(cluster_setup options, checked);

  // ---- nodes
  static raft::options raft_options_of_nodes(const raft::options& given);
  static cluster_setup for_nodes(cluster_setup options);
  static void prepare_restore(cluster_setup& options);
  void require_course_json(std::string_view what, call_name call = {}) const;
  std::unique_ptr<node_process> make_process(virtual_node& node) override;
  /// Null if the node is down.
  simulated_node* node_at(replica_id id) const;
  void prepare_nodes();
  void empty_directory(virtual_node& node);
  void require_nodes(std::string_view what, call_name call = {}) const;
  bool on_fatal(virtual_node& node, const std::string& reason) override;
  bool on_refused_start(virtual_node& node, const std::string& reason) override {
    return on_fatal(node, reason);
  }
  actors::node_identity identity_of(replica_id id) const;
  std::vector<cluster::initial_member> founders() const;
  replica_id machine_at(const std::string& address) const;
  void on_has_id(virtual_node& node, const disk::log_identity& identity);
  std::shared_ptr<const admin_call>
  submit_admin(replica_id at, actors::submission request, call_name call,
               std::shared_ptr<admin_call> result = std::make_shared<admin_call>());
  void restore_first_node(loaded_state state);
  std::optional<std::string> check_backups(const std::vector<raft::entry_ptr>& log) const;
  loaded_state parse_backup(const std::string& contents) const;
  void found_cluster();
  replica_id choose_node(replica_id client);
  request_number submit_to_node(command cmd, replica_id client, replica_id to, retry_policy retry,
                                call_name call);
  std::optional<std::string> execute_at_node(const command& cmd, instant deadline, call_name call);
  void trace_submission(request_number number, const std::string& mid);
  bool throws_on_purpose() const;
  bool has_custom_state() const;
  void complete(request_number number, reply result);
  void abandon(request_number number);
  std::optional<std::string> check_order_of_writes(const std::vector<raft::entry_ptr>& log,
                                                   request_id& current) const;

  void validate(const client_request& request, call_name call) const;
  void schedule_delivery(replica_id to, std::string bytes, instant when);
  trace::context cause_of_held(std::uint64_t number) const;
  void route(replica_id from, std::string_view bytes);
  void transmit(replica_id from, replica_id to, std::string_view bytes);
  void record_delivery_status(replica_id from, replica_id to, std::string_view bytes, delivery_status status);
  void try_send(request_number request_no, replica_id to);
  void schedule_retry(request_number request_no, duration delay);
  void on_reply(const json::envelope& reply);
  /// @param current  set to the request that a state machine is executing, so that an exception has a cause
  std::vector<std::string> find_violations(request_id& current);
  std::vector<std::string> find_violations_or_exception();
  std::optional<std::string> find_broken_invariant(const std::vector<raft::entry_ptr>& log,
                                                   request_id& current) const;
  std::optional<std::string> find_late_retry(request_id& current) const;
  std::string trace_with_cause(std::string violation, const request_id& request);
  std::optional<std::string> compare_with_replay(state_machine& replayed);
  replica_id random_replica();
  instant next_timestamp();

  /// What a node's machine has besides a `virtual_node`.
  struct machine {
    std::string name;
    std::string cluster_name{}; ///< of its directory; empty until that has an id
    std::string stop_reason{};  ///< why its last process has stopped itself
    bool lists_only_founders = false;
    call_times times{};
  };

  static constexpr std::string_view application = "test";

  bool runs_nodes_;
  std::function<void(replica_id, const node_status&)> on_status_;
  std::vector<std::pair<instant, std::shared_ptr<const admin_call>>> backups_; ///< with the time of each call
  std::vector<machine> machines_;
  duration founding_delay_{0};
  /// The directory that has got each id of a cluster: the machine, and the number of its disk.
  std::map<std::pair<std::string, replica_id>, std::pair<replica_id, std::uint64_t>> id_owners_;
  /// Has applied the committed entries before `next_member_entry_`, without the application's state machine.
  mutable std::optional<actors::node_state> member_replay_;
  mutable std::size_t next_member_entry_ = 0;
  std::map<request_number, replica_id> submitters_; ///< of the completed requests: their nodes' ids in Raft
  duration request_timeout_, max_call_time_;        ///< of nodes
  random_source rng_, session_rng_;
  raft::options raft_options_;
  bool checks_datagrams_;
  std::unique_ptr<state_machine> initial_state_; ///< stays in the initial state
  virtual_network network_;
  std::shared_ptr<connection_medium> medium_; ///< of nodes
  virtual_network::status_hook on_delivery_status_;
  std::deque<tracked_request> requests_;
  std::map<std::string, request_number> by_mid_;
  std::map<replica_id, replica_id> leader_hints_; ///< by client: where it sends its next request
  instant last_timestamp_{};
  state_invariant invariant_;
  /// With a trace: the record of each request's reply, or else of its first sending. By MID.
  std::map<std::string, trace::context> request_records_;
  // With a trace, these link the delivery of a held message to its sending.
  std::map<std::uint64_t, trace::context> held_causes_;                       ///< by number
  std::map<std::pair<replica_id, std::string>, std::uint64_t> taken_numbers_; ///< by receiver and bytes
};

} // namespace troupe::testkit
