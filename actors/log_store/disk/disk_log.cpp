#include "actors/log_store/disk/disk_log.hpp"

#include "actors/log_store/disk/metadata_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::disk {

// ---- recovery

disk_log::disk_log(file_system& files, const owner& who, log_options options)
    : files_(files), options_(options), self_(who.self) {
  const bool has_owner = is_of(who);
  auto r = recover(files_, self_);
  require_begun(r, has_owner);
  open(std::move(r));
  // Written last, so that a log without an identity file is unused, and one with it has a segment.
  if (!has_owner)
    write_whole(identity_name, identity_text(who));
}

bool disk_log::is_of(const owner& who) {
  const auto names = files_.list();
  if (std::find(names.begin(), names.end(), identity_name) == names.end())
    return false;
  const auto found = read_identity(files_);
  if (found.self != who.self)
    throw disk_error(fmt::format("{}: the log belongs to replica {}, not {}", files_.path_of(identity_name),
                                 to_string(found.self), to_string(who.self)));
  if (found.cluster != who.cluster)
    throw disk_error(fmt::format("{}: the log has initial members {}, not {}", files_.path_of(identity_name),
                                 names_of(found.cluster), names_of(who.cluster)));
  if (found.cluster_name != who.cluster_name)
    throw disk_error(fmt::format("{}: the log belongs to cluster {}, not {}", files_.path_of(identity_name),
                                 found.cluster_name, who.cluster_name));
  return true;
}

void disk_log::require_begun(const recovered& r, bool has_owner) {
  if (has_owner && r.segments.empty())
    refuse_missing(files_, segment_name(1), "as are all other segments");
  if (!has_owner && !r.is_unused())
    refuse_missing(files_, identity_name, "although a log exists");
}

/// Syncs the recovered tail, which the previous process may have left unsynced, and starts a new segment.
void disk_log::open(recovered r) {
  for (const auto& s : r.segments)
    segments_.push_back({s.number, s.last_entry});
  if (!r.segments.empty()) {
    const auto& last = r.segments.back();
    const auto name = segment_name(last.number);
    if (r.torn_at)
      remarks_.push_back(fmt::format("{}: truncated at byte {}: discarded {} bytes of a torn write",
                                     files_.path_of(name), last.bytes, r.torn_bytes));
    // Zero the tail but keep the length: recovery treats a short last segment as damaged.
    files_.write(name, last.bytes, std::string(r.torn_bytes, '\0'));
    files_.sync(name);
    // The segment's directory entry may have survived a process crash without being durable.
    files_.sync_directory();
  }
  for (const auto& name : r.leftovers)
    files_.remove(name);
  next_.hard_state = stored_hard_state_ = r.state.hard_state;
  stored_base_ = r.base;
  base_ = r.base.index;
  next_.commit = stored_commit_ = taken_commit_ = r.state.commit;
  last_index_ = r.base.index;
  if (r.base != position{})
    terms_.push_back({r.base.index, r.base.term});
  for (const auto& e : r.state.entries)
    note_entry(*e);
  stored_end_ = end();
  begin_segment(segments_.empty() ? 1 : segments_.back().number + 1);
  if (!r.segments.empty())
    files_.truncate(segment_name(r.segments.back().number), r.segments.back().bytes);
  remove_superseded();
  found_ = std::move(r.state);
}

// ---- logical log

void disk_log::note_entry(const raft::entry& e) {
  if (terms_.empty() || terms_.back().term != e.term)
    terms_.push_back({e.index, e.term});
  last_index_ = e.index;
}

void disk_log::truncate(log_index behind) {
  while (!terms_.empty() && terms_.back().first > behind)
    terms_.pop_back();
  last_index_ = std::min(last_index_, behind);
}

term_number disk_log::term_at(log_index index) const {
  if (index > last_index_)
    return {};
  const auto after =
      std::find_if(terms_.rbegin(), terms_.rend(), [&](const auto& s) { return s.first <= index; });
  return after == terms_.rend() ? term_number{} : after->term;
}

void disk_log::note_snapshot(const raft::snapshot_ptr& s) {
  const position last = last_of(*s);
  base_ = last.index;
  if (term_at(last.index) == last.term) {
    next_.own = s;
  } else {
    write_record(snapshot_record{last, false}, next_.records);
    next_.installed.push_back(s);
    next_.own = nullptr;
    terms_.clear();
    last_index_ = last.index;
  }
  while (terms_.size() > 1 && terms_[1].first <= last.index)
    terms_.pop_front();
  if (terms_.empty())
    terms_.push_back({last.index, last.term});
  terms_.front() = {last.index, last.term};
}

void disk_log::apply(const raft::storage_write& w) {
  // The hard state precedes the entries: a replica that recovered an entry but not its term could vote twice
  // in that term.
  if (w.hard_state) {
    next_.hard_state = *w.hard_state;
    write_record(*w.hard_state, next_.records);
  }
  if (w.snapshot && w.snapshot->last_index > base_)
    note_snapshot(w.snapshot);
  if (w.truncate_behind && *w.truncate_behind < last_index_) {
    truncate(*w.truncate_behind);
    write_record(truncate_record{*w.truncate_behind}, next_.records);
  }
  for (const auto& e : w.entries) {
    note_entry(*e);
    write_record(entry_record{e}, next_.records);
    next_.last_entry = std::max(next_.last_entry, e->index);
  }
  next_.commit = std::max(next_.commit, w.commit);
}

batch disk_log::take_batch() {
  // The commit record comes last, so that it cannot survive a crash without its entries.
  if (next_.commit > taken_commit_)
    write_record(commit_record{next_.commit}, next_.records);
  taken_commit_ = next_.commit;
  auto taken = std::exchange(next_, {});
  taken.end = end();
  next_.hard_state = taken.hard_state;
  next_.commit = taken.commit;
  return taken;
}

// ---- file I/O

void disk_log::store(const batch& b) {
  if (failed_)
    throw disk_error("the log is not writable after an earlier error");
  failed_ = true; // cleared on success
  if (!b.installed.empty())
    drop_drafts();
  for (const auto& s : b.installed)
    store_installed(s);
  if (!b.records.empty())
    append(b.records);
  segments_.back().last_entry = std::max(segments_.back().last_entry, b.last_entry);
  stored_hard_state_ = b.hard_state;
  stored_commit_ = b.commit;
  stored_end_ = b.end;
  if (!b.installed.empty()) {
    const auto before = std::exchange(stored_base_, last_of(*b.installed.back()));
    remove_superseded();
    remove_snapshot(before);
    for (const auto& s : b.installed)
      remove_snapshot(last_of(*s));
  }
  if (b.own)
    next_draft_ = b.own;
  failed_ = false;
}

void disk_log::append(const std::string& records) {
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
  bytes_written_ += bytes.size();
  offset_ += bytes.size();
  mark_durable();
}

void disk_log::mark_clean_shutdown() {
  write_metadata(files_, shutdown_marker{segments_.back().number, offset_});
}

// ---- snapshots

void disk_log::write_draft() {
  failed_ = true; // cleared on success
  if (!draft_)
    draft_.emplace(files_, std::exchange(next_draft_, nullptr));
  else if (!draft_->is_written())
    write_piece(*draft_);
  else
    begin_behind_draft();
  failed_ = false;
}

/// Old files are removed only once the snapshot record is durable. Until then recovery needs them.
void disk_log::begin_behind_draft() {
  finish(*draft_);
  std::string records;
  write_record(snapshot_record{draft_->last(), true}, records);
  append(records);
  const auto before = std::exchange(stored_base_, draft_->last());
  draft_.reset();
  remove_superseded();
  remove_snapshot(before);
}

/// Must complete before the snapshot's log record is written.
void disk_log::store_installed(const raft::snapshot_ptr& s) {
  snapshot_draft d(files_, s);
  while (!d.is_written())
    write_piece(d);
  finish(d);
}

void disk_log::write_piece(snapshot_draft& d) {
  const auto before = d.durable_bytes();
  d.write_piece(options_.snapshot_piece_bytes);
  bytes_written_ += d.durable_bytes() - before;
  ++syncs_;
}

void disk_log::finish(snapshot_draft& d) {
  d.finish();
  ++syncs_;
}

/// An installed snapshot makes pending local snapshots obsolete.
void disk_log::drop_drafts() {
  if (draft_)
    draft_->drop();
  draft_.reset();
  next_draft_ = nullptr;
}

// ---- segments

void disk_log::write_whole(const std::string& name, std::string_view bytes, std::size_t reserved_bytes) {
  const auto draft = name + std::string(unfinished);
  files_.create(draft, reserved_bytes);
  files_.write(draft, 0, bytes);
  files_.sync(draft);
  files_.rename(draft, name);
  files_.sync_directory();
  ++syncs_;
  bytes_written_ += bytes.size();
}

/// The first batch repeats the state that recovery needs once all earlier segments are removed.
void disk_log::begin_segment(std::uint64_t number) {
  auto bytes = segment_header(number, self_, options_.segment_bytes);
  write_record(batch_record{number, bytes.size()}, bytes);
  write_record(base_record{stored_base_, stored_end_}, bytes);
  write_record(stored_hard_state_, bytes);
  write_record(commit_record{stored_commit_}, bytes);
  write_whole(segment_name(number), bytes, options_.segment_bytes);
  offset_ = bytes.size();
  if (!segments_.empty())
    files_.write(segment_name(segments_.back().number), followed_mark_offset, followed_mark);
  segments_.push_back({number, {}});
}

/// Writes the next batch's header in advance, without a sync. It proves that the preceding data was durable,
/// so that damage there is not mistaken for a torn write.
void disk_log::mark_durable() {
  std::string mark;
  write_record(batch_record{segments_.back().number, offset_}, mark);
  files_.write(segment_name(segments_.back().number), offset_, mark);
}

/// Removes the oldest first and syncs after each, so that a crash cannot leave a gap.
void disk_log::remove_superseded() {
  while (segments_.size() > 1 && segments_.front().last_entry <= stored_base_.index) {
    files_.remove(segment_name(segments_.front().number));
    files_.sync_directory();
    segments_.pop_front();
  }
}

/// Never removes the current snapshot.
void disk_log::remove_snapshot(position last) {
  if (last != position{} && last != stored_base_)
    files_.remove(snapshot_name(last));
}

} // namespace troupe::disk
