#include "server/disk/salvage.hpp"

#include "actors/disk/snapshot_file.hpp"

#include <algorithm>
#include <utility>

namespace troupe::disk {

namespace {

raft::snapshot_ptr newest_intact_snapshot(file_system& files) {
  const auto names = files.list();
  for (auto name = names.rbegin(); name != names.rend(); ++name)
    if (snapshot_position(*name))
      if (auto snapshot = snapshot_file::open(files, *name))
        return snapshot;
  return nullptr;
}

/// A segment never grows, so no record lies beyond the size in its header, if that is intact.
std::string read_reserved_part(file_system& files, const std::string& name, std::uint64_t number) {
  const auto source = files.open(name);
  const auto header = read_header(source->read(0, segment_header_bytes), number, no_replica);
  return header.error.empty() && !source->read(header.reserved_bytes, 1).empty()
             ? source->read(0, header.reserved_bytes)
             : files.read(name);
}

/// Rebuilds a prefix of the log from a sequence of records that has gaps.
class log_prefix {
 public:
  explicit log_prefix(raft::snapshot_ptr snapshot) : base_(snapshot ? last_included(*snapshot) : position{}) {
    state_.snapshot = std::move(snapshot);
  }

  void add_segment(std::string_view bytes) {
    const auto key = segment_key(bytes);
    is_after_gap_ = true; // until the base record shows that nothing is missing
    for (auto offset = segment_header_bytes; offset < bytes.size();) {
      if (const auto found = read_record(bytes, offset); found.record) {
        std::visit([this](const auto& content) { add(content); }, *found.record);
        offset += found.bytes;
      } else {
        is_after_gap_ = true;
        offset = find_batch(bytes, key, offset).value_or(bytes.size());
      }
    }
  }

  raft::stored_state finish() {
    state_.hard_state = {end().term, no_replica};
    return std::move(state_);
  }

 private:
  position end() const {
    return state_.entries.empty() ? base_
                                  : position{state_.entries.back()->index, state_.entries.back()->term};
  }
  void truncate_after(log_index index) {
    while (!state_.entries.empty() && state_.entries.back()->index > index)
      state_.entries.pop_back();
  }

  /// A gap may hide a truncation, so after one only an entry of the same term is known to continue the
  /// prefix.
  void add(const entry_record& next) {
    truncate_after(next.entry->index - 1);
    const bool continues = !is_after_gap_ || state_.entries.empty() || next.entry->term == end().term;
    if (!continues || next.entry->index != end().index + 1 || next.entry->term < end().term)
      return;
    state_.entries.push_back(next.entry);
    is_after_gap_ = false;
  }
  void add(const truncate_record& truncation) { truncate_after(truncation.after); }
  void add(const base_record& base) { is_after_gap_ = base.end != end(); }
  void add(const snapshot_record& snapshot) {
    if (snapshot.keeps_suffix)
      return;
    truncate_after(snapshot.last.index - 1);
    is_after_gap_ = true;
  }
  void add(const batch_record&) {}
  void add(const commit_record&) {}
  void add(const raft::hard_state&) {}

  position base_;
  raft::stored_state state_;
  bool is_after_gap_ = false;
};

} // namespace

raft::stored_state salvage(file_system& files) {
  log_prefix prefix(newest_intact_snapshot(files));
  for (const auto& name : files.list())
    if (const auto number = segment_number(name))
      prefix.add_segment(read_reserved_part(files, name, *number));
  auto state = prefix.finish();
  if (!state.snapshot && state.entries.empty())
    throw disk_error(
        files.path_of("") +
        ": nothing can be recovered: there is no intact snapshot, and the first entry is missing");
  return state;
}

} // namespace troupe::disk
