#pragma once
// Applies committed entries to a state machine and takes incremental snapshots. Used by both routers.

#include "actors/messages.hpp"
#include "protocol/cluster/comparison.hpp"
#include "protocol/digest.hpp"
#include "protocol/state_machine.hpp"

#include <memory>
#include <optional>
#include <string>

namespace troupe::actors {

struct saving_options {
  /// Take a snapshot and compact the log after applying this many bytes of entries, or a quarter of the last
  /// snapshot's size if that is more. 0 disables snapshots.
  std::size_t snapshot_after_bytes = 8 << 20;
  /// Bytes to serialize per step. The default takes about 0.25 ms.
  std::size_t save_at_once_bytes = 128 << 10;
};

class replicated_state {
 public:
  replicated_state(std::unique_ptr<state_machine> machine, saving_options o)
      : machine_(std::move(machine)), options_(o) {}

  state_machine& machine() const { return *machine_; }
  /// Index and term of the last applied entry.
  log_index applied() const { return applied_; }
  term_number applied_term() const { return applied_term_; }

  /// Applies the next entry and returns the reply for its client.
  /// @param needs_reply  see `apply_context`
  std::string apply(const raft::entry& e, bool needs_reply = true);

  /// Replaces the state with a snapshot. Returns an error message if the snapshot cannot be parsed.
  std::optional<std::string> install(const install_snapshot& s);

  /// Starts a snapshot if one is due, and returns whether it did. The caller then calls
  /// `write_snapshot_chunk` until that returns the result.
  bool begin_saving_when_due();
  /// Starts a snapshot that also computes the state checksum. Aborts any snapshot in progress.
  void begin_comparing();
  /// Serializes one chunk. Returns nullopt if more chunks remain, or if `load_snapshot` aborted the snapshot.
  std::optional<state_saved> save_some();
  bool is_saving() const { return saving_.has_value(); }
  /// The most recent state checksum. Its index is 0 if there is none.
  const nodes::state_digest& compared() const { return compared_; }
  void discard_digest() { compared_ = {}; }

 private:
  std::string carry_out(const raft::entry& e, bool needs_reply);
  void begin_saving();

  struct saving {
    log_index last_index;       ///< the last entry that the snapshot covers
    std::uint64_t keep_entries; ///< log entries to retain: about a quarter of `snapshot_after_bytes`
    std::string text;           ///< serialized so far
    std::optional<digest> sum;  ///< set if a checksum was requested
  };

  std::unique_ptr<state_machine> machine_;
  saving_options options_;
  log_index applied_;
  term_number applied_term_;
  log_index saved_up_to_;
  std::size_t applied_bytes_ = 0; ///< since the last snapshot
  std::size_t saved_bytes_ = 0;   ///< size of the last snapshot
  std::optional<saving> saving_;
  nodes::state_digest compared_;
};

} // namespace troupe::actors
