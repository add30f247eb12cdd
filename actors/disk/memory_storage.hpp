#pragma once
// Non-durable Raft storage, for tests and for replicas without a data directory.

#include "actors/disk/storage.hpp"
#include "protocol/raft/discarded_entries.hpp"

#include <deque>

namespace troupe::actors {

class memory_storage : public storage {
 public:
  raft::stored_state load() override;
  void apply(raft::storage_write write) override;
  std::optional<sync_result> sync(sync_callback) override { return sync_result{{}, take_received()}; }
  void stage_snapshot(raft::snapshot_part part, sync_callback on_done) override {
    on_done({{}, local_stager_.write(std::move(part))});
  }
  /// The snapshot that `apply` has completed since the last call, if any.
  raft::staged_snapshot take_received() { return std::exchange(received_, {}); }

  /// Accessors for tests and invariant checkers.
  const raft::hard_state& hard_state() const { return hard_state_; }
  /// The index of the last entry, or of the snapshot if the log is empty.
  log_index last_index() const;
  /// Whether this entry is in the log or covered by the snapshot.
  bool contains(log_index index, term_number term) const;

 private:
  raft::hard_state hard_state_;
  raft::snapshot_ptr snapshot_;
  std::deque<raft::entry_ptr> entries_;
  log_index commit_;
  raft::discarded_entries discarded_;
  raft::memory_stager local_stager_, received_stager_;
  raft::staged_snapshot received_;
};

} // namespace troupe::actors
