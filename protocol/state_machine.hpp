#pragma once
// The replicated state machine (section 2). Raft orders the commands; this interface executes them.

#include "troupe/protocol/client_messages.hpp"
#include "troupe/protocol/command.hpp"
#include "troupe/protocol/raft/snapshot_reader.hpp"
#include "troupe/protocol/types.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <typeinfo>

namespace troupe {

namespace typed {
class basic_machine;
}

/// Serializes a point-in-time view of a state in chunks, to avoid long pauses. Equal states must produce
/// identical chunks. The bytes may be arbitrary.
class snapshot_writer {
 public:
  virtual ~snapshot_writer() = default;
  /// Appends about `bytes` bytes. Returns true when the snapshot is complete, and is then not called again.
  virtual bool write_chunk(std::string& out, std::size_t bytes) = 0;

  /// Whether the state has given up the view, because it kept too much memory alive. If so, `write_chunk`
  /// must not be called again.
  virtual bool is_abandoned() const { return false; }
};

/// A state that can be saved to a snapshot and restored from one.
class snapshottable {
 public:
  virtual ~snapshottable() = default;

  /// Captures the current state. The state may change while the writer is in use, and several writers may
  /// exist at a time. A writer must not outlive the state.
  virtual std::unique_ptr<snapshot_writer> take_snapshot() = 0;
  /// Creates an incremental snapshot parser. It may be created and used on another thread.
  virtual std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const = 0;
  /// Replaces the state with a parsed snapshot. Precondition: the reader came from make_snapshot_reader(),
  /// and parsed a complete snapshot without error.
  virtual void load_snapshot(raft::snapshot_reader& parsed) = 0;
};

/// The log position, timestamp, request id and version of the command being applied.
struct apply_context {
  log_index index;
  term_number term;
  wall_time time; ///< assigned by the leader; never decreases between entries
  const request_id& request;
  /// The cluster's version at this entry; see `node_options::version`. It never decreases between entries.
  std::uint32_t version = 1;
};

class state_machine;
/// Creates a state machine in its initial state. A replica calls it when it starts, and whenever it parses a
/// snapshot, possibly on several threads at once.
using state_machine_factory = std::function<std::unique_ptr<state_machine>()>;

/// Executes the commands of clients. Implementations must be deterministic. State and replies may depend only
/// on the commands and their apply_context, not on clocks, randomness, addresses or the iteration order of
/// unordered containers.
class state_machine : public snapshottable {
 public:
  /// Whether the command is read-only in every state, and so can bypass the log.
  virtual bool is_read(const command& cmd) const = 0;

  /// Applies a committed command and returns the reply. Must terminate and must not throw: otherwise
  /// one command would stop every replica, again after each restart.
  virtual std::string apply(const command& cmd, const apply_context& ctx) = 0;

  /// Executes a read-only command against the applied state.
  /// @param now  the log time. In a node, it is at most half a second before the read was submitted, and no
  ///   later `apply` gets an earlier one
  virtual std::string read(const command& cmd, wall_time now) = 0;

  /// Tells a state machine that a snapshot has replaced its state, at a start or because its replica had
  /// fallen behind. `apply` is not called for the entries up to `index`, so whoever follows the changes must
  /// begin again. It must neither change the replicated state nor throw.
  virtual void on_snapshot_loaded(log_index /*index*/) {}

  /// Like `make_snapshot_reader`, for a parser that needs a new state machine to load into. Replicas call
  /// this one, with the factory that has created this object.
  virtual std::unique_ptr<raft::snapshot_reader>
  make_snapshot_reader_with(const state_machine_factory&) const {
    return make_snapshot_reader();
  }

  /// Describes a recent entry that `apply` could not read, or returns "". A node adds it to its report of
  /// differing replies.
  virtual std::string unreadable_entry() const { return {}; }

  /// Returns this object if it is a `typed_machine`, also in a program that is compiled with -fno-rtti.
  virtual const typed::basic_machine* as_typed() const { return nullptr; }
};

/// Returns the class of a state machine, or `void` if that was compiled with -fno-rtti. `typeid` and
/// `dynamic_cast` would crash on such an object.
const std::type_info& class_of(const state_machine& machine);

/// The size of the chunks that `checksum` passes to `stable_hasher::add`.
inline constexpr std::size_t checksum_chunk_bytes = 64 << 10;
/// Hashes a snapshot. Equal for equal states, on every platform. Linear in the size of the state.
std::uint64_t checksum(snapshot_writer& snapshot);
inline std::uint64_t checksum(snapshottable& state) { return checksum(*state.take_snapshot()); }

/// Serializes the whole state in one step.
std::string serialize(snapshottable& state);

} // namespace troupe
