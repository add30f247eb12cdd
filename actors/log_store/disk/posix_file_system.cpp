#include "actors/log_store/disk/posix_file_system.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <thread>

namespace troupe::disk {

namespace {

constexpr const char* lock_name = "lock";
constexpr mode_t owner_only = S_IRUSR | S_IWUSR;

/// Whether a file system, a storage appliance or an orchestrator may create this entry on an empty volume.
bool is_platform_entry(std::string_view name) {
  constexpr std::array<std::string_view, 6> known{
      "lost+found", "System Volume Information", "$RECYCLE.BIN", "@eaDir", "#recycle", "#snapshot"};
  return name.starts_with('.') || std::find(known.begin(), known.end(), name) != known.end();
}

template <class Call>
auto retry_on_eintr(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR)
    result = call();
  return result;
}

} // namespace

posix_file_system::posix_file_system(std::string directory, access mode) : directory_(std::move(directory)) {
  while (directory_.size() > 1 && directory_.back() == '/')
    directory_.pop_back();
  if (mode == access::exclusive)
    make_directory();
  directory_descriptor_ = ::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory_descriptor_ < 0)
    throw disk_error(fmt::format("{}: {}", directory_, std::strerror(errno)));
  if (mode == access::exclusive && posix_file_system::list().empty())
    sync_parent();
  mode == access::exclusive ? lock() : probe_lock();
}

posix_file_system::~posix_file_system() {
  for (const auto& [name, file] : open_files_)
    ::close(file.descriptor);
  if (lock_ >= 0)
    ::close(lock_);
  if (directory_descriptor_ >= 0)
    ::close(directory_descriptor_);
}

void posix_file_system::make_directory() {
  if (::mkdir(directory_.c_str(), S_IRWXU) != 0 && errno != EEXIST)
    throw disk_error(fmt::format("{}: {}", directory_, std::strerror(errno)));
}

/// If a crash lost the directory entry, the replica would restart with an empty log. An existing empty
/// directory needs this too: its creator may have been killed before the sync.
void posix_file_system::sync_parent() {
  const auto parent = std::filesystem::path(directory_) / "..";
  const int descriptor = ::open(parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (descriptor < 0 && errno == EACCES)
    return; // another user created the directory
  // The parent of a mount point may be on a read-only image, which has no fsync (EINVAL).
  const bool synced = descriptor >= 0 && (::fsync(descriptor) == 0 || errno == EINVAL);
  const int error = errno;
  if (descriptor >= 0)
    ::close(descriptor);
  if (!synced)
    throw disk_error(fmt::format("{}: {}", parent.string(), std::strerror(error)));
}

void posix_file_system::lock() {
  lock_ = ::openat(directory_descriptor_, lock_name, O_RDWR | O_CREAT | O_CLOEXEC | O_NONBLOCK, owner_only);
  if (lock_ < 0)
    throw_io_error(lock_name);
  // Retry, because probe_lock() in another process holds the lock briefly.
  for (int tries = 0; tries < 20; ++tries) {
    if (::flock(lock_, LOCK_EX | LOCK_NB) == 0)
      return;
    if (errno != EWOULDBLOCK)
      break;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  const auto error = errno == EWOULDBLOCK ? "another process uses this directory" : std::strerror(errno);
  ::close(lock_);
  ::close(directory_descriptor_);
  throw disk_error(fmt::format("{}: {}", directory_, error));
}

void posix_file_system::probe_lock() {
  const int descriptor = ::openat(directory_descriptor_, lock_name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (descriptor < 0)
    return;
  locked_by_other_process_ = ::flock(descriptor, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  ::close(descriptor);
}

int posix_file_system::open_file_descriptor(const std::string& name, int flags) {
  const int descriptor =
      ::openat(directory_descriptor_, name.c_str(), flags | O_CLOEXEC | O_NONBLOCK, owner_only);
  struct stat info {};
  // Opening a FIFO that has no reader fails with ENXIO.
  if (descriptor < 0 || ::fstat(descriptor, &info) != 0)
    throw_io_error(name);
  if (S_ISREG(info.st_mode))
    return descriptor;
  ::close(descriptor);
  throw disk_error(fmt::format("{}: not a regular file", path_of(name)));
}

void posix_file_system::throw_io_error(const std::string& name) const {
  throw disk_error(fmt::format("{}: {}", posix_file_system::path_of(name), std::strerror(errno)));
}

std::vector<std::string> posix_file_system::list() {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator i(directory_, error), end; !error && i != end; i.increment(error))
    names.push_back(i->path().filename().string());
  if (error)
    throw disk_error(fmt::format("{}: {}", directory_, error.message()));
  std::sort(names.begin(), names.end());
  std::erase(names, lock_name);
  std::erase_if(names, is_platform_entry);
  return names;
}

std::string posix_file_system::read(const std::string& name) {
  const int descriptor = open_file_descriptor(name, O_RDONLY);
  struct stat info {};
  std::string contents;
  bool ok = ::fstat(descriptor, &info) == 0;
  if (ok)
    contents.resize(static_cast<std::size_t>(info.st_size));
  std::size_t total = 0;
  while (ok && total < contents.size()) {
    const auto count =
        retry_on_eintr([&] { return ::read(descriptor, contents.data() + total, contents.size() - total); });
    if (count == 0)
      contents.resize(total);
    ok = count >= 0;
    total += ok ? static_cast<std::size_t>(count) : 0;
  }
  const int error = errno;
  ::close(descriptor);
  errno = error;
  if (!ok)
    throw_io_error(name);
  return contents;
}

posix_file_system::open_file& posix_file_system::open_to_write(const std::string& name) {
  const auto cached = open_files_.find(name);
  if (cached != open_files_.end())
    return cached->second;
  return cache_descriptor(name, {open_file_descriptor(name, O_WRONLY)});
}

/// A small cache suffices, because only the newest files are written.
posix_file_system::open_file& posix_file_system::cache_descriptor(const std::string& name, open_file file) {
  constexpr std::size_t max_open_files = 8;
  if (open_files_.size() == max_open_files)
    while (!open_files_.empty())
      close_file(open_files_.begin()->first);
  return open_files_.emplace(name, file).first->second;
}

void posix_file_system::close_file(const std::string& name) {
  const auto cached = open_files_.find(name);
  if (cached == open_files_.end())
    return;
  ::close(cached->second.descriptor);
  open_files_.erase(cached);
}

void posix_file_system::create(const std::string& name, std::size_t reserved_bytes) {
  close_file(name);
  const int descriptor = open_file_descriptor(name, O_WRONLY | O_CREAT | O_TRUNC);
  cache_descriptor(name, {descriptor, reserved_bytes});
  const auto bytes = static_cast<off_t>(reserved_bytes);
  if (bytes == 0 || retry_on_eintr([&] { return ::fallocate(descriptor, 0, 0, bytes); }) == 0)
    return;
  // Fall back to a sparse file if fallocate is unsupported.
  if ((errno != EOPNOTSUPP && errno != ENOSYS) ||
      retry_on_eintr([&] { return ::ftruncate(descriptor, bytes); }) != 0)
    throw_io_error(name);
}

/// Zero-fills ahead in large blocks. The first write to a preallocated extent changes metadata, which doubles
/// the cost of the next sync.
void posix_file_system::write(const std::string& name, std::size_t offset, std::string_view bytes) {
  static const std::string zeros(std::size_t{1} << 20, '\0');
  auto& file = open_to_write(name);
  write_all(name, file.descriptor, offset, bytes);
  const auto end = offset + bytes.size();
  if (end <= file.filled_bytes || end >= file.reserved_bytes)
    return;
  const auto ahead = std::min(zeros.size(), file.reserved_bytes - end);
  write_all(name, file.descriptor, end, std::string_view(zeros).substr(0, ahead));
  file.filled_bytes = end + ahead;
}

void posix_file_system::write_all(const std::string& name, int descriptor, std::size_t offset,
                                  std::string_view bytes) const {
  while (!bytes.empty()) {
    const auto written = retry_on_eintr(
        [&] { return ::pwrite(descriptor, bytes.data(), bytes.size(), static_cast<off_t>(offset)); });
    if (written < 0)
      throw_io_error(name);
    bytes.remove_prefix(static_cast<std::size_t>(written));
    offset += static_cast<std::size_t>(written);
  }
}

void posix_file_system::truncate(const std::string& name, std::size_t bytes) {
  auto& file = open_to_write(name);
  if (retry_on_eintr([&] { return ::ftruncate(file.descriptor, static_cast<off_t>(bytes)); }) != 0)
    throw_io_error(name);
  file.reserved_bytes = std::min(file.reserved_bytes, bytes);
}

/// A failed sync is never retried: the kernel may have dropped the dirty pages and would report success.
void posix_file_system::sync(const std::string& name) {
  const int descriptor = open_to_write(name).descriptor;
  if (::fdatasync(descriptor) != 0)
    throw_io_error(name);
  // Data synced to an unlinked file is still lost, and an unlinked lock file no longer excludes other
  // processes.
  check_not_unlinked(name, descriptor);
  if (lock_ >= 0)
    check_not_unlinked(lock_name, lock_);
}

/// Requests only the link count. After a file's timestamps are read, Linux gives its next change a
/// fine-grained timestamp, which made the following sync 40 % slower.
void posix_file_system::check_not_unlinked(const std::string& name, int descriptor) const {
  struct statx info {};
  if (::statx(descriptor, "", AT_EMPTY_PATH, STATX_NLINK, &info) != 0)
    throw_io_error(name);
  if (info.stx_nlink == 0)
    throw disk_error(fmt::format("{}: was removed while it was in use", posix_file_system::path_of(name)));
}

void posix_file_system::rename(const std::string& from, const std::string& to) {
  close_file(to);
  if (::renameat(directory_descriptor_, from.c_str(), directory_descriptor_, to.c_str()) != 0)
    throw_io_error(from);
  if (auto cached = open_files_.extract(from)) {
    cached.key() = to;
    open_files_.insert(std::move(cached));
  }
}

void posix_file_system::move_into(const std::string& subdirectory, const std::string& name) {
  posix_file_system target(path_of(subdirectory), access::exclusive); // creates it durably
  file_system::move_into(subdirectory, name);
  target.sync_directory();
}

void posix_file_system::remove(const std::string& name) {
  close_file(name);
  if (::unlinkat(directory_descriptor_, name.c_str(), 0) != 0)
    throw_io_error(name);
}

void posix_file_system::sync_directory() {
  if (::fsync(directory_descriptor_) != 0)
    throw disk_error(fmt::format("{}: {}", directory_, std::strerror(errno)));
}

} // namespace troupe::disk
