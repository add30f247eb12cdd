#pragma once
// The Redis protocol layer's side of its exchange with the router and the sockets.

#include "server/cluster/client_messages.hpp"
#include "server/resp/client_sockets.hpp"
#include "server/resp/node/disconnections.hpp"
#include "server/resp/node/read_barriers.hpp"
#include "server/resp/node/user_directory.hpp"
#include "server/resp/requests.hpp"
#include "server/resp/running_script.hpp"
#include "server/store/limits/memory_budget.hpp"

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
  /// @param unix_now  the clock until the router reports cluster time
  backend(monotonic_micros now, unix_micros unix_now,
          std::shared_ptr<actors::running_script> script = std::make_shared<actors::running_script>());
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
  cluster::member_condition condition() const { return status_->cluster.condition; }
  /// From the latest status or `shards_changed`. Null unless the topology is `sharded`.
  const shard_view_ptr& shards() const { return shards_; }
  duration request_timeout() const { return status_->request_timeout; }
  /// Whether a status has arrived within this time.
  bool has_status_within(monotonic_micros age) const { return now_ - age <= status_arrived_at_; }
  /// The time of the current event. It never decreases.
  monotonic_micros now() const { return now_; }
  /// The time to report to clients. Unlike `now`, it follows clock corrections, so it can jump.
  unix_micros unix_time() const { return unix_origin_ + now_; }
  actors::running_script& script() const { return *script_; }
  /// The kind of script that this node or the leader has been running for longer than `busy-reply-threshold`,
  /// if any. Scripts do not affect the Sentinel port.
  std::optional<cluster::script_kind> busy_script(const settings& config) const;
  user_directory& users() { return users_; }
  const user_directory& users() const { return users_; }
  read_barriers& barriers() { return barriers_; }
  const read_barriers& barriers() const { return barriers_; }
  /// Whether the node has restarted, and has not found out yet whether it can reach a quorum.
  bool is_starting() const { return users_.is_restored() && !barriers_.has_outcome(); }
  store::memory_budget& budget() const { return *budget_; }
  disconnection_log& disconnections() { return disconnections_; }
  /// Whether the data exceeded `maxmemory` when the router last sent a batch.
  bool is_out_of_memory() const { return is_out_of_memory_; }

  // ---- for the owner

  /// @param process_budget  must outlive this object
  void set_budget(store::memory_budget& process_budget) { budget_ = &process_budget; }
  void update_time(monotonic_micros now);
  bool has_requests() const { return !requests_.empty(); }
  std::vector<request> take_requests();
  std::vector<std::pair<replica_id, cluster::client_message>> take_peer_messages();
  /// Replaces the contents of `woken`. The caller keeps that vector, so that an event allocates none.
  void take_woken(std::vector<client_id>& woken) {
    woken.clear();
    woken.swap(woken_);
  }
  void update(const response_batch& batch);
  void set_status(std::shared_ptr<const node_status> status);
  void set_shards(shard_view_ptr view) { shards_ = std::move(view); }
  void set_remote_script(const remote_script& script) { remote_script_ = script; }

 private:
  std::vector<request> requests_;
  std::vector<std::pair<replica_id, cluster::client_message>> peer_messages_;
  std::vector<client_id> woken_;
  std::shared_ptr<const node_status> status_;
  shard_view_ptr shards_;
  monotonic_micros now_;
  monotonic_micros status_arrived_at_ = monotonic_micros::min();
  std::chrono::microseconds unix_origin_;
  remote_script remote_script_;
  std::shared_ptr<actors::running_script> script_;
  store::memory_budget* budget_ = &store::memory_budget::unlimited();
  user_directory users_;
  disconnection_log disconnections_;
  read_barriers barriers_;
  bool is_out_of_memory_ = false;
};

/// The error for commands that arrive while a script has exceeded `busy-reply-threshold`.
std::string busy_error(cluster::script_kind running);

} // namespace troupe::resp
