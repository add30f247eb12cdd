#pragma once
// The replicated state machine (section 2). Raft orders the commands; this interface executes them.

#include "protocol/client_messages.hpp"
#include "protocol/command.hpp"
#include "protocol/raft/snapshot_reader.hpp"
#include "protocol/types.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace troupe {

/// The log position, timestamp and request id of the command being applied.
struct apply_context {
  log_index index;
  term_number term;
  wall_time time; ///< assigned by the leader; never decreases between entries
  const request_id& request;
  /// False if no client of this node is waiting, so the reply may be a placeholder. Must not affect the
  /// state.
  bool needs_reply = true;
};

/// Implementations must be deterministic. State and replies may depend only on the commands and their
/// apply_context, not on clocks, randomness, addresses or the iteration order of unordered containers.
class state_machine {
 public:
  virtual ~state_machine() = default;

  /// Whether the command is read-only in every state, and so can bypass the log.
  virtual bool is_read(const command& cmd) const = 0;

  /// Applies a committed command and returns a non-empty reply. Must terminate and must not throw: otherwise
  /// one command would stop every replica, again after each restart.
  virtual std::string apply(const command& cmd, const apply_context& ctx) = 0;

  /// Executes a read-only command against the applied state.
  /// @param now  current log time, used for TTLs; 0: the time of the last entry
  virtual std::string read(const command& cmd, wall_time now) = 0;

  /// Whether the read would see data that expires at or before `now`. If so, it must wait until an entry with
  /// that timestamp is applied.
  virtual bool needs_expiry(const command&, wall_time /*now*/) const { return false; }
  /// The earliest expiry time. When it is reached, the leader appends a timestamped no-op.
  virtual wall_time next_expiry() const { return max_wall_time; }
  /// Advances log time for an entry without a command.
  virtual void advance_time(wall_time) {}
  /// Sets Unix time minus log time, for commands that take or report an absolute time. The caller replicates
  /// the offset, and sets it again when it installs a snapshot.
  virtual void set_unix_offset(std::chrono::milliseconds /*offset*/) {}

  // ---- command versions, which keep nodes consistent during a rolling upgrade

  /// The highest version that this binary supports. Incremented when a command is added or changed.
  virtual std::uint32_t supported_version() const { return 1; }
  /// Switches to the command semantics of this version. The default is supported_version().
  virtual void use_version(std::uint32_t) {}

  // ---- snapshots, written and parsed incrementally to avoid long pauses

  /// Starts a point-in-time snapshot, aborting any in progress. Commands may be applied while it is written.
  virtual void begin_snapshot() = 0;
  /// Appends about `bytes` bytes, and returns true when the snapshot is complete. Equal states must produce
  /// identical snapshots, which are valid UTF-8 if all commands were.
  virtual bool write_snapshot_chunk(std::string& out, std::size_t bytes) = 0;

  /// Creates an incremental snapshot parser. It may be created and used on another thread.
  virtual std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const = 0;
  /// Replaces the state with a parsed snapshot, aborting any snapshot being written. Precondition: the reader
  /// came from make_snapshot_reader(), and parsed a complete snapshot without error.
  virtual void load_snapshot(raft::snapshot_reader& parsed) = 0;

  /// Frees a bounded amount of deleted data. Called after each entry, so that freeing is deterministic.
  virtual void lazy_free_step() {}

  /// Equal for equal states, on every platform. Linear in the size of the state.
  virtual std::uint64_t checksum() const = 0;
};

} // namespace troupe
