#pragma once
// Lets a reader that needs offsets read a pipe.

#include "actors/disk/file_system.hpp"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <deque>
#include <mutex>
#include <system_error>
#include <utility>

namespace troupe::disk {

/// A read-only file that keeps what it has read in memory. It reads no further than it is asked to, so that
/// input of the wrong kind is refused at once.
class piped_file final : public file {
 public:
  explicit piped_file(std::string path)
      : path_(std::move(path)), pipe_(std::fopen(path_.c_str(), "rbe"), std::fclose) {
    check_for_error();
  }

  std::string read(std::uint64_t offset, std::size_t bytes) const override {
    const std::lock_guard lock(mutex_);
    if (offset + bytes > kept_.size()) {
      std::string more(offset + bytes - kept_.size(), '\0');
      more.resize(std::fread(more.data(), 1, more.size(), pipe_.get()));
      check_for_error();
      kept_.insert(kept_.end(), more.begin(), more.end());
    }
    const auto at = [&](std::uint64_t position) {
      return kept_.begin() + static_cast<std::ptrdiff_t>(std::min<std::uint64_t>(position, kept_.size()));
    };
    return {at(offset), at(offset + bytes)};
  }
  void write(std::uint64_t /*offset*/, std::string_view /*bytes*/) override { fail(EBADF); }
  void sync() override { fail(EBADF); }

 private:
  [[noreturn]] void fail(int error) const {
    throw disk_error(path_ + ": " + std::generic_category().message(error));
  }
  void check_for_error() const {
    if (!pipe_ || std::ferror(pipe_.get()) != 0)
      fail(errno);
  }

  std::string path_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> pipe_;
  mutable std::mutex mutex_;
  mutable std::deque<char> kept_; ///< grows without copying
};

} // namespace troupe::disk
