#pragma once

#include "actors/disk/recover.hpp"
#include "actors/disk/segment_index.hpp"
#include "actors/disk/storage.hpp"

namespace troupe::disk {

/// The writes applied since the last `disk_log::take_batch`. They share one sync.
struct batch {
  std::string records;
  raft::hard_state hard_state;         ///< after this batch
  position end;                        ///< the last log position after this batch
  log_index commit;                    ///< the highest known commit index
  log_index last_entry;                ///< the highest entry index in this batch; 0 if none
  std::vector<entry_location> entries; ///< with offsets in `records`
  /// The snapshots that `records` refer to. All are published, because a crash may tear the batch after any
  /// of their records.
  std::vector<raft::snapshot_ptr> snapshots;
  log_index keep_after; ///< see raft::storage_write; belongs to the last of `snapshots`
  std::vector<raft::snapshot_part> received_parts;
  log_index unchanged_up_to{UINT64_MAX}; ///< `records` neither add nor remove an entry up to this index
  bool is_retry = false;                 ///< it did not fit before
  bool may_use_catch_up_room = false;    ///< it has, or has had, a snapshot
  bool has_data = false;                 ///< it has an entry that is neither a no-op nor a configuration
};

/// Returns an empty batch that follows `earlier`.
batch batch_after(const batch& earlier);
void add_received_part(batch& to, raft::snapshot_part part);
void append_batch(batch& to, batch later);
/// Overwrites the hard states and commit indexes that a later batch has overtaken, because neither may
/// decrease.
void update_older_records(std::string& records, const batch& later);
/// Reduces a batch to its entries after `base`, once its hard state and its snapshots are stored.
/// @param stored_end  the last index on the disk
void keep_entries_after(batch& pending, log_index base, log_index stored_end);

} // namespace troupe::disk
