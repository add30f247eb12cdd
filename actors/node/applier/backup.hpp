#pragma once
// The contents of a node's backup. docs/design/node.md describes the format, which later versions must keep
// reading.

#include "actors/disk/file_system.hpp"
#include "actors/node/applier/node_state.hpp"
#include "actors/node/submission.hpp"
#include "actors/state/replicated_state.hpp"

namespace troupe::actors {

inline constexpr auto backup_is_running = "another backup of this node is in progress";

/// Serializes one backup in parts, on the applier's thread.
class backup_producer {
 public:
  backup_producer(std::shared_ptr<backup_sink> sink, std::string application)
      : sink_(std::move(sink)), application_(std::move(application)) {}

  /// Passes the next part to the sink, if that has room. An exception of the state machine fails the backup.
  /// Returns false once the backup has ended. It must then not be called again.
  bool advance(const node_state& state, const replicated_state& progress);
  /// Whether `advance` would do more than wait.
  bool is_ready() const { return sink_->has_room() || has_failed(); }
  bool has_failed() const { return sink_->has_failed(); }
  /// Otherwise the next `advance` takes the state as it is then.
  bool has_view() const { return view_ && !view_->is_abandoned(); }
  /// Call before the state is replaced. The backup then begins again, with the later state.
  void drop_view() { view_.reset(); }

 private:
  /// Returns the header.
  std::string take_view(const node_state& state, const replicated_state& progress);

  std::shared_ptr<backup_sink> sink_;
  std::string application_;
  std::unique_ptr<snapshot_writer> view_;
  log_index index_;
  stable_hasher hasher_;
  int attempts_ = 0;
};

/// Implements `troupe::load_backup`. The state machine sees nothing of a file that is damaged.
/// @param path  for error messages
/// @throws disk::disk_error, and whatever the state machine throws
loaded_state read_backup(const disk::file& file, const std::string& path, std::string_view application,
                         const state_machine_factory& make_state);

} // namespace troupe::actors
