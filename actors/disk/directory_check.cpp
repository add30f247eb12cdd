#include "actors/disk/directory_check.hpp"

#include "actors/disk/metadata_file.hpp"
#include "actors/disk/posix_file_system.hpp"
#include "actors/disk/snapshot_file.hpp"
#include "actors/trace/system_calls.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>

namespace troupe::disk {

namespace {

/// Ends the reading of a file without a verdict.
struct reading_abandoned {};

using read_callback = std::function<void(std::size_t bytes)>;

class observed_file final : public file {
 public:
  observed_file(std::unique_ptr<file> inner, read_callback on_read)
      : inner_(std::move(inner)), on_read_(std::move(on_read)) {}

  std::string read(std::uint64_t offset, std::size_t bytes) const override {
    auto data = inner_->read(offset, bytes);
    on_read_(data.size());
    return data;
  }
  void write(std::uint64_t offset, std::string_view bytes) override { inner_->write(offset, bytes); }
  void sync() override { inner_->sync(); }

 private:
  std::unique_ptr<file> inner_;
  read_callback on_read_;
};

/// A directory whose open files call a function after each read.
class observed_directory final : public posix_file_system {
 public:
  observed_directory(const std::string& path, read_callback on_read)
      : posix_file_system(path, access::unlocked), on_read_(std::move(on_read)) {}

  std::unique_ptr<file> open(const std::string& name) override {
    try {
      return std::make_unique<observed_file>(posix_file_system::open(name), on_read_);
    } catch (const disk_error&) { // compaction, or a lack of descriptors, is no damage
      throw reading_abandoned{};
    }
  }

 private:
  read_callback on_read_;
};

/// Reads a file from an offset to its end, through a small buffer.
class sequential_reader {
 public:
  static constexpr std::size_t buffer_bytes = 128 << 10;

  sequential_reader(const file& source, std::uint64_t offset) : source_(source), offset_(offset) {}

  /// Returns up to `buffer_bytes`, and otherwise fewer bytes only at the end of the file.
  std::string_view take(std::size_t bytes) {
    if (rest_.size() < bytes)
      rest_ = buffer_ = source_.read(offset_, buffer_bytes);
    const auto taken = rest_.substr(0, bytes);
    rest_.remove_prefix(taken.size());
    offset_ += taken.size();
    return taken;
  }
  std::uint64_t offset() const { return offset_; }

 private:
  const file& source_;
  std::uint64_t offset_;
  std::string buffer_;
  std::string_view rest_;
};

bool has_only_zeros(std::string_view bytes) {
  return bytes.empty() || (bytes.front() == '\0' && bytes.starts_with(bytes.substr(1)));
}

/// Returns the offset of the first record whose checksum is wrong; see `write_record`.
std::optional<std::uint64_t> find_damaged_record(const file& segment, bool is_active) {
  // The active segment is read again and again, so most of its unwritten part is skipped.
  const std::uint64_t max_zeros = is_active ? 256 << 10 : UINT64_MAX;
  for (sequential_reader in(segment, segment_header_bytes);;) {
    const auto offset = in.offset();
    auto bytes = in.take(2 * sizeof(std::uint32_t));
    if (has_only_zeros(bytes)) { // the unwritten part
      for (; !bytes.empty() && in.offset() - offset < max_zeros; bytes = in.take(SIZE_MAX))
        if (!has_only_zeros(bytes))
          return offset;
      return std::nullopt;
    }
    encoding::reader frame(bytes);
    std::size_t left = frame.raw<std::uint32_t>();
    const auto expected = frame.raw<std::uint32_t>();
    auto crc = checksum(bytes.substr(0, sizeof(std::uint32_t)));
    for (; left > 0 && !bytes.empty(); left -= bytes.size()) {
      bytes = in.take(left);
      crc = checksum(bytes, crc);
    }
    if (left > 0 || crc != expected)
      return offset;
  }
}

struct segment_start {
  parsed_header header;
  base_record base;
};

segment_start read_segment_start(file_system& files, std::uint64_t number) {
  constexpr std::size_t start_bytes = 512;
  const auto name = segment_name(number);
  const auto bytes = files.open(name)->read(0, start_bytes);
  const auto header = read_header(bytes, number, no_replica);
  const auto first = read_record(bytes, segment_header_bytes + batch_record_bytes).record;
  if (!header.error.empty() || !first || !std::holds_alternative<base_record>(*first))
    throw disk_error(files.path_of(name) + ": its beginning is damaged");
  return {header, std::get<base_record>(*first)};
}

void check_file_contents(file_system& files, const std::string& name, bool is_active) {
  if (const auto number = segment_number(name)) {
    read_segment_start(files, *number);
    if (const auto offset = find_damaged_record(*files.open(name), is_active))
      throw disk_error(fmt::format("{}: at byte {}: damaged record", files.path_of(name), *offset));
  } else if (!snapshot_file::open(files, name)) {
    throw disk_error(files.path_of(name) + ": is damaged");
  }
}

void check_access(const std::string& path, int mode) {
  if (retry_on_eintr([&] { return ::faccessat(AT_FDCWD, path.c_str(), mode, AT_EACCESS); }) != 0)
    throw disk_error(fmt::format("{}: {}", path, std::generic_category().message(errno)));
}

/// Throws unless the segments lead from the snapshot to the end of the log. Returns the name of the last.
std::string check_segment_chain(file_system& files, const std::vector<std::string>& names) {
  const auto missing = [&files](std::uint64_t number) {
    return disk_error(files.path_of(segment_name(number)) + ": is missing");
  };
  std::vector<std::uint64_t> numbers;
  log_index snapshot;
  for (const auto& name : names) {
    if (const auto number = segment_number(name))
      numbers.push_back(*number);
    else if (const auto position = snapshot_position(name))
      snapshot = std::max(snapshot, position->index);
  }
  if (numbers.empty())
    throw disk_error(files.path_of("") + ": the log is missing");
  for (std::size_t n = 1; n < numbers.size(); ++n)
    if (numbers[n] != numbers[n - 1] + 1)
      throw missing(numbers[n - 1] + 1);
  if (read_segment_start(files, numbers.front()).base.end.index > snapshot)
    throw missing(numbers.front() - 1);
  auto name = segment_name(numbers.back());
  const auto last = read_segment_start(files, numbers.back()).header;
  if (last.is_sealed)
    throw missing(numbers.back() + 1);
  if (files.open(name)->read(last.reserved_bytes - 1, 1).empty())
    throw disk_error(files.path_of(name) + ": is truncated");
  return name;
}

} // namespace

std::string file_stamp(const std::string& path) {
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0)
    return {};
  return fmt::format("{} {} {}.{} ", status.st_ino, status.st_size, status.st_ctim.tv_sec,
                     status.st_ctim.tv_nsec);
}

void directory_check::run(bool has_snapshot) const {
  check_access(path_, R_OK | W_OK | X_OK);
  posix_file_system files(path_, posix_file_system::access::unlocked);
  read_identity(files);
  read_metadata<shutdown_marker>(files);
  const auto names = files.list();
  const auto is_snapshot = [](const std::string& name) {
    return snapshot_position(name) || is_staged_snapshot(name); // the first may not be renamed yet
  };
  if (has_snapshot && std::ranges::none_of(names, is_snapshot))
    throw disk_error(files.path_of("") + ": the snapshot is missing");
  const auto active_segment = check_segment_chain(files, names);
  check_access(files.path_of(active_segment), W_OK);
  for (const auto& name : names) {
    if (segment_number(name) || snapshot_position(name))
      check_access(files.path_of(name), R_OK);
    if (const auto known = files_.find(name); known != files_.end() && known->second.is_damaged)
      throw disk_error(known->second.error);
  }
}

/// A file that has changed is due once it has stopped changing, or after a minute. A segment must rest for
/// longer, because a node that takes a write every few seconds would otherwise read it all the time.
void directory_check::read_due_files(const pause_function& pause) try {
  allowed_bytes_ = std::min(allowed_bytes_ + bytes_per_second, max_burst_bytes);
  const auto names = posix_file_system(path_, posix_file_system::access::unlocked).list();
  std::erase_if(files_, [&](const auto& file) { return !std::ranges::binary_search(names, file.first); });
  std::string active_segment;
  std::multimap<clock::time_point, std::string> due;
  for (const auto& name : names) {
    if (segment_number(name))
      active_segment = name;
    else if (!snapshot_position(name))
      continue;
    auto& file = files_[name];
    const auto now = clock::now();
    if (const auto stamp = file_stamp(path_ + '/' + name); std::exchange(file.stamp, stamp) != stamp)
      file.changed_at = now;
    const std::chrono::seconds quiet_period(segment_number(name) ? 10 : 1);
    const bool is_ready =
        now >= std::min(file.changed_at + quiet_period, file.read_at + std::chrono::minutes(1));
    if (!file.error.empty() || (file.stamp != file.read_stamp && is_ready))
      due.emplace(file.read_at, name);
  }
  for (const auto& [read_at, name] : due)
    read_file(name, name == active_segment, pause);
} catch (const reading_abandoned&) {
  return; // the next call has a current list of files
} catch (const std::exception&) {
  return; // `run` reports a directory that cannot be listed
}

void directory_check::read_file(const std::string& name, bool is_active, const pause_function& pause) {
  observed_directory files(path_, [&](std::size_t bytes) {
    allowed_bytes_ -= static_cast<std::int64_t>(bytes);
    for (; allowed_bytes_ < 0; allowed_bytes_ += bytes_per_second)
      if (!pause() || file_stamp(path_ + '/' + name).empty()) // a removed file takes space while it is open
        throw reading_abandoned{};
  });
  auto& file = files_.at(name);
  std::string error;
  try {
    check_file_contents(files, name, is_active);
  } catch (const std::runtime_error& failure) {
    error = failure.what();
  }
  // A write in progress looks like damage, but not twice at the same offset.
  file.is_damaged = !error.empty() && (!is_active || error == file.error);
  file.error = std::move(error);
  file.read_stamp = file.stamp;
  file.read_at = clock::now();
}

} // namespace troupe::disk
