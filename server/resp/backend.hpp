#pragma once
// The Redis protocol layer's side of its exchange with the router and the sockets.

#include "server/cluster/client_messages.hpp"
#include "server/resp/access/user_directory.hpp"
#include "server/resp/client_sockets.hpp"
#include "server/resp/clients/disconnections.hpp"
#include "server/resp/read_barriers.hpp"
#include "server/resp/requests.hpp"
#include "server/resp/running_script.hpp"

#include <chrono>
#include <utility>
#include <vector>

namespace troupe::resp {

/// A reading of the node's monotonic clock.
using monotonic_micros = std::chrono::microseconds;
/// Time since the Unix epoch.
using unix_micros = std::chrono::microseconds;

/// The rest of the node, as the connections see it. Collects what the connections want sent, and holds the
/// latest values that the router has reported.
class backend {
 public:
  /// @param unix_origin  Unix time minus monotonic time, until the router reports cluster time
  explicit backend(std::chrono::microseconds unix_origin, std::shared_ptr<actors::running_script> script =
                                                              std::make_shared<actors::running_script>());

  ~backend();

  // ---- for connections and commands

  /// Responses arrive in any order.
  void submit(request&& next);
  /// Sends to the client network actor of another node. Messages may be lost, but not reordered.
  void send_to_peer(replica_id peer, cluster::client_message message);
  /// Signals that a connection has output, has finished, or wants input again.
  void wake(client_id client) {
    if (woken_.empty() || woken_.back() != client) // each reply to a pipeline wakes its client
      woken_.push_back(client);
  }
  /// Current while a command with the flag `needs_status` runs. Otherwise only the members, their roles
  /// and the leader are.
  const node_stats& get_stats() const { return status_->stats; }
  const cluster_status& get_cluster_status() const { return status_->cluster; }
  const std::optional<loading_status>& loading() const { return status_->loading; }
  /// From the latest status or `shards_changed`. Null unless the topology is `sharded`.
  const shard_view_ptr& shards() const { return shards_; }
  duration request_timeout() const { return status_->request_timeout; }
  unix_micros unix_time(monotonic_micros now) const { return unix_origin_ + now; }
  actors::running_script& script() const { return *script_; }
  user_directory& users() { return users_; }
  read_barriers& barriers() { return barriers_; }
  /// Whether the node has restarted, and has not found out yet whether it can reach a quorum.
  bool is_starting() const { return users_.is_restored() && !barriers_.has_outcome(); }
  disconnection_log& disconnections() { return disconnections_; }
  /// Whether the data exceeded `maxmemory` when the router last sent a batch.
  bool is_out_of_memory() const { return is_out_of_memory_; }

  // ---- for the owner

  monotonic_micros next_deadline() const { return barriers_.next_deadline(); }
  bool has_requests() const { return !requests_.empty(); }
  std::vector<request> take_requests();
  std::vector<std::pair<replica_id, cluster::client_message>> take_peer_messages();
  std::vector<client_id> take_woken() { return std::exchange(woken_, {}); }
  void update(const response_batch& batch);
  void set_status(std::shared_ptr<const node_status> status);
  void set_shards(shard_view_ptr view) { shards_ = std::move(view); }

 private:
  std::vector<request> requests_;
  std::vector<std::pair<replica_id, cluster::client_message>> peer_messages_;
  std::vector<client_id> woken_;
  std::shared_ptr<const node_status> status_;
  shard_view_ptr shards_;
  std::chrono::microseconds unix_origin_;
  std::shared_ptr<actors::running_script> script_;
  user_directory users_;
  disconnection_log disconnections_;
  read_barriers barriers_;
  bool is_out_of_memory_ = false;
};

} // namespace troupe::resp
