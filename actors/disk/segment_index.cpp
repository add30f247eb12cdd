#include "actors/disk/segment_index.hpp"

#include "actors/disk/recover.hpp"
#include "protocol/invariant.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::disk {

void segment_index::add(std::uint64_t segment, std::size_t base_offset,
                        std::span<const entry_location> entries) {
  constexpr std::size_t max_extent_bytes = 64 << 10;
  const std::lock_guard lock(mutex_);
  for (const auto& [index, offset, bytes] : entries) {
    const auto begin = base_offset + offset;
    if (auto* const last = extents_.empty() ? nullptr : &extents_.back();
        last && last->last + 1 == index && last->segment == segment &&
        begin + bytes - last->begin <= max_extent_bytes) {
      last->last = index;
      last->end = begin + bytes;
      continue;
    }
    while (!extents_.empty() && extents_.back().first >= index)
      extents_.pop_back();
    if (!extents_.empty())
      extents_.back().last = std::min(extents_.back().last, index - 1);
    extents_.push_back({index, index, segment, begin, begin + bytes});
  }
}

void segment_index::remove(std::uint64_t segment) {
  const std::lock_guard lock(mutex_);
  while (!extents_.empty() && extents_.front().segment <= segment)
    extents_.pop_front();
}

segment_index::extent segment_index::find(log_index index) const {
  const std::lock_guard lock(mutex_);
  const auto found = std::partition_point(extents_.begin(), extents_.end(),
                                          [index](const extent& range) { return range.last < index; });
  require(found != extents_.end() && found->first <= index, "entry {} is in no segment", index.value);
  return *found;
}

std::vector<raft::entry_ptr> segment_index::read_entries(log_index first) const {
  const auto range = find(first);
  const auto name = segment_name(range.segment);
  const auto source = files_.try_open(name);
  if (!source)
    return {};
  const auto bytes = source->read(range.begin, range.end - range.begin);
  std::vector<raft::entry_ptr> entries;
  std::size_t offset = 0;
  for (auto next = range.first; next <= range.last;) {
    const auto found = read_record(bytes, offset);
    const auto* const stored = found.record ? std::get_if<entry_record>(&*found.record) : nullptr;
    if (!found.record || (stored && stored->entry->index != next))
      throw log_damaged(fmt::format("{}: at byte {}: damaged record in synced data", files_.path_of(name),
                                    range.begin + offset));
    offset += found.bytes;
    if (!stored)
      continue;
    if (next >= first)
      entries.push_back(stored->entry);
    ++next;
  }
  return entries;
}

} // namespace troupe::disk
