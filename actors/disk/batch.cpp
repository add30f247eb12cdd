#include "actors/disk/batch.hpp"

#include <algorithm>
#include <utility>

namespace troupe::disk {

batch batch_after(const batch& earlier) {
  batch next;
  next.hard_state = earlier.hard_state;
  next.end = earlier.end;
  next.commit = earlier.commit;
  return next;
}

void add_received_part(batch& to, raft::snapshot_part part) {
  if (part.offset == 0)
    to.received_parts.clear(); // Raft has given up the earlier transfer
  to.received_parts.push_back(std::move(part));
}

void append_batch(batch& to, batch later) {
  for (const auto& entry : later.entries)
    to.entries.push_back({entry.index, to.records.size() + entry.offset, entry.bytes});
  to.records += later.records;
  to.hard_state = later.hard_state;
  to.end = later.end;
  to.commit = later.commit;
  to.last_entry = std::max(to.last_entry, later.last_entry);
  to.snapshots.insert(to.snapshots.end(), later.snapshots.begin(), later.snapshots.end());
  if (!later.snapshots.empty())
    to.keep_after = later.keep_after;
  for (auto& part : later.received_parts)
    add_received_part(to, std::move(part));
  to.unchanged_up_to = std::min(to.unchanged_up_to, later.unchanged_up_to);
  to.may_use_catch_up_room |= later.may_use_catch_up_room;
  to.has_data |= later.has_data;
}

void update_older_records(std::string& records, const batch& later) {
  for (std::size_t offset = 0; offset < records.size();) {
    const auto found = read_record(records, offset);
    std::string update; // has the size of the old record
    if (std::holds_alternative<raft::hard_state>(found.record.value()))
      write_record(later.hard_state, update);
    else if (const auto* const commit = std::get_if<commit_record>(&*found.record))
      write_record(commit_record{std::max(commit->index, later.commit)}, update);
    records.replace(offset, update.size(), update);
    offset += found.bytes;
  }
}

void keep_entries_after(batch& pending, log_index base, log_index stored_end) {
  pending.snapshots.clear();
  pending.unchanged_up_to = std::max(pending.unchanged_up_to, base);
  std::vector<entry_location> kept; // backwards, because the last record with an index is the valid one
  auto wanted = pending.end.index;
  for (auto entry = pending.entries.rbegin(); entry != pending.entries.rend() && wanted > base; ++entry)
    if (entry->index == wanted) {
      kept.push_back(*entry);
      wanted = wanted - 1;
    }
  const auto records = std::exchange(pending.records, {});
  pending.records.reserve(kept.empty() ? 0 : records.size() - kept.back().offset + 2 * batch_record_bytes);
  pending.entries.clear();
  pending.has_data &= !kept.empty();
  pending.last_entry = kept.empty() ? log_index{} : pending.end.index;
  if (pending.unchanged_up_to < stored_end)
    write_record(truncate_record{pending.unchanged_up_to}, pending.records);
  for (auto entry = kept.rbegin(); entry != kept.rend(); ++entry) {
    pending.entries.push_back({entry->index, pending.records.size(), entry->bytes});
    pending.records.append(records, entry->offset, entry->bytes);
  }
  write_record(commit_record{pending.commit}, pending.records);
}

} // namespace troupe::disk
