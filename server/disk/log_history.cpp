#include "server/disk/log_history.hpp"

#include "actors/disk/retention.hpp"
#include "actors/disk/snapshot_file.hpp"
#include "protocol/overloaded.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::disk {

namespace {

/// Calls `access` with the file's current name. A running node can move the file to the history, or delete it
/// there, at any time. Returns an empty value if it is gone.
template <class Access>
auto access_retained(const file_system& files, const std::string& name, Access access) {
  for (const auto& candidate : {name, fmt::format("{}/{}", history_name, name)})
    try {
      return access(candidate);
    } catch (const disk_error&) {
      if (std::error_code error; std::filesystem::exists(files.path_of(candidate), error) || error)
        throw;
    }
  return decltype(access(name)){};
}

} // namespace

log_history::log_history(const std::string& data_dir)
    : files_(std::make_unique<posix_file_system>(data_dir, posix_file_system::access::unlocked)) {
  auto names = files_->list(); // first, so that a file that moves meanwhile is seen at least once
  if (std::error_code ignored; std::filesystem::is_directory(files_->path_of(history_name), ignored))
    for (auto& name :
         posix_file_system(files_->path_of(history_name), posix_file_system::access::unlocked).list())
      names.push_back(std::move(name));
  scan(names);
}

log_history::log_history(std::unique_ptr<file_system> files) : files_(std::move(files)) {
  scan(files_->list());
}

void log_history::scan(const std::vector<std::string>& names) {
  const auto open_file = [this](const std::string& path) { return files_->open(path); };
  for (const auto& name : names)
    if (const auto number = segment_number(name))
      segments_.try_emplace(*number, access_retained(*files_, name, open_file));
    else if (snapshot_position(name))
      snapshots_.insert(name);
  std::uint64_t expected = 0;
  for (const auto& [number, source] : segments_)
    expected = scan_segment(number, number == expected) ? number + 1 : 0;
  for (std::size_t first = 0, n = 0; n < runs_.size(); ++n)
    if (n + 1 == runs_.size() || runs_[n + 1].first != runs_[n].last + 1)
      add_span(runs_[std::exchange(first, n + 1)].first, runs_[n].last);
}

std::string log_history::read_segment(std::uint64_t number) {
  constexpr std::size_t chunk_bytes = 1 << 20;
  std::string bytes;
  const auto& source = segments_.at(number);
  const auto header = read_header(source ? source->read(0, segment_header_bytes) : "", number, no_replica);
  if (header.error.empty()) // a segment never grows, so no record lies beyond its reserved size
    for (std::size_t offset = 0; bytes.size() == offset && offset < header.reserved_bytes;
         offset += chunk_bytes)
      bytes += source->read(offset, chunk_bytes);
  return bytes;
}

raft::snapshot_ptr log_history::open_snapshot(const std::string& name) {
  return access_retained(*files_, name,
                         [this](const std::string& path) { return snapshot_file::open(*files_, path); });
}

/// Returns false if the segment is damaged. Lost records may include a truncation, and a snapshot from the
/// leader may replace a conflicting log, so only committed entries are kept across either.
bool log_history::scan_segment(std::uint64_t number, bool follows_previous) {
  const auto bytes = read_segment(number);
  auto offset = segment_header_bytes;
  const auto continue_after = [this](log_index index) {
    truncate_after(std::min(commit_, index));
    end_ = index;
  };
  const overloaded on_record{[&](const entry_record& next) { add_entry(next.entry->index, number, offset); },
                             [&](const truncate_record& next) { truncate_after(next.after); },
                             [&](const commit_record& next) { commit_ = std::max(commit_, next.index); },
                             [&](const snapshot_record& next) {
                               if (!next.keeps_suffix)
                                 continue_after(next.last.index);
                             },
                             [&](const base_record& next) {
                               if (!follows_previous || next.end.index != end_)
                                 continue_after(next.end.index);
                             },
                             [](const batch_record&) {},
                             [](const raft::hard_state&) {}};
  for (;;) {
    const auto found = read_record(bytes, offset);
    if (!found.record)
      return found.is_blank && !bytes.empty();
    std::visit(on_record, *found.record);
    offset += found.bytes;
  }
}

void log_history::add_entry(log_index index, std::uint64_t segment, std::size_t offset) {
  if (index != end_ + 1)
    truncate_after(index - 1);
  if (can_extend_run_ && runs_.back().segment == segment)
    runs_.back().last = index;
  else
    runs_.push_back({segment, offset, index, index});
  can_extend_run_ = true;
  end_ = index;
}

void log_history::truncate_after(log_index index) {
  while (!runs_.empty() && runs_.back().first > index)
    runs_.pop_back();
  if (!runs_.empty())
    runs_.back().last = std::min(runs_.back().last, index);
  can_extend_run_ = false;
  end_ = index;
}

void log_history::add_span(log_index first, log_index last) {
  if (first == log_index{1})
    return spans_.push_back({nullptr, first, last});
  for (const auto& name : snapshots_)
    if (const auto next = snapshot_position(name)->index + 1; first <= next && next <= last)
      if (auto base = open_snapshot(name))
        return spans_.push_back({std::move(base), next, last});
}

raft::snapshot_ptr log_history::snapshot_before(const span& range, log_index index) {
  for (auto name = snapshots_.rbegin(); name != snapshots_.rend(); ++name)
    if (const auto last = snapshot_position(*name)->index; range.first <= last && last < index)
      if (auto snapshot = open_snapshot(*name))
        return snapshot;
  return range.base;
}

void log_history::read(log_index first, log_index last,
                       const std::function<void(const raft::entry&)>& visit) {
  for (const auto& part : runs_) {
    if (first > last || part.last < first || part.first > last)
      continue;
    const auto bytes = read_segment(part.segment);
    auto offset = part.offset;
    for (auto next = part.first; next <= std::min(part.last, last);) {
      const auto found = read_record(bytes, offset);
      const auto* const stored = found.record ? std::get_if<entry_record>(&*found.record) : nullptr;
      if (!found.record || (stored && stored->entry->index != next))
        throw disk_error(
            fmt::format("{}: was changed while it was read", files_->path_of(segment_name(part.segment))));
      offset += found.bytes;
      if (!stored)
        continue;
      if (next >= first)
        visit(*stored->entry);
      ++next;
    }
  }
}

} // namespace troupe::disk
