// Writes trace files.

#include "actors/trace/binary_records.hpp"
#include "actors/trace/numbered_lines.hpp"
#include "actors/trace/system_calls.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <fmt/format.h>
#include <stdexcept>
#include <unistd.h>
#include <utility>

namespace troupe::trace {

namespace {

constexpr auto write_interval = std::chrono::milliseconds(10);
constexpr std::size_t flush_threshold_bytes = std::size_t{1} << 20U;
constexpr std::size_t max_pending_bytes = std::size_t{16} << 20U;

/// A FIFO without a reader fails instead of blocking. The file is private, because it has keys and values.
int open_for_writing(const std::string& path, file_sink::open_mode mode) {
  const int flags =
      mode == file_sink::open_mode::exclusive ? O_RDWR | O_EXCL | O_NOFOLLOW : O_WRONLY | O_TRUNC;
  const int descriptor = open_private(AT_FDCWD, path.c_str(), O_CREAT | flags);
  if (descriptor >= 0)
    ::fcntl(descriptor, F_SETFL, ::fcntl(descriptor, F_GETFL) & ~O_NONBLOCK);
  return descriptor;
}

/// Changes `path` to the one that it has opened, or has failed to open.
int open_numbered(std::string& path) {
  const auto first = path;
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored) && !std::filesystem::is_regular_file(path, ignored))
    return open_for_writing(path, file_sink::open_mode::overwrite);
  for (std::size_t number = 2;; ++number) {
    if (const int file = open_for_writing(path, file_sink::open_mode::exclusive);
        file >= 0 || errno != EEXIST)
      return file;
    path = fmt::format("{}.{}", first, number);
  }
}

} // namespace

file_sink::file_sink(const std::string& path, const header& metadata, open_mode mode)
    : path_(path),
      descriptor_(mode == open_mode::numbered ? open_numbered(path_) : open_for_writing(path, mode)) {
  if (descriptor_ < 0)
    throw std::runtime_error(fmt::format("{}: {}", path_, std::strerror(errno)));
  error_ = write_text_to_file(format(metadata)).error_or("");
  try {
    writer_ = std::thread([this] { writer_loop(); });
  } catch (...) {
    ::close(descriptor_);
    throw;
  }
}

file_sink::~file_sink() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  work_available_.notify_one();
  writer_.join();
  if (descriptor_ >= 0)
    ::close(descriptor_);
}

void file_sink::write(std::string_view records) {
  std::unique_lock lock(mutex_);
  progress_.wait(lock, [&] { return pending_.size() < max_pending_bytes; });
  enqueue(records);
}

std::string file_sink::try_write(std::string_view records) {
  const std::lock_guard lock(mutex_);
  if (!error_.empty())
    return error_;
  if (pending_.size() >= max_pending_bytes)
    return path_ + ": does not take the records as fast as they come";
  enqueue(records);
  return {};
}

/// The caller holds the mutex.
void file_sink::enqueue(std::string_view records) {
  const bool was_empty = pending_.empty();
  pending_ += records;
  if (was_empty || (pending_.size() >= flush_threshold_bytes && !std::exchange(flush_requested_, true)))
    work_available_.notify_one();
}

void file_sink::write_last_line(std::string line) {
  const std::lock_guard lock(mutex_);
  last_line_ = std::move(line) + '\n';
  work_available_.notify_one();
}

void file_sink::flush() {
  while (!flush_for(std::chrono::hours(1))) {
  }
}

bool file_sink::flush_for(duration timeout) {
  std::unique_lock lock(mutex_);
  flush_requested_ = true;
  work_available_.notify_one();
  return progress_.wait_for(lock, timeout, [&] { return is_flushed(); });
}

void file_sink::close_soon() {
  const std::lock_guard lock(mutex_);
  close_requested_ = true;
  work_available_.notify_one();
}

std::string file_sink::close() {
  close_soon();
  flush();
  return error();
}

std::string file_sink::error() const {
  const std::lock_guard lock(mutex_);
  return error_;
}

void file_sink::writer_loop() {
  // Reuse the buffers: allocating them costs more than filling them.
  std::string records;
  std::string text;
  numbering_printer printer;
  std::unique_lock lock(mutex_);
  for (;;) {
    work_available_.wait(lock, [&] { return !is_flushed() || stopping_; });
    // Let records accumulate, because a wakeup costs more than a record.
    work_available_.wait_for(lock, write_interval, [&] { return flush_requested_ || stopping_; });
    if (is_flushed())
      return;
    records.clear();
    records.swap(pending_);
    const auto last_line = std::exchange(last_line_, {});
    const bool must_close = std::exchange(close_requested_, false) && descriptor_ >= 0;
    is_writing_ = true;
    flush_requested_ = false;
    auto error = error_;
    lock.unlock(); // do not block producers during I/O
    text.clear();
    if (error.empty()) { // otherwise the last line would wait for records that are dropped anyway
      printer.print(records, text);
      error = write_text_to_file(text += last_line).error_or("");
    }
    if (!error.empty() && !last_line.empty())
      replace_end_of_file(last_line);
    if (must_close && ::close(std::exchange(descriptor_, -1)) != 0 && error.empty())
      error = fmt::format("{}: {}", path_, std::strerror(errno));
    lock.lock();
    error_ = std::move(error);
    is_writing_ = false;
    progress_.notify_all();
  }
}

std::expected<void, std::string> file_sink::write_text_to_file(std::string_view text) const {
  while (!text.empty())
    if (const auto written = ::write(descriptor_, text.data(), text.size()); written >= 0)
      text.remove_prefix(static_cast<std::size_t>(written));
    else if (errno != EINTR)
      return std::unexpected(fmt::format("{}: {}", path_, std::strerror(errno)));
  return {};
}

/// Overwrites as many of the last lines as it needs. Does nothing if the file does not allow that.
void file_sink::replace_end_of_file(std::string_view line) const {
  const auto limit = ::lseek(descriptor_, 0, SEEK_END) - static_cast<off_t>(line.size());
  std::string tail(static_cast<std::size_t>(std::clamp<off_t>(limit, 0, 1 << 20)), ' ');
  auto offset = limit - static_cast<off_t>(tail.size());
  if (::pread(descriptor_, tail.data(), tail.size(), offset) < 0 || tail.rfind('\n') == tail.npos)
    return;
  offset += static_cast<off_t>(tail.rfind('\n') + 1);
  if (::pwrite(descriptor_, line.data(), line.size(), offset) > 0)
    std::ignore = ::ftruncate(descriptor_, offset + static_cast<off_t>(line.size()));
}

void write_new_file(const std::string& path, const header& metadata, std::string_view records, instant end) {
  file_sink file(path, metadata, file_sink::open_mode::exclusive);
  while (!records.empty()) { // the file's queue then bounds the memory for the text
    const auto bytes = peek_header(records).bytes;
    file.write(records.substr(0, bytes));
    records.remove_prefix(bytes);
  }
  recorder(file).end(end);
  if (const auto error = file.close(); !error.empty()) {
    ::unlink(path.c_str());
    throw std::runtime_error(error);
  }
}

} // namespace troupe::trace
