#include "actors/disk/disk_log.hpp"

#include "actors/disk/metadata_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::disk {

// ---- recovery

disk_log::disk_log(file_system& files, const log_identity& identity, log_options options)
    : files_(files), options_(options), self_(identity.self) {
  const bool has_identity = verify_identity(identity);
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
    throw disk_error(fmt::format("{}: the log belongs to replica {}, not {}", files_.path_of(identity_name),
                                 to_string(found.self), to_string(identity.self)));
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

/// Syncs the recovered tail, which the previous process may have left unsynced, and starts a new segment.
void disk_log::open(recovery_result recovery) {
  for (const auto& info : recovery.segments)
    segments_.push_back({info.number, info.last_entry});
  if (!recovery.segments.empty()) {
    const auto& last = recovery.segments.back();
    const auto name = segment_name(last.number);
    if (recovery.torn_at)
      warnings_.push_back(fmt::format("{}: truncated at byte {}: discarded {} bytes of a torn write",
                                      files_.path_of(name), last.bytes, recovery.torn_bytes));
    // Zero the tail but keep the length: recovery treats a short last segment as damaged.
    files_.write(name, last.bytes, std::string(recovery.torn_bytes, '\0'));
    files_.sync(name);
    // The segment's directory entry may have survived a process crash without being durable.
    files_.sync_directory();
  }
  for (const auto& name : recovery.obsolete_files)
    files_.remove(name);
  next_batch_.hard_state = stored_hard_state_ = recovery.state.hard_state;
  stored_base_ = recovery.base;
  keep_after_ = recovery.base.index;
  index_ = recovery.index;
  next_batch_.commit = stored_commit_ = taken_commit_ = recovery.state.commit;
  terms_ = recovery.state.terms();
  stored_end_ = end();
  begin_segment(segments_.empty() ? 1 : segments_.back().number + 1);
  if (!recovery.segments.empty())
    files_.truncate(segment_name(recovery.segments.back().number), recovery.segments.back().bytes);
  while (has_compacted_segment())
    remove_compacted_segment();
  recovered_state_ = std::move(recovery.state);
}

// ---- logical log

void disk_log::apply_snapshot(const raft::snapshot_ptr& snapshot) {
  const position last = last_included(*snapshot);
  const bool keeps_suffix = terms_.term_at(last.index) == last.term;
  write_record(snapshot_record{last, keeps_suffix}, next_batch_.records);
  next_batch_.snapshots.push_back(snapshot);
  if (keeps_suffix)
    terms_.compact(last.index);
  else
    terms_ = raft::term_index(last.index, last.term);
}

void disk_log::apply(raft::storage_write write) {
  if (write.received_part)
    next_batch_.received_parts.push_back(std::move(*write.received_part));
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
  for (const auto& entry : write.entries) {
    terms_.extend(entry->index, entry->term);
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
  auto taken = std::exchange(next_batch_, {});
  taken.end = end();
  next_batch_.hard_state = taken.hard_state;
  next_batch_.commit = taken.commit;
  return taken;
}

// ---- file I/O

raft::staged_snapshot disk_log::write_batch(const batch& pending) {
  if (failed_)
    throw disk_error("the log is not writable after an earlier error");
  failed_ = true;                                // cleared on success
  for (const auto& snapshot : pending.snapshots) // must be durable before its record is
    publish_snapshot(*snapshot);
  if (!pending.records.empty())
    append(pending);
  segments_.back().last_entry = std::max(segments_.back().last_entry, pending.last_entry);
  stored_hard_state_ = pending.hard_state;
  stored_commit_ = pending.commit;
  stored_end_ = pending.end;
  // Until the record is durable, recovery needs the old files.
  for (const auto& snapshot : pending.snapshots) {
    remove_snapshot(std::exchange(stored_base_, last_included(*snapshot)));
    keep_after_ = std::min(pending.keep_after, stored_base_.index);
  }
  raft::staged_snapshot received;
  for (const auto& part : pending.received_parts)
    if (auto staged = received_stager_.write(part); staged.data)
      received = std::move(staged);
  failed_ = false;
  return received;
}

void disk_log::append(const batch& pending) {
  const auto& records = pending.records;
  // Roll over instead of growing the file: recover.cpp treats unexpected growth as damage.
  const auto end = offset_ + batch_record_bytes + records.size();
  if (end > options_.segment_bytes && offset_ > segment_header_bytes) {
    files_.sync(segment_name(segments_.back().number)); // only the last segment may have a torn marker
    begin_segment(segments_.back().number + 1);
  }
  const auto name = segment_name(segments_.back().number);
  std::string bytes;
  bytes.reserve(batch_record_bytes + records.size());
  write_record(batch_record{segments_.back().number, offset_}, bytes);
  bytes += records;
  files_.write(name, offset_, bytes);
  files_.sync(name);
  ++syncs_;
  index_->add(segments_.back().number, offset_ + batch_record_bytes, pending.entries);
  offset_ += bytes.size();
  mark_durable();
}

void disk_log::mark_clean_shutdown() {
  write_metadata(files_, shutdown_marker{segments_.back().number, offset_});
}

// ---- snapshots

void disk_log::publish_snapshot(const raft::snapshot& snapshot) {
  auto staged = std::dynamic_pointer_cast<const snapshot_file>(snapshot.data);
  if (!staged || !staged->is_staged_in(files_))
    staged = std::static_pointer_cast<const snapshot_file>(copied_stager_.copy(*snapshot.data));
  staged->publish(snapshot);
  ++syncs_;
}

void disk_log::remove_snapshot(position last) {
  if (last != position{})
    files_.remove(snapshot_name(last));
}

// ---- segments

void disk_log::write_atomically(const std::string& name, std::string_view bytes, std::size_t reserved_bytes) {
  const auto temporary = name + std::string(temporary_suffix);
  files_.create(temporary, reserved_bytes);
  files_.write(temporary, 0, bytes);
  files_.sync(temporary);
  files_.rename(temporary, name);
  files_.sync_directory();
  ++syncs_;
}

/// The first batch repeats the state that recovery needs once all earlier segments are removed.
void disk_log::begin_segment(std::uint64_t number) {
  auto bytes = segment_header(number, self_, options_.segment_bytes);
  write_record(batch_record{number, bytes.size()}, bytes);
  write_record(base_record{stored_base_, stored_end_}, bytes);
  write_record(stored_hard_state_, bytes);
  write_record(commit_record{stored_commit_}, bytes);
  write_atomically(segment_name(number), bytes, options_.segment_bytes);
  offset_ = bytes.size();
  if (!segments_.empty())
    files_.write(segment_name(segments_.back().number), sealed_marker_offset, sealed_marker);
  segments_.push_back({number, {}});
}

/// Writes the next batch's header in advance, without a sync. It proves that the preceding data was durable,
/// so that damage there is not mistaken for a torn write.
void disk_log::mark_durable() {
  std::string marker;
  write_record(batch_record{segments_.back().number, offset_}, marker);
  files_.write(segment_name(segments_.back().number), offset_, marker);
}

/// Removes the oldest and syncs, so that a crash cannot leave a gap.
void disk_log::remove_compacted_segment() {
  failed_ = true; // cleared on success
  index_->remove(segments_.front().number);
  files_.remove(segment_name(segments_.front().number));
  files_.sync_directory();
  segments_.pop_front();
  failed_ = false;
}

} // namespace troupe::disk
