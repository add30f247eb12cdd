#include "actors/disk/recover.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/disk/snapshot_file.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <deque>
#include <expected>
#include <sstream>
#include <utility>

namespace troupe::disk {

namespace {

/// A segment is renamed into place only once its base, hard state and commit records are durable.
constexpr std::size_t initial_record_count = 3;

[[noreturn]] void throw_damaged(const file_system& files, const std::string& name, std::size_t offset,
                                std::string_view reason) {
  throw log_damaged(fmt::format("{}: at byte {}: {}", files.path_of(name), offset, reason));
}

/// Rebuilds the log from its records.
class log_replayer {
 public:
  explicit log_replayer(std::size_t max_cached_bytes) : max_cached_bytes_(max_cached_bytes) {}

  /// Fails if the record contradicts the earlier ones.
  std::expected<void, std::string> apply(const record& next) {
    return std::visit([this](const auto& content) { return apply_record(content); }, next);
  }

  const raft::hard_state& hard_state() const { return hard_state_; }
  position base() const { return base_; }
  log_index commit() const { return commit_; }
  std::vector<raft::entry_ptr> entries() const { return {entries_.begin(), entries_.end()}; }
  const std::vector<raft::entry_ptr>& evicted_outline() const { return evicted_outline_; }

  /// Describes the entries missing between the snapshot and the log; empty if there are none.
  std::string find_gap() {
    compact_to(base_.index);
    const auto next = entries_.empty() ? end_.index + 1 : first_index_;
    if (next <= base_.index + 1)
      return {};
    return fmt::format("entries {} to {}", base_.index.value + 1, next.value - 1);
  }

  std::expected<void, std::string> validate() const {
    if (end_.term > hard_state_.term)
      return std::unexpected(fmt::format("the last entry has term {}, but the current term is {}",
                                         end_.term.value, hard_state_.term.value));
    if (commit_ > end_.index)
      return std::unexpected(fmt::format("the log ends with entry {}, but was committed up to entry {}",
                                         end_.index.value, commit_.value));
    return {};
  }

 private:
  std::expected<void, std::string> apply_record(const batch_record&) { return {}; }
  std::expected<void, std::string> apply_record(const raft::hard_state& state) {
    if (state.term < hard_state_.term)
      return std::unexpected(
          fmt::format("the term decreases from {} to {}", hard_state_.term.value, state.term.value));
    hard_state_ = state;
    return {};
  }
  std::expected<void, std::string> apply_record(const entry_record& next) {
    const auto& entry = *next.entry;
    if (entry.index != end_.index + 1)
      return std::unexpected(
          fmt::format("entry {} does not follow entry {}", entry.index.value, end_.index.value));
    if (entry.term < end_.term)
      return std::unexpected(fmt::format("entry {} has term {}, but its predecessor has term {}",
                                         entry.index.value, entry.term.value, end_.term.value));
    if (entries_.empty())
      first_index_ = entry.index;
    entries_.push_back(next.entry);
    cached_bytes_ += raft::memory_bytes(entry);
    end_ = {entry.index, entry.term};
    return {};
  }
  std::expected<void, std::string> apply_record(const truncate_record& next) {
    if (next.after < commit_)
      return std::unexpected(
          fmt::format("the log is truncated after entry {}, but was committed up to entry {}",
                      next.after.value, commit_.value));
    if (next.after >= end_.index)
      return {};
    for (; !entries_.empty() && entries_.back()->index > next.after; entries_.pop_back())
      cached_bytes_ -= raft::memory_bytes(*entries_.back());
    if (!entries_.empty())
      end_ = {entries_.back()->index, entries_.back()->term};
    else if (next.after == base_.index)
      end_ = base_;
    else // the new last entry was in a compacted segment
      end_ = {next.after, unknown_term};
    return {};
  }
  std::expected<void, std::string> apply_record(const snapshot_record& next) {
    if (next.last.index <= base_.index)
      return std::unexpected(fmt::format("a snapshot at index {} follows one at index {}",
                                         next.last.index.value, base_.index.value));
    if (next.keeps_suffix && next.last.index > end_.index)
      return std::unexpected(fmt::format("a snapshot at index {} is past the last entry, {}",
                                         next.last.index.value, end_.index.value));
    base_ = next.last;
    if (!next.keeps_suffix) {
      compact_to(end_.index);
      end_ = base_;
    } else {
      compact_to(base_.index);
    }
    return {};
  }
  std::expected<void, std::string> apply_record(const base_record& next) {
    if (!is_first_segment_ && next.last != base_)
      return std::unexpected(fmt::format("the segment refers to a snapshot at index {}, expected {}",
                                         next.last.index.value, base_.index.value));
    const bool same_end =
        next.end.index == end_.index && (next.end.term == end_.term || end_.term == unknown_term);
    if (!is_first_segment_ && !same_end)
      return std::unexpected(
          fmt::format("the log ended with entry {} of term {} when this segment was created, but the "
                      "earlier segments end with entry {} of term {}",
                      next.end.index.value, next.end.term.value, end_.index.value, end_.term.value));
    base_ = next.last;
    end_ = next.end;
    is_first_segment_ = false;
    return {};
  }

  std::expected<void, std::string> apply_record(const commit_record& next) {
    if (next.index < commit_)
      return std::unexpected(
          fmt::format("the commit index decreases from {} to {}", commit_.value, next.index.value));
    commit_ = next.index;
    evict();
    return {};
  }

  void drop_first() {
    cached_bytes_ -= raft::memory_bytes(*entries_.front());
    entries_.pop_front();
  }
  void compact_to(log_index index) {
    while (!entries_.empty() && entries_.front()->index <= index)
      drop_first();
    std::erase_if(evicted_outline_, [&](const raft::entry_ptr& entry) { return entry->index <= index; });
  }
  /// Keeps the entry at the commit index, so that no truncation reaches the evicted ones.
  void evict() {
    for (; cached_bytes_ > max_cached_bytes_ && entries_.size() > 1 && entries_.front()->index < commit_;
         drop_first())
      if (const auto& entry = entries_.front(); std::exchange(evicted_term_, entry->term) != entry->term ||
                                                std::holds_alternative<raft::configuration>(entry->payload))
        evicted_outline_.push_back(entry);
  }

  static constexpr term_number unknown_term{};

  bool is_first_segment_ = true;
  raft::hard_state hard_state_;
  position base_;
  position end_; ///< the last log position, which may be in a compacted segment
  log_index commit_;
  log_index first_index_; ///< where the consecutive entries begin, evicted and compacted ones included
  std::deque<raft::entry_ptr> entries_;
  std::size_t cached_bytes_ = 0;
  std::size_t max_cached_bytes_;
  std::vector<raft::entry_ptr> evicted_outline_; ///< see raft::stored_state
  term_number evicted_term_;                     ///< of the last evicted entry
};

class segment_reader {
 public:
  segment_reader(file_system& files, replica_id self, recovery_result& result)
      : files_(files), self_(self), result_(result) {}

  void read_all(const std::vector<std::uint64_t>& numbers, std::size_t max_cached_bytes) {
    log_replayer log(max_cached_bytes);
    for (const auto number : numbers)
      read_segment(number, number == numbers.back(), log);
    if (const auto gap = log.find_gap(); !gap.empty() && numbers.front() > 1)
      throw_missing(files_, segment_name(numbers.front() - 1), fmt::format("and {} with it", gap));
    else if (!gap.empty())
      throw_damaged(files_, segment_name(numbers.back()), result_.segments.back().bytes,
                    gap + " are missing");
    if (const auto valid = log.validate(); !valid)
      throw_damaged(files_, segment_name(numbers.back()), result_.segments.back().bytes, valid.error());
    result_.state.hard_state = log.hard_state();
    result_.state.entries = log.entries();
    result_.state.evicted_outline = log.evicted_outline();
    result_.state.commit = log.commit();
    result_.base = log.base();
  }

 private:
  /// Refuses a file that is no segment, or is far too long, before it is read as a whole.
  parsed_header check_header(const std::string& name, std::uint64_t number) const {
    const auto source = files_.open(name);
    auto header = read_header(source->read(0, segment_header_bytes), number, self_);
    if (!header.error.empty())
      throw_damaged(files_, name, 0, header.error);
    if (!source->read(header.reserved_bytes + default_segment_bytes, 1).empty())
      throw_damaged(files_, name, header.reserved_bytes, "the file far exceeds the size in its header");
    return header;
  }

  void read_segment(std::uint64_t number, bool is_last, log_replayer& log) {
    const auto name = segment_name(number);
    const auto header = check_header(name, number);
    const auto contents = files_.read(name);
    if (is_last && header.is_sealed)
      throw_missing(files_, segment_name(number + 1), "although the previous segment refers to it");
    if (is_last && contents.size() < header.reserved_bytes)
      throw_damaged(files_, name, contents.size(),
                    fmt::format("unexpected end of file, expected {} bytes", header.reserved_bytes));
    segment_info info{.number = number,
                      .bytes = segment_header_bytes,
                      .key = segment_key(contents).value_or(0),
                      .file_bytes = contents.size()};
    while (info.bytes < contents.size()) {
      const auto found = read_record(contents, info.bytes);
      if (found.record) {
        count_record(*found.record, found.bytes, info, name);
        if (const auto applied = log.apply(*found.record); !applied)
          throw_damaged(files_, name, info.bytes, applied.error());
        info.bytes += found.bytes;
      } else if (found.is_blank) {
        break;
      } else if (is_last && info.records >= initial_record_count &&
                 !find_batch(contents, info.key, info.bytes)) {
        // Appends stay inside the preallocated size, so a crash cannot explain a larger file.
        if (contents.size() > header.reserved_bytes)
          throw_damaged(files_, name, info.bytes,
                        fmt::format("damaged record in a file of {} bytes, expected {} bytes",
                                    contents.size(), header.reserved_bytes));
        result_.torn_at = info.bytes;
        result_.torn_bytes = contents.find_last_not_of('\0') + 1 - info.bytes;
        break;
      } else {
        throw_damaged(files_, name, info.bytes, "damaged record in synced data");
      }
    }
    if (info.records < initial_record_count)
      throw_damaged(files_, name, info.bytes, "the first batch is incomplete");
    result_.segments.push_back(info);
  }

  void count_record(const record& next, std::size_t bytes, segment_info& info, const std::string& name) {
    const auto* batch = std::get_if<batch_record>(&next);
    if (batch && (batch->key != info.key || batch->offset != info.bytes))
      throw_damaged(files_, name, info.bytes, "misplaced batch record");
    if (batch) {
      info.last_batch_offset = info.bytes;
      return;
    }
    info.batches += info.bytes == info.last_batch_offset + batch_record_bytes ? 1 : 0;
    ++info.records;
    if (const auto* entry = std::get_if<entry_record>(&next)) {
      const entry_location location{entry->entry->index, info.bytes, bytes};
      result_.index->add(info.number, 0, {&location, 1});
      ++info.entries;
      info.last_entry = std::max(info.last_entry, entry->entry->index);
    }
  }

  file_system& files_;
  replica_id self_;
  recovery_result& result_;
};

void require_consecutive(const file_system& files, const std::vector<std::uint64_t>& numbers) {
  for (std::size_t i = 1; i < numbers.size(); ++i)
    if (numbers[i] != numbers[i - 1] + 1)
      throw_missing(files, segment_name(numbers[i - 1] + 1), "although earlier and later segments exist");
}

/// Without the marker, a lost end of the log looks like a write that a crash interrupted.
void check_shutdown_marker(const file_system& files, const shutdown_marker& marker,
                           const std::vector<segment_info>& segments) {
  const auto name = segment_name(marker.segment);
  if (segments.empty() || segments.back().number < marker.segment)
    throw_missing(files, name, "although it existed at the last clean shutdown");
  for (const auto& segment : segments)
    if (segment.number == marker.segment && segment.bytes < marker.durable_bytes)
      throw_damaged(files, name, segment.bytes,
                    fmt::format("the log ends here, but reached byte {} at the last clean shutdown",
                                marker.durable_bytes));
}

/// Matches only the log's own temporary files: unrelated files must not be removed.
bool is_temporary_file(std::string_view name) {
  if (!name.ends_with(temporary_suffix))
    return false;
  const auto stem = name.substr(0, name.size() - temporary_suffix.size());
  return stem == identity_name || segment_number(stem) || is_staged_snapshot(name);
}

} // namespace

std::optional<std::size_t> find_batch(std::string_view segment, std::optional<std::uint64_t> key,
                                      std::size_t offset) {
  constexpr char length_prefix[] = {batch_record_bytes - 8, 0, 0, 0};
  const std::string_view length(length_prefix, sizeof length_prefix);
  for (auto pos = segment.find(length, offset); pos != segment.npos; pos = segment.find(length, pos + 1)) {
    const auto found = read_record(segment, pos);
    const auto* header = found.record ? std::get_if<batch_record>(&*found.record) : nullptr;
    if (header && (!key || header->key == *key) && header->offset == pos)
      return pos;
  }
  return std::nullopt;
}

/// A running replica appends and removes files concurrently, so one pass may see an inconsistent state. Real
/// damage gives the same error twice in a row.
recovery_result recover_existing(file_system& files, replica_id self) {
  constexpr int max_attempts = 50;
  std::string last_error;
  for (int attempt = 0; attempt < max_attempts; ++attempt)
    try {
      auto result = recover(files, self);
      if (result.segments.empty())
        throw_missing(files, segment_name(1), "as are all other segments");
      return result;
    } catch (const disk_error& error) {
      if (error.what() == last_error)
        throw;
      last_error = error.what();
    }
  throw disk_error(files.path_of("") +
                   ": the log keeps changing while it is read: retry, or stop the replica first");
}

void throw_missing(const file_system& files, const std::string& name, std::string_view detail) {
  throw log_damaged(fmt::format("{}: is missing, {}", files.path_of(name), detail));
}

// ---- identity file

namespace {

constexpr std::string_view checksum_label = " crc32c ";

/// Returns the text before the trailing checksum, or nothing if the checksum does not match.
std::optional<std::string> strip_checksum(const std::string& text) {
  const auto pos = text.rfind(checksum_label);
  if (pos == text.npos)
    return std::nullopt;
  const auto body = text.substr(0, pos);
  return text == fmt::format("{}{}{:08x}\n", body, checksum_label, checksum(body)) ? std::optional(body)
                                                                                   : std::nullopt;
}

} // namespace

std::string format_members(const std::vector<replica_id>& cluster) {
  std::vector<std::string> names;
  for (auto id : cluster)
    names.push_back(to_string(id));
  return fmt::format("{}", fmt::join(names, " "));
}

std::string format_identity(const log_identity& identity) {
  const auto body =
      fmt::format("troupe-log {} replica {} cluster {}{}{}", format_version, to_string(identity.self),
                  format_members(identity.cluster), identity.cluster_name.empty() ? "" : " group 0 named ",
                  identity.cluster_name);
  return fmt::format("{}{}{:08x}\n", body, checksum_label, checksum(body));
}

log_identity read_identity(file_system& files) {
  const auto text = read_small_file(files, identity_name);
  const auto checked = strip_checksum(text);
  std::istringstream tokens(checked.value_or(text));
  std::string magic, replica, self, cluster;
  std::uint32_t version = 0;
  tokens >> magic >> version >> replica >> self >> cluster;
  const auto path = files.path_of(identity_name);
  // Format 1 had no checksum.
  const bool may_be_format_1 = version == 1 && text.find(checksum_label) == text.npos;
  if (magic == "troupe-log" && version != format_version && (checked || may_be_format_1))
    throw disk_error(fmt::format(
        "{}: the log has format {}; this program reads format {}. To move a server's data, "
        "export it from the old version with `redis-cli --rdb`, and load it with `troupe-admin import`",
        path, version, format_version));
  log_identity identity;
  const auto id = parse_replica_id(self);
  bool ok = checked && id && replica == "replica" && cluster == "cluster";
  identity.self = id.value_or(no_replica);
  for (std::string token; ok && tokens >> token;) {
    // Reserved for versions that run several Raft groups in one cluster.
    if (token == "group" && tokens >> token) {
      if (token != "0")
        throw disk_error(
            fmt::format("{}: the log belongs to group {}; this program has only group 0", path, token));
      continue;
    }
    if (token == "named" && tokens >> identity.cluster_name)
      break;
    const auto member = parse_replica_id(token);
    ok = member.has_value();
    identity.cluster.push_back(member.value_or(no_replica));
  }
  if (!ok || format_identity(identity) != text)
    throw log_damaged(path + ": is damaged");
  return identity;
}

// ---- recovery

recovery_result recover(file_system& files, replica_id self, std::size_t max_cached_bytes) {
  const auto marker = read_metadata<shutdown_marker>(files); // first: a running node may still append
  recovery_result result;
  result.state.source = result.index = std::make_shared<segment_index>(files);
  std::vector<std::uint64_t> numbers;
  std::vector<std::pair<std::string, position>> snapshots;
  for (const auto& name : files.list()) {
    if (const auto number = segment_number(name))
      numbers.push_back(*number);
    else if (const auto last = snapshot_position(name))
      snapshots.emplace_back(name, *last);
    else if (is_temporary_file(name))
      result.obsolete_files.push_back(name);
  }
  std::sort(numbers.begin(), numbers.end());
  require_consecutive(files, numbers);
  if (numbers.empty() && !snapshots.empty())
    throw_missing(files, segment_name(1), "as are all other segments, although a snapshot exists");
  if (!numbers.empty())
    segment_reader(files, self, result).read_all(numbers, max_cached_bytes);
  if (marker)
    check_shutdown_marker(files, *marker, result.segments);
  for (const auto& [name, last] : snapshots)
    if (last != result.base)
      result.obsolete_files.push_back(name);
  if (result.base == position{})
    return result;
  const auto name = snapshot_name(result.base);
  const auto exists = std::any_of(snapshots.begin(), snapshots.end(),
                                  [&](const auto& snapshot) { return snapshot.second == result.base; });
  if (!exists)
    throw_missing(files, name, "although the log refers to it");
  result.state.snapshot = snapshot_file::open(files, name);
  if (!result.state.snapshot || result.state.snapshot->last_index != result.base.index ||
      result.state.snapshot->last_term != result.base.term)
    throw log_damaged(files.path_of(name) + ": is damaged");
  return result;
}

} // namespace troupe::disk
