#include "actors/disk/disk_log.hpp"

#include "actors/disk/metadata_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::disk {

namespace {

/// Returns false if the disk was too full for the work.
template <class Work>
bool try_if_room(Work&& work) {
  try {
    work();
    return true;
  } catch (const disk_full&) {
    return false;
  }
}

/// Repeats the work for as long as history can give way. The free space alone would not reveal a quota.
template <class Work>
auto retry_without_history(file_system& files, std::uint64_t step_bytes, Work&& work) {
  for (;;)
    try {
      return work();
    } catch (const disk_full&) {
      if (!files.drop_history(step_bytes))
        throw;
    }
}

} // namespace

// ---- recovery

disk_log::disk_log(file_system& files, const log_identity& identity, log_options options)
    : files_(files), options_(options), self_(identity.self) {
  const bool has_identity = verify_identity(identity);
  files_.flush_cache();
  auto recovery = recover(files_, self_, options_.max_recovered_bytes);
  check_initialized(recovery, has_identity);
  open(std::move(recovery));
  // Written last, so that a log without an identity file is unused, and one with it has a segment.
  if (!has_identity)
    write_atomically(identity_name, format_identity(identity));
}

bool disk_log::verify_identity(const log_identity& identity) {
  const auto names = files_.list();
  if (std::find(names.begin(), names.end(), identity_name) == names.end())
    return false;
  const auto found = read_identity(files_);
  if (found.self != identity.self)
    throw disk_error(
        fmt::format("{}: the log belongs to replica {}, not {}; each replica needs a directory of its own",
                    files_.path_of(identity_name), to_string(found.self), to_string(identity.self)));
  if (found.cluster != identity.cluster)
    throw disk_error(fmt::format("{}: the log has initial members {}, not {}", files_.path_of(identity_name),
                                 format_members(found.cluster), format_members(identity.cluster)));
  if (found.cluster_name != identity.cluster_name)
    throw disk_error(fmt::format("{}: the log belongs to cluster {}, not {}", files_.path_of(identity_name),
                                 found.cluster_name, identity.cluster_name));
  return true;
}

void disk_log::check_initialized(const recovery_result& recovery, bool has_identity) {
  if (has_identity && recovery.segments.empty())
    throw_missing(files_, segment_name(1), "as are all other segments");
  if (!has_identity && !recovery.is_unused())
    throw_missing(files_, identity_name, "although a log exists");
}

/// Writes the last batch again, because a cache cannot drop a page that another process has mapped. Then
/// starts a new segment.
void disk_log::open(recovery_result recovery) {
  for (const auto& info : recovery.segments)
    segments_.push_back({info.number, segment_name(info.number), info.last_entry, info.key, info.file_bytes});
  if (!recovery.segments.empty()) {
    const auto& last = recovery.segments.back();
    const auto& name = segments_.back().name;
    if (recovery.torn_at)
      warnings_.push_back(fmt::format("{}: truncated at byte {}: discarded {} bytes of a torn write",
                                      files_.path_of(name), last.bytes, recovery.torn_bytes));
    offset_ = last.bytes;
    torn_bytes_ = recovery.torn_bytes;
    const auto last_batch = files_.open(name)->read(last.last_batch_offset, offset_ - last.last_batch_offset);
    try_if_room([&] { files_.write(name, last.last_batch_offset, last_batch); });
    files_.sync(name);
  }
  for (const auto& name : recovery.obsolete_files)
    try_if_room([&] { files_.remove(name); });
  next_batch_.hard_state = stored_hard_state_ = recovery.state.hard_state;
  stored_base_ = recovery.base;
  stored_base_bytes_ = recovery.state.snapshot ? recovery.state.snapshot->data->stored_size() : 0;
  keep_after_ = recovery.base.index;
  index_ = recovery.index;
  next_batch_.commit = stored_commit_ = taken_commit_ = recovery.state.commit;
  terms_ = recovery.state.terms();
  stored_end_ = end();
  if (segments_.empty())
    begin_segment(1, 0);
  else
    leave_recovered_segment();
  while (has_compacted_segment())
    remove_compacted_segment();
  report_log_space();
  recovered_state_ = std::move(recovery.state);
}

/// On a full disk, the log continues in the recovered segment instead. So it does after many starts without a
/// snapshot, or each further start would have one more file to read.
void disk_log::leave_recovered_segment() {
  constexpr std::ptrdiff_t max_short_segments = 16;
  const auto is_short = [this](const segment& each) { return each.file_bytes < options_.segment_bytes / 2; };
  if (std::ranges::count_if(segments_, is_short) >= max_short_segments)
    return void(try_if_room([this] { clear_torn_tail(); }));
  const auto number = segments_.back().number;
  const auto used_bytes = offset_;
  try {
    clear_torn_tail();
    begin_segment(number + 1, 0);
  } catch (const disk_full& error) {
    warnings_.push_back(fmt::format("{}; the log continues in {}", error.what(), segment_name(number)));
    return;
  }
  if (try_if_room([&] { files_.truncate(segment_name(number), used_bytes); }))
    segments_[segments_.size() - 2].file_bytes = used_bytes;
}

// ---- logical log

namespace {

/// An upper bound on the records of these entries, and of the commit record that may follow them.
std::size_t record_bytes(const std::vector<raft::entry_ptr>& entries) {
  constexpr std::size_t max_overhead_bytes = 64;
  std::size_t bytes = max_overhead_bytes;
  for (const auto& entry : entries)
    bytes += max_overhead_bytes + raft::encoded_bytes(entry->payload);
  return bytes;
}

} // namespace

void disk_log::apply_snapshot(const raft::snapshot_ptr& snapshot) {
  const position last = last_included(*snapshot);
  const bool keeps_suffix = terms_.term_at(last.index) == last.term;
  write_record(snapshot_record{last, keeps_suffix}, next_batch_.records);
  next_batch_.snapshots.push_back(snapshot);
  next_batch_.may_use_catch_up_room = true;
  if (keeps_suffix) {
    terms_.compact(last.index);
  } else {
    terms_ = raft::term_index(last.index, last.term);
    next_batch_.unchanged_up_to = {};
  }
}

void disk_log::apply(raft::storage_write write) {
  if (write.received_part)
    add_received_part(next_batch_, std::move(*write.received_part));
  // The hard state precedes the entries: a replica that recovered an entry but not its term could vote twice
  // in that term.
  if (write.hard_state) {
    next_batch_.hard_state = *write.hard_state;
    write_record(*write.hard_state, next_batch_.records);
  }
  if (write.snapshot && write.snapshot->last_index > terms_.base_index()) {
    apply_snapshot(write.snapshot);
    next_batch_.keep_after = write.keep_after.value_or(write.snapshot->last_index);
  }
  if (write.truncate_after && *write.truncate_after < terms_.last_index()) {
    terms_.truncate_after(*write.truncate_after);
    write_record(truncate_record{*write.truncate_after}, next_batch_.records);
  }
  if (write.truncate_after || !write.entries.empty())
    next_batch_.unchanged_up_to = std::min(next_batch_.unchanged_up_to, terms_.last_index());
  next_batch_.records.reserve(next_batch_.records.size() + record_bytes(write.entries));
  for (const auto& entry : write.entries) {
    terms_.extend(entry->index, entry->term);
    next_batch_.has_data |= std::holds_alternative<raft::entry_data>(entry->payload);
    const auto offset = next_batch_.records.size();
    write_record(entry_record{entry}, next_batch_.records);
    next_batch_.entries.push_back({entry->index, offset, next_batch_.records.size() - offset});
    next_batch_.last_entry = std::max(next_batch_.last_entry, entry->index);
  }
  next_batch_.commit = std::max(next_batch_.commit, write.commit);
}

batch disk_log::take_batch() {
  // The commit record comes last, so that it cannot survive a crash without its entries.
  if (next_batch_.commit > taken_commit_)
    write_record(commit_record{next_batch_.commit}, next_batch_.records);
  taken_commit_ = next_batch_.commit;
  next_batch_.end = end();
  return std::exchange(next_batch_, batch_after(next_batch_));
}

batch disk_log::retry_batch(batch stalled) {
  if (next_batch_.hard_state != stalled.hard_state || !next_batch_.snapshots.empty() ||
      !next_batch_.received_parts.empty())
    append_batch(stalled, take_batch());
  stalled.is_retry = true;
  return stalled;
}

// ---- file I/O

raft::staged_snapshot disk_log::write_batch(batch pending) {
  auto result = try_write_batch(pending);
  if (result.is_full)
    throw disk_full(result.error);
  return std::move(result.staged);
}

actors::sync_result disk_log::try_write_batch(batch& pending) {
  if (failed_)
    throw disk_error("the log is not writable after an earlier error");
  failed_ = true; // cleared on success, and if the disk is only full
  is_removal_postponed_ = false;
  actors::sync_result result;
  try {
    retry_without_history(files_, options_.segment_bytes, [&] { resume_batch(pending); });
  } catch (const disk_full& error) {
    result = {error.what(), {}, true};
    // A transfer does not wait for the entries before it, which its snapshot is going to replace.
    result.has_stored_parts =
        try_if_room([&] { store_received_parts(pending); }) && pending.hard_state == stored_hard_state_;
  }
  if (!result.is_full || result.has_stored_parts)
    result.staged = std::exchange(progress_.received, {});
  failed_ = false;
  report_log_space();
  const std::lock_guard lock(space_mutex_);
  space_.is_stalled = result.is_full && !has_compacted_segment(); // their removal may make room
  return result;
}

/// Removes from the batch what it has stored, so that a retry continues with the rest.
void disk_log::resume_batch(batch& pending) {
  if (!pending.is_retry || (pending.hard_state == stored_hard_state_ && pending.snapshots.empty())) {
    store_records(pending);
  } else if (torn_bytes_ > 0 || !try_if_room([&] { store_records(pending); })) {
    store_ahead_of_entries(pending);
    store_records(pending);
  }
  pending.received_parts = std::exchange(pending, batch_after(pending)).received_parts;
  store_received_parts(pending);
}

/// Stores the hard state and the newest snapshot of a batch that did not fit, and drops the entries that this
/// snapshot covers. Otherwise those entries would block the only write that can make room.
///
/// The order is safe, because none of the entries has been acknowledged, and a snapshot has only committed
/// ones. After a crash, the replica looks as if the entries had never arrived, and the snapshot had come from
/// the leader.
void disk_log::store_ahead_of_entries(batch& pending) {
  auto ahead = batch_after(pending);
  ahead.end = stored_end_;
  ahead.commit =
      std::max(stored_commit_, std::min({pending.commit, pending.unchanged_up_to, stored_end_.index}));
  write_record(pending.hard_state, ahead.records);
  write_record(commit_record{ahead.commit}, ahead.records);
  if (!pending.snapshots.empty()) {
    const position last = last_included(*pending.snapshots.back());
    const bool is_last_stored = last.index <= pending.unchanged_up_to;
    if (!is_last_stored && pending.keep_after < last.index) { // Raft expects to read those entries back
      if (pending.hard_state != stored_hard_state_) {
        store_records(ahead);
        update_older_records(pending.records, ahead);
      }
      return;
    }
    write_record(snapshot_record{last, is_last_stored}, ahead.records);
    ahead.end = is_last_stored ? stored_end_ : last;
    ahead.snapshots = pending.snapshots;
    ahead.keep_after = pending.keep_after;
  }
  store_records(ahead);
  keep_entries_after(pending, stored_base_.index, stored_end_.index);
}

void disk_log::store_received_parts(batch& pending) {
  for (auto& parts = pending.received_parts; !parts.empty(); parts.erase(parts.begin()))
    if (auto staged = received_stager_.write(parts.front()); staged.data)
      progress_.received = std::move(staged);
}

void disk_log::store_records(const batch& pending) {
  // A snapshot must be durable before its record is.
  for (auto& next = progress_.published_snapshots; next < pending.snapshots.size(); ++next)
    publish_snapshot(*pending.snapshots[next]);
  if (!pending.records.empty())
    append(pending);
  segments_.back().last_entry = std::max(segments_.back().last_entry, pending.last_entry);
  stored_hard_state_ = pending.hard_state;
  stored_commit_ = pending.commit;
  stored_end_ = pending.end;
  if (!pending.snapshots.empty())
    progress_.published_snapshots = 0;
  // Until the record is durable, recovery needs the old files.
  for (const auto& snapshot : pending.snapshots) {
    remove_snapshot(std::exchange(stored_base_, last_included(*snapshot)));
    stored_base_bytes_ = snapshot->data->stored_size();
    keep_after_ = std::min(pending.keep_after, stored_base_.index);
  }
}

void disk_log::append(const batch& pending) {
  const auto& records = pending.records;
  clear_torn_tail();
  // Roll over instead of growing the file: recover.cpp treats growth as damage.
  const auto batch_bytes = batch_record_bytes + records.size();
  if (offset_ + batch_bytes + batch_record_bytes > segments_.back().file_bytes) {
    if (is_marker_due_)
      mark_durable();
    files_.sync(segments_.back().name); // only the last segment may have a torn marker
    // Waiting helps only if there are committed entries that a further snapshot can replace.
    const auto covered =
        pending.snapshots.empty() ? stored_base_.index : pending.snapshots.back()->last_index;
    begin_segment(segments_.back().number + 1, batch_bytes, bytes_to_keep_free(pending),
                  pending.has_data && pending.commit > covered);
  }
  const auto& name = segments_.back().name;
  // Copying a small batch saves a system call. For a large one, the copy costs more.
  constexpr std::size_t max_copied_bytes = 128 << 10;
  const bool is_copied = records.size() <= max_copied_bytes;
  std::string bytes;
  bytes.reserve(is_copied ? batch_bytes : batch_record_bytes);
  write_record(batch_record{segments_.back().key, offset_}, bytes);
  if (is_copied)
    bytes += records;
  torn_bytes_ = batch_bytes; // on a copy-on-write file system, even preallocated space can run out
  files_.write(name, offset_, bytes);
  if (!is_copied)
    files_.write(name, offset_ + batch_record_bytes, records);
  files_.sync(name);
  ++syncs_;
  torn_bytes_ = 0;
  index_->add(segments_.back().number, offset_ + batch_record_bytes, pending.entries);
  offset_ += batch_bytes;
  is_marker_due_ = true;
  if (!options_.defers_markers)
    mark_durable();
}

/// Zeroes the tail but keeps the length: recovery treats a short last segment as damaged.
void disk_log::clear_torn_tail() {
  if (torn_bytes_ == 0)
    return;
  const auto& name = segments_.back().name;
  torn_bytes_ =
      files_.open(name)->read(offset_, torn_bytes_).find_last_not_of('\0') + 1; // zeros can need room too
  files_.write(name, offset_, std::string(torn_bytes_, '\0'));
  files_.sync(name);
  torn_bytes_ = 0;
}

void disk_log::mark_clean_shutdown() {
  write_metadata(files_, shutdown_marker{segments_.back().number, offset_});
}

// ---- snapshots

void disk_log::publish_snapshot(const raft::snapshot& snapshot) {
  auto staged = std::dynamic_pointer_cast<const snapshot_file>(snapshot.data);
  if (!staged || !staged->is_staged_in(files_)) {
    if (!progress_.copy)
      progress_.copy = copied_stager_.copy(*snapshot.data);
    staged = std::static_pointer_cast<const snapshot_file>(progress_.copy);
  }
  staged->publish(snapshot);
  progress_.copy = nullptr;
  ++syncs_;
}

/// If even the removal needs space, the file stays until the next start.
void disk_log::remove_snapshot(position last) {
  if (last != position{})
    try_if_room([&] { files_.remove(snapshot_name(last)); });
}

raft::staged_snapshot disk_log::stage_snapshot(const raft::snapshot_part& part) {
  if (part.offset == 0)
    local_failure_.reset();
  if (local_failure_)
    throw disk_full(*local_failure_);
  raft::staged_snapshot staged{part.last_index};
  try {
    if (part.offset == 0 && part.data.empty() && !part.is_last)
      local_stager_.discard();
    else
      staged = write_local_part(part);
  } catch (const disk_full& error) {
    local_failure_ = error.what();
    local_stager_.discard();
    report_local_space(staged);
    throw;
  }
  report_local_space(staged);
  return staged;
}

/// A small snapshot may take the last of the space, because publishing it is what frees the log. A large one
/// must leave the log a segment, which includes the unused part of the active one.
raft::staged_snapshot disk_log::write_local_part(const raft::snapshot_part& part) {
  const auto segment_bytes = options_.segment_bytes;
  auto staged = retry_without_history(files_, segment_bytes, [&] { return local_stager_.write(part); });
  const auto bytes = staged.data ? staged.data->stored_size() : local_stager_.unfinished_bytes();
  const auto needed = segment_bytes - std::min<std::uint64_t>(segment_bytes, last_report().log_bytes);
  if (bytes > segment_bytes / 4 && files_.make_room(needed) < needed)
    throw disk_full(files_.path_of("") + ": the snapshot would leave no space for the log");
  return staged;
}

// ---- segments

void disk_log::write_atomically(const std::string& name, std::string_view bytes, std::size_t reserved_bytes) {
  const auto temporary = name + std::string(temporary_suffix);
  try {
    files_.create(temporary, reserved_bytes);
    files_.write(temporary, 0, bytes);
    files_.sync(temporary);
    files_.rename(temporary, name);
  } catch (const disk_full&) {
    if (file_exists(files_, temporary))
      files_.remove(temporary);
    throw;
  }
  files_.sync_directory();
  ++syncs_;
}

/// The first batch repeats the state that recovery needs once all earlier segments are removed. The segment
/// has room for `batch_bytes` more, and for their marker.
void disk_log::begin_segment(std::uint64_t number, std::size_t batch_bytes, std::uint64_t kept_bytes,
                             bool may_wait) {
  const auto name = segment_name(number);
  const auto key = files_.random_key();
  std::string first;
  write_record(batch_record{key, segment_header_bytes}, first);
  write_record(base_record{stored_base_, stored_end_}, first);
  write_record(stored_hard_state_, first);
  write_record(commit_record{stored_commit_}, first);
  const auto used_bytes = segment_header_bytes + first.size();
  const auto needed_bytes = used_bytes + batch_bytes + batch_record_bytes;
  const auto file_bytes =
      limit_to_snapshot_room(choose_segment_bytes(name, needed_bytes, kept_bytes), needed_bytes, may_wait);
  write_atomically(name, segment_header(number, self_, file_bytes) + first, file_bytes);
  offset_ = used_bytes;
  // The seal only helps to detect the loss of the new segment, and any prefix of it is valid.
  if (!segments_.empty())
    try_if_room([&] { files_.write(segment_name(number - 1), sealed_marker_offset, sealed_marker); });
  segments_.push_back({number, name, {}, key, file_bytes});
}

/// Writes the next batch's header in advance, without a sync. It proves that the preceding data was durable,
/// so that damage there is not mistaken for a torn write.
void disk_log::mark_durable() {
  is_marker_due_ = false;
  std::string marker;
  write_record(batch_record{segments_.back().key, offset_}, marker);
  if (!try_if_room([&] { files_.write(segments_.back().name, offset_, marker); }))
    torn_bytes_ = marker.size();
}

void disk_log::write_due_marker() {
  if (!has_due_marker() || torn_bytes_ > 0) { // a torn batch begins with the same header
    is_marker_due_ = false;
    return;
  }
  failed_ = true; // cleared on success
  mark_durable();
  failed_ = false;
}

/// Removes the oldest and syncs, so that a crash cannot leave a gap.
void disk_log::remove_compacted_segment() {
  failed_ = true; // cleared on success
  index_->remove(segments_.front().number);
  is_removal_postponed_ = !try_if_room([&] { files_.remove(segments_.front().name); });
  if (!is_removal_postponed_) {
    files_.sync_directory();
    segments_.pop_front();
  }
  report_log_space();
  failed_ = false;
}

} // namespace troupe::disk
