#pragma once
// A cluster of Redis-compatible nodes on virtual time. The protocol, actors and store are the production
// code. Sockets (which never fragment), disks (which lose unsynced writes) and wall clocks are simulated.

#include "actors/trace/recorder.hpp"
#include "protocol/cluster/state_checksum.hpp"
#include "protocol/raft/invariants.hpp"
#include "store/command_info.hpp"
#include "store/random_source.hpp"
#include "testkit/check/replay/replay.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::testkit {

class virtual_servers {
 public:
  struct setup {
    std::uint64_t seed = 1;
    std::uint16_t servers = 1; ///< ids start at 1
    duration sync_latency = std::chrono::milliseconds(1);
    duration max_network_latency = std::chrono::microseconds(200); ///< one-way, between nodes
    std::size_t snapshot_after_bytes = 4 << 10;                    ///< log size that triggers a snapshot
    std::uint64_t max_memory = 0;                                  ///< in bytes; 0: unlimited
    std::size_t max_client_reply_batch_bytes = SIZE_MAX;           ///< see server_router_options
    std::uint32_t version =
        store::latest_command_version;   ///< the command version that nodes initially support
    trace::recorder* recorder = nullptr; ///< optional
  };

  static constexpr replica_id first_node{1};

  explicit virtual_servers(setup options);
  ~virtual_servers();
  virtual_servers(const virtual_servers&) = delete;
  virtual_servers& operator=(const virtual_servers&) = delete;

  // ---- nodes and links

  /// Starts all stopped nodes, except those that were removed or destroyed.
  void start();
  void start(replica_id id);
  /// Starts a new node with an empty disk. `id` comes from the reply to TROUPE JOIN.
  void add(replica_id id, std::string name);
  /// Sets the command version that the node supports from its next start.
  void set_version(replica_id id, std::uint32_t version = store::latest_command_version) {
    versions_[id] = version;
  }
  std::string name_of(replica_id id) const { return names_.at(id); }
  /// Crashes a node, dropping its connections and unsynced writes.
  /// @param surviving_entries  the number of unsynced entries that reach the disk anyway
  void kill(replica_id id = first_node, std::size_t surviving_entries = 0);
  /// Crashes a node and discards its disk. It can rejoin only with a new id.
  void destroy(replica_id id);
  /// Returns the nodes that have shut down after their removal, since the last call.
  std::vector<replica_id> take_removed() { return std::exchange(removed_, {}); }
  bool is_running(replica_id id) const;
  /// Whether exactly `members` nodes are running, and each knows all of them as named voters.
  bool has_full_membership(std::size_t members) const;
  std::vector<replica_id> running() const;
  /// The node's most recent state checksum.
  const cluster::state_checksum& last_checksum(replica_id id) const;
  /// Total number of node starts.
  std::uint64_t start_count() const { return start_count_; }
  /// Whether log time (the timestamps of log entries, which drive expiry) follows true time. After a restart
  /// in a multi-node cluster it may lag, because the restarted node can become leader before a fresh entry
  /// has synchronized its clock.
  bool is_log_time_accurate() const { return setup_.servers == 1 || start_count_ == setup_.servers; }
  /// Changes whenever log time may have jumped forward, which happens when a leader with a lagging clock is
  /// replaced.
  std::size_t clock_epoch() const { return is_log_time_accurate() ? 0 : election_count(); }
  /// Drops all messages in one direction until `heal`.
  void cut(replica_id from, replica_id to) { cuts_.emplace(from, to); }
  void heal() { cuts_.clear(); }
  /// Applies from the node's next sync.
  void set_sync_latency(replica_id id, duration latency);
  /// Sets the maximum one-way latency of subsequent messages. Must be positive.
  void set_network_latency(duration latency) { setup_.max_network_latency = latency; }

  // ---- clients. Precondition: the client's node is running.

  using client_number = std::uint64_t;
  client_number connect(replica_id to = first_node);
  void send(client_number client_id, std::string_view bytes);
  /// False once the client's node has stopped.
  bool is_connected(client_number client_id) const { return clients_.contains(client_id); }
  /// Returns the bytes received since the last call.
  std::string read(client_number client_id);
  /// False while the node applies backpressure to this client.
  bool wants_input(client_number client_id) const;
  /// The memory that the node uses for this client, in bytes.
  std::size_t client_memory(client_number client_id) const;
  /// Whether the client's node exceeds maxmemory.
  bool is_over_maxmemory(client_number client_id) const;

  // ---- time

  instant now() const { return now_; }
  void run_for(duration interval);
  /// Steps the wall clocks of all nodes.
  void step_wall_clocks(std::chrono::milliseconds amount) { wall_clock_base_ += amount; }
  /// Sets how far one machine's wall clock is ahead of `true_wall_time`. The skew survives restarts.
  void set_clock_skew(replica_id id, std::chrono::milliseconds skew) { clock_skews_[id] = skew; }
  /// The Unix time of a wall clock without skew.
  wall_time true_wall_time() const {
    return {(wall_clock_base_ + std::chrono::floor<std::chrono::milliseconds>(now_.since_start)).count()};
  }
  /// The number of event loop iterations in `run_for` so far. Tests use it to detect busy loops.
  std::uint64_t wakeups() const { return wakeups_; }
  /// The warnings that all nodes have logged, one per line.
  const std::string& warning_log() const { return warning_log_; }

  // ---- verification

  /// Compares all replies with the committed log, and the nodes' states with each other. Returns all
  /// invariant violations since the start.
  std::vector<std::string> verify() const;
  std::size_t committed() const { return raft_checker_.committed().size(); }
  std::size_t requests() const { return observations_.size(); }
  /// The running leader that a majority recognizes, if any.
  std::optional<replica_id> majority_leader() const;
  /// The number of successful elections.
  std::size_t election_count() const { return raft_checker_.leaders().size(); }

 private:
  class server;
  class simulated_disk;
  struct packet;

  server& server_of(client_number client_id) const { return *servers_.at(clients_.at(client_id)); }
  std::vector<replica_id> initial_members() const;
  void transmit(packet message);
  void deliver();
  void run_until_idle();
  wall_time wall_clock(replica_id id) { return {true_wall_time().ms + clock_skews_[id].count()}; }

  setup setup_;
  store::random_source rng_;
  instant now_;
  std::chrono::milliseconds wall_clock_base_{1'700'000'000'000};
  std::map<replica_id, std::chrono::milliseconds> clock_skews_;
  std::uint64_t wakeups_ = 0;
  std::string warning_log_;
  std::map<replica_id, std::unique_ptr<simulated_disk>> disks_;
  std::map<replica_id, std::unique_ptr<server>> servers_; ///< running nodes only
  std::map<replica_id, std::string> names_;
  std::map<replica_id, std::uint64_t> incarnations_;
  std::map<replica_id, std::uint32_t> versions_; ///< newest supported command version
  std::set<replica_id> stopping_;                ///< nodes that have learned of their removal
  std::vector<replica_id> removed_;
  std::uint64_t start_count_ = 0;
  std::map<client_number, replica_id> clients_; ///< each client's node
  client_number last_client_ = 0;

  std::multimap<instant, packet> in_flight_;
  std::map<std::pair<replica_id, replica_id>, instant> last_arrival_;
  std::set<std::pair<replica_id, replica_id>> cuts_;

  raft::invariant_checker raft_checker_;
  std::vector<std::string> violations_;
  std::vector<replay::observation> observations_;
  std::map<request_id, std::size_t> observation_index_; ///< indexes into `observations_`
  std::int64_t logical_clock_ = 0;                      ///< orders requests and replies within one instant
};

} // namespace troupe::testkit
