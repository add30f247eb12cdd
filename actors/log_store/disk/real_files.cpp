#include "actors/log_store/disk/real_files.hpp"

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
auto retry(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR)
    result = call();
  return result;
}

} // namespace

real_files::real_files(std::string directory, access how) : directory_(std::move(directory)) {
  while (directory_.size() > 1 && directory_.back() == '/')
    directory_.pop_back();
  if (how == access::own)
    make_directory();
  directory_descriptor_ = ::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory_descriptor_ < 0)
    throw disk_error(fmt::format("{}: {}", directory_, std::strerror(errno)));
  if (how == access::own && real_files::list().empty())
    sync_parent();
  how == access::own ? lock() : look_for_owner();
}

real_files::~real_files() {
  for (const auto& [name, file] : open_)
    ::close(file.descriptor);
  if (lock_ >= 0)
    ::close(lock_);
  if (directory_descriptor_ >= 0)
    ::close(directory_descriptor_);
}

void real_files::make_directory() {
  if (::mkdir(directory_.c_str(), S_IRWXU) != 0 && errno != EEXIST)
    throw disk_error(fmt::format("{}: {}", directory_, std::strerror(errno)));
}

/// If a crash lost the directory entry, the replica would restart with an empty log. An existing empty
/// directory needs this too: its creator may have been killed before the sync.
void real_files::sync_parent() {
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

void real_files::lock() {
  lock_ = ::openat(directory_descriptor_, lock_name, O_RDWR | O_CREAT | O_CLOEXEC | O_NONBLOCK, owner_only);
  if (lock_ < 0)
    fail(lock_name);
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

void real_files::look_for_owner() {
  const int descriptor = ::openat(directory_descriptor_, lock_name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (descriptor < 0)
    return;
  owned_by_another_ = ::flock(descriptor, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  ::close(descriptor);
}

int real_files::open_file_descriptor(const std::string& name, int flags) {
  const int descriptor =
      ::openat(directory_descriptor_, name.c_str(), flags | O_CLOEXEC | O_NONBLOCK, owner_only);
  struct stat facts {};
  // Opening a FIFO that has no reader fails with ENXIO.
  if (descriptor < 0 || ::fstat(descriptor, &facts) != 0)
    fail(name);
  if (S_ISREG(facts.st_mode))
    return descriptor;
  ::close(descriptor);
  throw disk_error(fmt::format("{}: not a regular file", path_of(name)));
}

void real_files::fail(const std::string& name) const {
  throw disk_error(fmt::format("{}: {}", real_files::path_of(name), std::strerror(errno)));
}

std::vector<std::string> real_files::list() {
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

std::string real_files::read(const std::string& name) {
  const int descriptor = open_file_descriptor(name, O_RDONLY);
  struct stat facts {};
  std::string text;
  bool good = ::fstat(descriptor, &facts) == 0;
  if (good)
    text.resize(static_cast<std::size_t>(facts.st_size));
  std::size_t got = 0;
  while (good && got < text.size()) {
    const auto more = retry([&] { return ::read(descriptor, text.data() + got, text.size() - got); });
    if (more == 0)
      text.resize(got);
    good = more >= 0;
    got += good ? static_cast<std::size_t>(more) : 0;
  }
  const int error = errno;
  ::close(descriptor);
  errno = error;
  if (!good)
    fail(name);
  return text;
}

real_files::open_file& real_files::open_to_write(const std::string& name) {
  const auto known = open_.find(name);
  if (known != open_.end())
    return known->second;
  return keep_open(name, {open_file_descriptor(name, O_WRONLY)});
}

/// A small cache suffices, because only the newest files are written.
real_files::open_file& real_files::keep_open(const std::string& name, open_file file) {
  constexpr std::size_t most = 8;
  if (open_.size() == most)
    while (!open_.empty())
      forget(open_.begin()->first);
  return open_.emplace(name, file).first->second;
}

void real_files::forget(const std::string& name) {
  const auto known = open_.find(name);
  if (known == open_.end())
    return;
  ::close(known->second.descriptor);
  open_.erase(known);
}

void real_files::create(const std::string& name, std::size_t reserved_bytes) {
  forget(name);
  const int descriptor = open_file_descriptor(name, O_WRONLY | O_CREAT | O_TRUNC);
  keep_open(name, {descriptor, reserved_bytes});
  const auto bytes = static_cast<off_t>(reserved_bytes);
  if (bytes == 0 || retry([&] { return ::fallocate(descriptor, 0, 0, bytes); }) == 0)
    return;
  // Fall back to a sparse file if fallocate is unsupported.
  if ((errno != EOPNOTSUPP && errno != ENOSYS) || retry([&] { return ::ftruncate(descriptor, bytes); }) != 0)
    fail(name);
}

/// Zero-fills ahead in large blocks. The first write to a preallocated extent changes metadata, which doubles
/// the cost of the next sync.
void real_files::write(const std::string& name, std::size_t offset, std::string_view bytes) {
  static const std::string zeros(std::size_t{1} << 20, '\0');
  auto& file = open_to_write(name);
  put(name, file.descriptor, offset, bytes);
  const auto end = offset + bytes.size();
  if (end <= file.filled_bytes || end >= file.reserved_bytes)
    return;
  const auto ahead = std::min(zeros.size(), file.reserved_bytes - end);
  put(name, file.descriptor, end, std::string_view(zeros).substr(0, ahead));
  file.filled_bytes = end + ahead;
}

void real_files::put(const std::string& name, int descriptor, std::size_t offset,
                     std::string_view bytes) const {
  while (!bytes.empty()) {
    const auto written =
        retry([&] { return ::pwrite(descriptor, bytes.data(), bytes.size(), static_cast<off_t>(offset)); });
    if (written < 0)
      fail(name);
    bytes.remove_prefix(static_cast<std::size_t>(written));
    offset += static_cast<std::size_t>(written);
  }
}

void real_files::truncate(const std::string& name, std::size_t bytes) {
  auto& file = open_to_write(name);
  if (retry([&] { return ::ftruncate(file.descriptor, static_cast<off_t>(bytes)); }) != 0)
    fail(name);
  file.reserved_bytes = std::min(file.reserved_bytes, bytes);
}

/// A failed sync is never retried: the kernel may have dropped the dirty pages and would report success.
void real_files::sync(const std::string& name) {
  const int descriptor = open_to_write(name).descriptor;
  if (::fdatasync(descriptor) != 0)
    fail(name);
  // Data synced to an unlinked file is still lost, and an unlinked lock file no longer excludes other
  // processes.
  require_name(name, descriptor);
  if (lock_ >= 0)
    require_name(lock_name, lock_);
}

/// Requests only the link count. After a file's timestamps are read, Linux gives its next change a
/// fine-grained timestamp, which made the following sync 40 % slower.
void real_files::require_name(const std::string& name, int descriptor) const {
  struct statx facts {};
  if (::statx(descriptor, "", AT_EMPTY_PATH, STATX_NLINK, &facts) != 0)
    fail(name);
  if (facts.stx_nlink == 0)
    throw disk_error(fmt::format("{}: was removed while it was in use", real_files::path_of(name)));
}

void real_files::rename(const std::string& from, const std::string& to) {
  forget(to);
  if (::renameat(directory_descriptor_, from.c_str(), directory_descriptor_, to.c_str()) != 0)
    fail(from);
  if (auto known = open_.extract(from)) {
    known.key() = to;
    open_.insert(std::move(known));
  }
}

void real_files::move_into(const std::string& subdirectory, const std::string& name) {
  real_files target(path_of(subdirectory), access::own); // creates it durably
  file_system::move_into(subdirectory, name);
  target.sync_directory();
}

void real_files::remove(const std::string& name) {
  forget(name);
  if (::unlinkat(directory_descriptor_, name.c_str(), 0) != 0)
    fail(name);
}

void real_files::sync_directory() {
  if (::fsync(directory_descriptor_) != 0)
    throw disk_error(fmt::format("{}: {}", directory_, std::strerror(errno)));
}

} // namespace troupe::disk
