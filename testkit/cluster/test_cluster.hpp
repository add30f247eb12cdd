#pragma once
// An in-process cluster for tests: replicas, a network with fault injection, and clients. See
// docs/library.md.
//
//   troupe::testkit::test_cluster cluster({.replicas = 5, .seed = 7});
//   cluster.elect();
//   cluster.put("colour", "blue");
//   cluster.crash_leader();
//   assert(cluster.get("colour") == "blue");  // runs until the next leader replies
//   assert(cluster.verify().empty());         // no invariant violation, no wrong reply

#include "troupe/actors/node/metrics.hpp"
#include "troupe/actors/node/types.hpp"
#include "troupe/actors/state/key_value_store.hpp"
#include "troupe/actors/state/options.hpp"
#include "troupe/protocol/raft/options.hpp"
#include "troupe/protocol/small_state_machine.hpp"
#include "troupe/testkit/check/history/history.hpp"
#include "troupe/testkit/cluster/api/actor_functions.hpp"
#include "troupe/testkit/cluster/api/state_invariant.hpp"
#include "troupe/testkit/cluster/cluster_controls.hpp"

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace troupe::actors {
class router;
}

namespace troupe::testkit {

class client_cluster;

/// What the replicas of a cluster are.
enum class wire_format {
  /// Each is a `troupe::node`, with its Raft options and its disk, on connections like TCP's. A request is
  /// submitted at a node, which passes a write on to the leader, and executes a read itself.
  node,
  /// Each is a troupe-replica. Its JSON carries only UTF-8, in datagrams of limited size, and no log time.
  /// Its clients are remote, and follow redirects.
  course_json,
};

/// How much virtual time each call of a node's state machine takes. Meanwhile, the node executes nothing
/// else, but its Raft goes on. Each time is from 0 to one day.
struct call_times {
  duration apply{0};
  duration read{0};
  duration load{0};      ///< of a whole snapshot
  duration save_part{0}; ///< of each part of a snapshot, a backup or a hash
  duration load_part{0}; ///< of each part of a snapshot that is loaded, besides `load`
  bool operator==(const call_times&) const = default;
};

/// The configuration of a `test_cluster`. No timeout or latency may be negative, or longer than a day. Nodes
/// refuse an option that is marked "course" unless it has its default value.
struct cluster_options {
  std::size_t replicas = 3; ///< 1 to 21; ids start at 0000
  std::uint64_t seed = 1;   ///< determines everything that is random
  /// `raft.seed` is ignored. Where a field has its default value, nodes take that of a real node instead.
  /// Course: the leases and `commit_notice_delay`.
  raft::options raft{};
  actors::router_options router{}; ///< course: the limits on cached replies
  link_quality network{};          ///< between replicas
  link_quality client_network{};   ///< course: between replicas and clients
  /// Course: the initial configuration. By default all replicas are voters.
  std::optional<raft::configuration> members{};
  std::vector<std::int64_t> clock_rates{}; ///< of the first replicas; see `set_clock_rate`
  std::vector<duration> clock_offsets{};   ///< of the first replicas; see `advance_clock`
  duration storage_latency{0};             ///< of all replicas; see `set_storage_latency`
  /// Writes the real log format to simulated disks, which lose unsynced data in a crash. Disk faults need it.
  /// Nodes always have such disks.
  bool durable = false;
  /// Creates the state machine of a replica. Every call must return one in the same initial state.
  state_machine_factory make_state = actors::make_key_value_store;
  wire_format wire = wire_format::node;
  /// Records a trace in this file, which is complete once the cluster is destroyed. It does not affect the
  /// run. The default is a new file in the directory `TROUPE_TRACE_DIR`, if that variable is set.
  std::string trace_file{};
  /// Optional; `verify` checks it. It gets only state machines of the class that `make_state` creates.
  state_invariant invariant{};
  step_check check{}; ///< likewise
  /// Only for nodes; see `node_options`.
  duration timeout = std::chrono::seconds(10);
  duration max_call_time = std::chrono::seconds(10);
  /// Only for nodes. `troupe::restore` writes this state to the first, and the others join it while the
  /// cluster runs. It consumes the state. The checks need an entry for each index, so that must be below a
  /// million.
  std::shared_ptr<loaded_state> restored{};
  std::uint32_t version = 1; ///< only for nodes; see `node_options`
  start_function on_start{}; ///< only for nodes: spawns your own actors at each start of a node
};

/// When the client of a course replica repeats a request. Replicas apply it only once, unless so many writes
/// lie in between that their replies exceed `router.reply_overflow_bytes`. `verify` then says so.
struct retry_policy {
  /// After this long without a reply, the client resends it to a random replica. 0: never. Otherwise from 100
  /// us to one day.
  duration retry_after = std::chrono::seconds(2);
  std::size_t max_attempts = 1'000; ///< at least 1; includes redirects
  bool operator==(const retry_policy&) const = default;
};

/// The reply to a request that has been executed.
struct ok_reply {
  replica_id src;                   ///< the replica that sent it, or the node at which it was submitted
  std::optional<std::string> value; ///< the state machine's reply; `course_json` may omit it
  std::uint64_t index = 0;          ///< only from nodes; see `reply`
};

/// A client request and the replies it has received.
struct tracked_request {
  replica_id client;
  std::string mid; ///< the message id, under which a trace shows the request
  troupe::command command;
  retry_policy retry;
  instant sent_at;                   ///< time of the first attempt
  std::optional<instant> replied_at; ///< time of the first `ok` reply
  std::optional<ok_reply> reply{};   ///< the first `ok` reply
  /// Empty while it is pending. Only a node reports another one than `ok`: `unknown` also if the node
  /// crashes.
  std::optional<troupe::outcome> outcome{};
  std::string problem{};               ///< why the outcome is not `ok`
  replica_id last_target = no_replica; ///< for a node: the one at which it was submitted
  std::size_t attempts = 0;
  std::size_t ok_replies = 0;
  std::size_t redirects = 0;
  std::size_t fail_replies = 0;
};
/// Numbers the requests of a cluster, from 0.
using request_number = std::size_t;
/// Gets the result of a call that does not run the cluster. It is called once, while the cluster runs, and
/// may use the cluster like a callback of `schedule_at`. It is not called if the cluster is destroyed first.
using reply_callback = std::move_only_function<void(reply)>;
/// Returns the result of a request, or nullopt while it is pending.
std::optional<reply> reply_of(const tracked_request& request);

/// Runs replicas and their clients on the calling thread. The same seed and calls produce the same run.
/// cluster_controls.hpp has the general rules, and the calls for time, faults and inspection.
class test_cluster : public cluster_controls {
 public:
  using options_type = cluster_options;

  /// Starts all replicas. Nodes have founded their cluster when it returns, but have no leader yet. Throws if
  /// an option is invalid, or the trace file cannot be created.
  explicit test_cluster(cluster_options options = {});
  ~test_cluster() override;

  // ---- clients

  /// Sets a key, and runs until that is acknowledged. Returns false like `execute`, and throws like `submit`.
  bool put(const std::string& key, const std::string& value);
  /// Reads a key, and runs until the reply arrives. Returns "" for a missing key, and nullopt after 30 s.
  /// Throws like `submit`.
  std::optional<std::string> get(const std::string& key);
  /// Submits a command, and runs until its reply arrives. Returns nullopt after the timeout; the command may
  /// then still take effect. With nodes, it returns nullopt as soon as the outcome of a write is `unknown`,
  /// because another attempt could execute it twice. Throws like `submit`, and if `timeout` is negative.
  std::optional<std::string> execute(command cmd, duration timeout = std::chrono::seconds(30));
  /// Sends a request without waiting. With nodes, `to` defaults to one that runs and can reach the leader,
  /// and stays the same for a client while that holds. Otherwise it defaults to the client's last known
  /// leader. Throws if `client` is not from C000 to FFFE, if `retry` is invalid, and if the command is empty,
  /// larger than `raft.max_uncommitted_bytes`, or does not fit the wire format. With nodes, it also throws if
  /// `to` is down, or `retry` is not the default.
  request_number submit(command cmd, replica_id client = first_client, replica_id to = no_replica,
                        retry_policy retry = {});
  /// The same with a callback for its outcome.
  request_number submit(command cmd, reply_callback on_reply, replica_id client = first_client,
                        replica_id to = no_replica);
  /// Sends a request again, even if it has completed. Throws if there is no such request, and for nodes.
  void resend(request_number number, replica_id to);
  /// Returns a request. The reference stays valid, and shows later replies. Throws if there is none.
  const tracked_request& request(request_number number) const;
  /// Returns all requests, by number.
  const std::deque<tracked_request>& requests() const;

  // ---- faults that only nodes or only course replicas have

  /// Stops a node cleanly, unless it is down, and starts it with another program. Its later starts use that
  /// program too, and so does `add_node`. If the program is older than the cluster, the node stops, and
  /// `status` says so. Throws if `make_state` returns null, if `version` is 0, and for course replicas.
  void restart(replica_id id, state_machine_factory make_state, std::uint32_t version);
  /// Breaks all connections of a node, unless it is down, and loses what is in flight. It then connects
  /// again. Throws for course replicas.
  void reset_connections(replica_id id);
  /// Schedules the delivery of a held message to a replica or a client. A replica that is down loses it.
  /// Throws for nodes.
  void deliver(replica_id to, std::string bytes, instant when);
  /// Makes the calls of a node's state machine take time, also after a restart. Throws for course replicas.
  void set_call_times(replica_id id, call_times times);
  /// Proposes a configuration; `with_role` builds one. Throws if `leader` is down or paused, or refuses: it
  /// must be the leader, the previous change must be committed, and at most one voter may differ. Throws for
  /// nodes, which have the next four calls instead.
  void reconfigure(replica_id leader, raft::configuration new_members);

  // ---- the members of nodes. These throw for course replicas. A node's name is its id, as text. It gets
  // another id in Raft when it joins, and `members` and traces show that one.

  /// Starts a further node with an empty directory, and returns its id, which `ids` then has too. It joins
  /// while the cluster runs. A node lists all nodes that exist when it starts, so the only founder of a
  /// cluster must be restarted first. Throws if there are 21 nodes, including removed ones.
  /// @param namesake  gives it the name of this node, which it replaces once that one is silent
  replica_id add_node(replica_id namesake = no_replica);
  /// Calls `node::remove_member` at the node `at`, and runs until it has a result. Throws if `at` is down.
  reply remove_member(replica_id at, replica_id member);
  /// The same for `node::compare_states`.
  state_comparison compare_states(replica_id at);
  /// Does what `troupe::load_directory` does. Throws unless the node is down.
  loaded_state load_directory(replica_id id);

  // ---- operating nodes. These throw for course replicas. The first five run until they have the result of
  // the same call of `troupe::node`, and throw if `at` is down.

  using cluster_controls::transfer_leadership;
  /// @param to  a node's name, which is its id as text
  reply transfer_leadership(replica_id at, std::string_view to = {});
  /// The function must not control the cluster.
  reply with_state(replica_id at, state_function function, freshness wanted = freshness::linearizable);
  /// Calls `node::submit` with `freshness::stale`. `requests` does not list it, and `verify` does not check
  /// its reply. Also throws if the command is empty or too large.
  reply read_stale(replica_id at, const command& cmd);
  /// Writes a real file, for the application "test". `verify` checks its contents against the log.
  reply backup(replica_id at, const std::string& file);
  /// Has the node replace its log by a snapshot now.
  reply snapshot(replica_id at);
  /// `with_state` and `read_stale` with a callback. They return at once.
  void with_state(replica_id at, state_function function, reply_callback on_reply,
                  freshness wanted = freshness::linearizable);
  void read_stale(replica_id at, const command& cmd, reply_callback on_reply);
  /// Does what `troupe::load_backup` does.
  loaded_state load_backup(const std::string& file) const;
  /// Sets the `on_status` of all nodes, which gets each change from now on, and may use the cluster. A node
  /// that is paused calls it later, and one that has crashed no more.
  void on_status(std::function<void(replica_id, const node_status&)> callback);

  // ---- your own CAF actors; see docs/actors.md. These throw for course replicas.

  /// Returns the system in which they run, on virtual time, while the cluster runs. What the test spawns
  /// there is a client, which no fault touches. All actors end with the cluster.
  caf::actor_system& actor_system();
  /// Returns what `on_start` has returned at the node's latest start, or that node's handle if `Gateway` is a
  /// type for one. Throws if it is neither.
  template <class Gateway>
  Gateway gateway(replica_id id) {
    return entry_of(id).as<Gateway>();
  }

  // ---- inspection

  /// Returns what `node::status` would, also why a node has stopped itself. Throws for course replicas.
  node_status status(replica_id id) const;
  /// Likewise for `node::metrics`, in virtual time. A node that is down has only a status.
  node_metrics metrics(replica_id id) const;
  /// Returns the replica's state machine, which is valid until the cluster runs or the replica stops. The
  /// caller must not change it. Throws if the replica is down.
  state_machine& state(replica_id id) const;
  /// Reads a key from the replica's own state; "" if it is missing. Throws if the replica is down, or if
  /// `GET` is not a read of its state machine.
  std::string value(replica_id id, std::string_view key) const;

  // ---- verification

  /// Compares the replicas with each other and the replies with the committed log, checks that the writes of
  /// each node were executed once and in order, and that the state machine is deterministic and its snapshots
  /// are complete. After `restart`, it also checks that the programs agree until a version lets them differ.
  /// Returns all violations since the start, each as one printable line. It is one too if the cluster has had
  /// no time to answer any of its requests. Throws std::runtime_error if the trace file could not be written.
  std::vector<std::string> verify();
  /// Returns the operations on the default state machine, for the linearizability checker. Each of their
  /// keys that `make_state` has set gets a put before all of them.
  history::operations history() const;

  // ---- unstable: the results need headers that include CAF

  /// Returns the replica's router, which is valid until it stops. Throws if it is down.
  const actors::router& router(replica_id id) const;
  simulation& internals() const override;

 private:
  friend client_cluster& clients_of(test_cluster& cluster);

  const entry_point& entry_of(replica_id id);

  std::unique_ptr<client_cluster> cluster_;
};

} // namespace troupe::testkit
