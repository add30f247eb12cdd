#pragma once
// Exchanges statuses with the other shards, and gives the front end its view of all of them.

#include "server/router/monitoring/cluster_monitor.hpp"
#include "server/router/monitoring/disk_monitor.hpp"

#include <map>

namespace troupe::router {

using shard_status_ptr = std::shared_ptr<const cluster::shard_status>;

/// What the status says about its sender, the other shards and the slots.
cluster::shard_knowledge knowledge_in(const cluster::shard_status& status);
/// Whether the sender has applied `add_shard` for this shard: if this one has left, since then.
bool has_met(const cluster::shard_state& sender, const cluster::shard_state& own);

class shard_monitor {
 public:
  /// The newest status of another shard.
  struct report {
    shard_status_ptr status;
    instant received_at;
    instant importing_at; ///< when the last one with `is_importing` arrived
  };

  shard_monitor(const context& node, const cluster_monitor& members, const disk_monitor& disk);

  /// The applied state. Null until `enable_slots` has given it this cluster's name.
  const cluster::shard_state* state() const { return view_ ? view_->state.get() : nullptr; }
  /// Null unless the topology is `sharded`.
  const resp::shard_view_ptr& view() const { return view_; }
  const cluster::shard_status& own_status() const {
    require(own_status_ != nullptr, "a cluster has no status as a shard before its slots are enabled");
    return *own_status_;
  }
  /// The newest reports, by shard name. They include shards that have met this one, but are not in its
  /// directory yet.
  const std::map<std::string, report, std::less<>>& reports() const { return reports_; }
  /// Null unless the shard is in the directory, and has reported.
  const cluster::shard_status* status_of(std::string_view shard) const;
  /// The leader that the shard's newest status names.
  std::optional<cluster::shard_contact> leader_of(std::string_view shard) const;
  bool is_reachable(std::string_view shard) const;
  /// For how long no status of the shard has arrived, but at most since this node has started.
  duration time_unheard(std::string_view shard) const;
  /// The shards whose statuses have reached this node in the last few seconds.
  std::vector<std::string> heard_shards() const;
  /// Whether another node of this shard, or a node of a third, has recently had a status of the shard.
  bool is_heard_elsewhere(const std::string& shard) const;
  /// When a move to this shard has stalled, unless it makes further progress. Without the extension for high
  /// latency.
  instant stall_deadline(std::string_view target, instant last_progress_at) const;
  /// Fills in the addresses that the sender does not know.
  cluster::shard_status with_addresses(cluster::shard_status status,
                                       const cluster::shard_contact& from) const;

  /// Call after each write and each snapshot, before their replies. Returns whether the shard's state or its
  /// requirements have changed.
  bool on_applied() {
    if (context_.state.keyspace().state().shard == applied_)
      return have_requirements_changed();
    on_state_changed();
    return true;
  }
  void on_status(const cluster::shard_contact& from, cluster::shard_status status);
  void on_members_changed() { are_nodes_stale_ = true; }
  void set_importing(bool is_importing) { is_importing_ = is_importing; }
  void on_tick();
  /// @param is_leading  this node leads, and has applied an entry of its term
  void advance(bool is_leading);

 private:
  /// Changes with everything besides the shard's state that decides whether it can take a slot.
  struct requirements {
    store::user_table_ptr users;
    store::settings_ptr settings;
    std::size_t library_bytes = 0;
  };

  void on_state_changed();
  void log_changes(const cluster::shard_state& before, const cluster::shard_state& after) const;
  bool have_requirements_changed() const;
  void update_digests();
  void update_nodes();
  void update_own_status();
  void publish_view();
  resp::shard_view::shard describe(const cluster::shard_entry& entry) const;
  duration silence_of(std::string_view shard) const;
  void send_statuses();
  void send_status(const resp::shard_view::shard& to);

  const context& context_;
  const cluster_monitor& members_;
  const disk_monitor& disk_;
  cluster::shard_state_ptr applied_; ///< also if it has the name of the shard that it was restored from
  resp::shard_view_ptr view_;
  bool is_view_stale_ = true;

  std::vector<cluster::reported_node> nodes_;
  std::vector<std::string> heard_by_members_; ///< see `heard_shards`; sorted
  bool are_nodes_stale_ = true;
  requirements requirements_;
  std::uint64_t users_digest_ = 0;
  std::uint64_t functions_digest_ = 0;
  bool is_importing_ = false;
  shard_status_ptr own_status_;

  std::map<std::string, report, std::less<>> reports_;
  instant started_at_ = context_.now();
  /// Leaders of shards that have left, and that report until they hear that this shard knows.
  std::map<std::string, cluster::shard_contact> departed_;
  cluster::shard_state_ptr reported_; ///< in the last status; null if all shards must get the next one
  instant next_broadcast_;
};

} // namespace troupe::router
