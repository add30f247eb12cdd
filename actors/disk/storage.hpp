#pragma once
// The interface between the log store actor and the disk.

#include "protocol/raft/step.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace troupe::actors {

struct sync_result {
  std::string
      error; ///< empty on success; otherwise a one-line message, and the replica must stop unless `is_full`
  raft::staged_snapshot staged = {}; ///< has data if the last part of a snapshot was written
  bool is_full = false;              ///< the error is a lack of space, and nothing is lost
  /// With `is_full`: the term, the vote and the received snapshot parts of all buffered writes are stored.
  bool has_stored_parts = false;
};

/// See `disk_space` in actors/messages.hpp.
struct storage_space {
  std::uint64_t available = UINT64_MAX;
  std::uint64_t segment_bytes = 0;
  std::uint64_t capacity = 0;
  log_index stored = {};
  log_index snapshot = {};
};

/// How far the log can still grow.
enum class room_level {
  ample,
  tight,     ///< less than half of its space is free, so it should be compacted early
  exhausted, ///< not even an empty entry would fit
  stalled    ///< writes wait for space
};
constexpr std::string_view to_string(room_level level) {
  constexpr std::string_view names[] = {"ample", "tight", "exhausted", "stalled"};
  return names[static_cast<std::size_t>(level)];
}

/// A replica keeps no room for catching up once it has found no leader this often, in checks of a second. The
/// others may need it after all.
inline constexpr int max_checks_without_leader = 5;

/// The log store's backend, on disk or in memory.
class storage {
 public:
  using sync_callback = std::function<void(const sync_result&)>;

  virtual ~storage() = default;
  /// Loads the state that an earlier run persisted.
  virtual raft::stored_state load() = 0;
  /// Buffers a write, which the next sync makes durable.
  virtual void apply(raft::storage_write update) = 0;
  /// Makes all buffered writes durable. Either completes synchronously and returns the result, or returns
  /// nullopt and calls `on_done` later, on the caller's thread. Only one sync runs at a time; writes buffered
  /// meanwhile wait for the next one. An error in later background work goes to the most recent `on_done`.
  /// After a result with `is_full`, the next sync retries the same writes, and its success covers no later
  /// ones.
  virtual std::optional<sync_result> sync(sync_callback on_done) = 0;
  /// Writes the next part of a local snapshot, independently of the log. Calls `on_done` once, on any thread.
  /// A result with `is_full` means that the snapshot was deleted; its remaining parts get the same result.
  virtual void stage_snapshot(raft::snapshot_part part, sync_callback on_done) = 0;
  /// Returns the space that is left. Does not wait for a sync in progress, but asks the file system.
  virtual storage_space space() { return {}; }
  /// Whether writes wait because the disk is full. Returns at once, even if the volume hangs.
  virtual bool is_stalled() { return false; }
  /// See `disk_log::room`.
  virtual room_level room() { return room_level::ample; }
  /// See `disk_log::used_bytes`.
  virtual std::uint64_t used_bytes() { return 0; }
  /// See `disk_log::keep_snapshot_room`.
  virtual void keep_snapshot_room(bool /*is_kept*/) {}
  /// See `disk_log::keep_catch_up_room`.
  virtual void keep_catch_up_room(bool /*is_kept*/) {}
};

} // namespace troupe::actors
