#pragma once

#include "server/resp/node_status.hpp"
#include "server/router/context.hpp"
#include "server/router/memory_decision.hpp"

namespace troupe::router {

/// Tracks a load that is long enough for clients to notice: a large snapshot, or a long or slow replay of the
/// log. Clients then get -LOADING, and the progress is logged. During a shorter load, their requests wait.
class loading_monitor {
 public:
  explicit loading_monitor(const context& node);

  /// Call when the state begins to load a snapshot.
  void on_snapshot(const raft::snapshot& snapshot);
  /// Call after applying entries, and after work for which they wait.
  void add_work(duration time);
  /// Call once per second, and whenever the state may have advanced. Returns whether a long load is in
  /// progress.
  bool update(memory_pause pause);
  /// Returns nullopt unless a long load is in progress.
  std::optional<resp::loading_status> status() const;

 private:
  struct long_load {
    std::uint64_t snapshot_bytes = 0;
    log_index snapshot_index;
    log_index last_index; ///< the load ends when this is applied
    instant started_at;
    instant logged_at;
  };

  bool is_replay_slow();
  void follow_reload();
  void log_progress() const;

  const context& context_;
  std::optional<long_load> load_;
  duration replay_time_{0}; ///< spent catching up, since the last rest
  instant last_work_at_;
};

} // namespace troupe::router
