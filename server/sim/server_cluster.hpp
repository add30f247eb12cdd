#pragma once
// The server, as the program of a simulation, with Redis clients.
//
//   troupe::testkit::server_cluster cluster({.replicas = 3, .seed = 7});
//   cluster.put("colour", "blue");
//   cluster.crash_leader();
//   assert(cluster.execute({"STRLEN", "colour"}) == ":4\r\n");
//   assert(cluster.verify().empty());
//
// The actors, the log format, the peer encoding and the lifecycle are those of troupe-server.
// Sockets, disks and clocks are simulated, and the seed decides how the threads interleave.
//
// Unstable: this header, and those that it includes, may change in any release.

#include "actors/disk/recover.hpp"
#include "server/cluster/backup_stream.hpp"
#include "server/sim/server_history.hpp"
#include "server/sim/settings.hpp"
#include "server/sim/virtual_link.hpp"
#include "server/sim/virtual_sockets.hpp"
#include "server/store/acl/user_table.hpp"
#include "testkit/cluster/cluster_controls.hpp"

namespace troupe::router {
class state_machine;
}

namespace troupe::testkit {

/// Carries a node's message to another shard.
using shard_link = std::function<void(replica_id node, cluster::shard_contact sender, cluster::to_shard)>;

/// The directory from which the first node of `cluster_origin::restore` starts.
struct restored_backup {
  virtual_disk files;
  cluster::backup_header header;
  std::string expected_state; ///< the snapshot that it ought to contain; the checkers rely on this instead
};

struct server_cluster_options {
  std::size_t replicas = 3; ///< 1 to 21; ids start at 0000
  std::uint64_t seed = 1;
  server_settings server{};
  link_quality network{};        ///< between nodes
  link_quality client_network{}; ///< between nodes and clients
  /// The remaining fields are described in simulation_options.
  std::vector<std::int64_t> clock_rates{};
  std::vector<duration> clock_offsets{};
  duration storage_latency = std::chrono::milliseconds(1);
  trace::recorder* recorder = nullptr;
  std::string trace_file{};
  std::shared_ptr<const restored_backup> backup{}; ///< null: one without keys
  /// `sharded_cluster` sets these two.
  testkit::site site{};
  shard_link send_to_shard{};
};

/// "Throws" means `usage_error`, and the general rules of `cluster_controls` apply.
class server_cluster : public cluster_controls, simulated_program {
 public:
  using options_type = server_cluster_options;

  /// Starts all nodes. Throws if an option is invalid.
  explicit server_cluster(const server_cluster_options& options);
  /// Machines like those of `original`, for `copy_node`. None is started, and Raft's invariants are not
  /// checked.
  server_cluster(const server_cluster& original, std::uint64_t seed);
  ~server_cluster() override { sim_.tear_down(); }
  simulation& internals() const final { return sim_; }

  /// Returns the ordered streams that run over the links.
  stream_network& streams() { return streams_; }
  /// Returns the connections between the nodes.
  peer_connections& peers() { return peers_; }
  /// Returns the connections of clients.
  virtual_sockets& sockets() { return sockets_; }
  /// Delivers a message from another shard, unless the node does not serve, or is not the one in `to`.
  void receive(replica_id node, const cluster::shard_contact& to, cluster::from_shard message);
  /// Tells a node that it has failed to connect to another shard, unless it does not serve.
  void receive(replica_id node, cluster::shard_unreachable failure);

  // ---- nodes and faults (cluster_controls has more). After `wipe`, a node joins under its name.

  /// Resets all connections that the node has with its peers.
  void reset_peer_connections(replica_id id);
  /// Resets only the connection on which `from` sends to `to`, if there is one.
  void reset_peer_connection(replica_id from, replica_id to);
  /// Makes that connection, if both nodes are running, accept bytes and discard them. A new one works.
  void silence_peer_connection(replica_id from, replica_id to);
  /// Like `crash`, but the peers do not see the connections close.
  void power_off(replica_id id);
  /// Stops the node and gives it an empty directory, as if its volume were not mounted. Throws if the volume
  /// is already unmounted, or damaged.
  void unmount(replica_id id);
  /// Stops the node and gives it back the directory from before `unmount`. Throws if there is none.
  void remount(replica_id id);
  /// Gives a node the directory and the options of the same node of another cluster. Throws unless the node
  /// is down, and the original exists and is intact.
  void copy_node(const server_cluster& original, replica_id id);
  /// Gives the lone node of `cluster_origin::growth` its list, and restarts it unless it is down. Throws if
  /// it has a list already.
  void grow();
  /// Sets the least level of the node's memory budget, also after a restart. Throws for an unknown level.
  void set_memory_level(replica_id id, store::memory_level level);
  /// The node's memory, for a test to read and change.
  virtual_memory& memory_of(replica_id id) { return machine_of(id).memory; }
  /// Makes the node take time for each entry that it applies, in proportion to its size. 0 ends that.
  void set_apply_rate(replica_id id, std::uint64_t bytes_per_second) {
    machine_of(id).apply_rate = bytes_per_second;
  }
  /// Sets the name with which the node starts next. Throws if troupe-server would not accept it.
  void set_name(replica_id id, std::string name);
  /// Sets the latest cluster version that the node supports from its next start. Throws if it is 0.
  void set_version(replica_id id, std::uint32_t version);
  /// Returns the name with which the node starts next.
  const std::string& name_of(replica_id id) const { return machine_of(id).name; }
  /// Returns the version with which the node starts next.
  std::uint32_t version_of(replica_id id) const { return machine_of(id).version; }
  /// Whether the node has stopped because it was removed from the cluster, and has not been wiped since.
  bool was_removed(replica_id id) const { return machine_of(id).was_removed; }

  // ---- clients. For more control, use `sockets`.

  /// Sends a command to a node, by default any running one, and runs until its reply arrives. Returns the
  /// reply in RESP2, or nullopt if the connection ends or the time runs out. Throws if the command is empty,
  /// or `timeout` is negative.
  std::optional<std::string> execute(const command& request, replica_id node = no_replica,
                                     duration timeout = std::chrono::seconds(30));
  /// Executes GET. Returns the value, "" for a missing key, or nullopt on failure.
  std::optional<std::string> get(const std::string& key);
  /// Executes SET. Returns whether it was acknowledged.
  bool put(const std::string& key, const std::string& value);

  // ---- inspection, between steps

  /// Returns the node's id in Raft; `no_replica` while its directory is empty.
  replica_id member_of(replica_id id) const { return sim_.member_of(id); }
  /// Returns the node's state machine. Throws unless the node is running.
  const router::state_machine& state(replica_id id) const;
  /// A running node that is not in `except`, or any node if there is none.
  replica_id pick_node(random_source& rng, const std::set<replica_id>& except = {}) const;
  /// Whether all nodes are running, and each knows all of them, and no others, as voters.
  bool has_full_membership() const;
  /// Whether empty nodes are to found the cluster, and it has not had a leader yet.
  bool is_founding() const;
  /// Whether the node may have passed this index by installing a snapshot.
  bool may_have_skipped(replica_id id, log_index index) const;
  /// The last entry that the node's disk must have. Raft counts a received snapshot before that is synced.
  log_index synced_index(replica_id id) const { return sim_.at(id).storage.durable.last_index(); }
  /// The option `server`.
  const server_settings& settings() const { return settings_; }
  /// The option `site`.
  const site& place() const { return peers_.place; }
  /// The voters before the first entry of the log.
  const std::vector<replica_id>& initial_voters() const { return sim_.options().members->voters; }
  /// The requests and responses that the routers have seen.
  const server_history& history() const { return history_; }

  // ---- verification

  /// Records a violation that a client has found.
  void add_violation(std::string violation) { sim_.add_violation(std::move(violation)); }
  /// Compares the logs with each other, and the replies and states with a replay of the committed log. The
  /// violations include all since the start. Throws std::runtime_error if the trace file could not be
  /// written.
  server_history::outcome replay();
  /// Returns the violations that `replay` finds.
  std::vector<std::string> verify();

 private:
  friend class server_process;
  /// What outlasts a process, apart from the disk.
  struct installation {
    std::string name;
    std::uint32_t version = 0;
    bool was_removed = false;
    store::user_table_ptr saved_users{};                    ///< stands for the file that troupe-server keeps
    std::vector<std::pair<log_index, log_index>> skipped{}; ///< ranges that exclude their first index
    bool has_list = true;
    virtual_memory memory{};
    std::uint64_t apply_rate = 0;
    std::uint64_t volume = 0;                  ///< identifies the directory among those of all machines
    std::optional<std::string> cluster_name{}; ///< set once the node has served from this directory
  };

  struct unmounted_volume {
    virtual_disk files;
    replica_id member;
    std::uint64_t volume = 0;
    store::user_table_ptr saved_users;
  };

  server_cluster(const server_cluster_options& options, bool checks_raft);

  std::unique_ptr<simulated_process> make_process(machine& node) override;
  void wipe_disk(machine& node) override;
  /// False while a node knows only one voter of several nodes, and so may refuse writes, and if the other
  /// nodes have all been removed, and so vote but serve no client.
  bool serves_without(const std::set<replica_id>& faulty) const override;
  bool on_fatal(machine& node, const std::string& reason) override;
  /// Called before a node opens its log. Checks the invariants of server/docs/design/membership.md, and tells
  /// the checkers the id.
  void on_serving(machine& node, const disk::log_identity& identity);
  void check_restored_gate();
  installation& machine_of(replica_id id, call_name call = {}) {
    return machines_[sim_.at(id, call).id.value];
  }
  const installation& machine_of(replica_id id, call_name call = {}) const {
    return machines_[sim_.at(id, call).id.value];
  }

  mutable simulation sim_;
  server_settings settings_;
  instant started_at_ = sim_.now();
  std::vector<installation> machines_;
  stream_network streams_{sim_};
  virtual_sockets sockets_;
  peer_connections peers_;
  shard_link send_to_shard_;
  std::string session_prefix_; ///< keeps the sessions apart from those of other shards, and those in a backup
  server_history history_;
  std::uint64_t volume_count_ = 0;
  std::map<replica_id, std::uint64_t> volumes_;      ///< by the id under which they have served
  std::map<replica_id, unmounted_volume> unmounted_; ///< by node
};

} // namespace troupe::testkit
