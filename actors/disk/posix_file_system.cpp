#include "actors/disk/posix_file_system.hpp"

#include "actors/trace/system_calls.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <random>
#include <thread>

namespace troupe::disk {

namespace {

constexpr const char* lock_name = "lock";
constexpr const char* scratch_name = ".flush";
constexpr mode_t owner_only = S_IRUSR | S_IWUSR;

/// Whether a file system, a storage appliance or an orchestrator may create this entry on an empty volume.
bool is_platform_entry(std::string_view name) {
  constexpr std::array<std::string_view, 6> known{
      "lost+found", "System Volume Information", "$RECYCLE.BIN", "@eaDir", "#recycle", "#snapshot"};
  return name.starts_with('.') || std::find(known.begin(), known.end(), name) != known.end();
}

bool is_out_of_space(int error) { return error == ENOSPC || error == EDQUOT; }

bool is_shortage(int error) { return error == EMFILE || error == ENFILE || error == ENOMEM; }

bool is_unsupported(int error) { return error == EINVAL || error == EOPNOTSUPP || error == ENOSYS; }

[[noreturn]] void throw_errno(const std::string& path) {
  const int error = errno;
  const auto message = fmt::format("{}: {}", path, std::strerror(error));
  if (is_out_of_space(error))
    throw disk_full(message);
  throw disk_error(message);
}

[[noreturn]] void throw_open_error(const std::string& path) {
  if (is_shortage(errno))
    throw resource_shortage(fmt::format("{}: {}", path, std::strerror(errno)));
  throw_errno(path);
}

/// A failed sync is never a disk_full, and so is never retried: the kernel may have dropped the dirty pages
/// and would report success. An interrupted sync has not failed; PostgreSQL repeats it too.
[[noreturn]] void throw_sync_error(const std::string& path) {
  throw disk_error(fmt::format("{}: {}", path, std::strerror(errno)));
}

/// Returns false and sets errno on failure.
bool write_all(int descriptor, std::uint64_t offset, std::string_view bytes) {
  while (!bytes.empty()) {
    const auto written = retry_on_eintr(
        [&] { return ::pwrite(descriptor, bytes.data(), bytes.size(), static_cast<off_t>(offset)); });
    if (written < 0)
      return false;
    bytes.remove_prefix(static_cast<std::size_t>(written));
    offset += static_cast<std::size_t>(written);
  }
  return true;
}

class posix_file final : public file {
 public:
  posix_file(std::string path, file_descriptor descriptor)
      : path_(std::move(path)), descriptor_(std::move(descriptor)) {}

  /// The last close of a removed file frees its blocks, which takes too long for an event loop.
  ~posix_file() override {
    constexpr off_t large_file_bytes = 32 << 20;
    struct stat info {};
    try {
      if (::fstat(descriptor_.get(), &info) == 0 && info.st_nlink == 0 && info.st_size > large_file_bytes)
        std::thread(&file_descriptor::close, std::move(descriptor_)).detach();
    } catch (const std::exception&) { // NOLINT(bugprone-empty-catch): no thread is available
    }
  }

  std::size_t size() const {
    struct stat info {};
    if (retry_on_eintr([&] { return ::fstat(descriptor_.get(), &info); }) != 0)
      throw_errno(path_);
    return static_cast<std::size_t>(info.st_size);
  }
  std::string read(std::uint64_t offset, std::size_t bytes) const override {
    std::string contents(bytes, '\0');
    for (std::size_t total = 0; total < contents.size();) {
      const auto count = retry_on_eintr([&] {
        return ::pread(descriptor_.get(), contents.data() + total, bytes - total,
                       static_cast<off_t>(offset + total));
      });
      if (count < 0)
        throw_errno(path_);
      if (count == 0)
        contents.resize(total);
      total += static_cast<std::size_t>(count);
    }
    return contents;
  }
  void write(std::uint64_t offset, std::string_view bytes) override {
    if (!write_all(descriptor_.get(), offset, bytes))
      throw_errno(path_);
  }
  void sync() override {
    sync_data();
    if (!would_close(descriptor_.get())) // the file stays open for its readers
      throw_sync_error(path_);
  }
  /// The kernel drops only clean pages.
  void sync_and_drop_cache() {
    sync_data();
    ::posix_fadvise(descriptor_.get(), 0, 0, POSIX_FADV_DONTNEED);
  }

 private:
  void sync_data() const {
    if (retry_on_eintr([&] { return ::fdatasync(descriptor_.get()); }) != 0)
      throw_sync_error(path_);
  }

  std::string path_;
  file_descriptor descriptor_;
};

} // namespace

posix_file_system::posix_file_system(std::string directory, access mode) : directory_(std::move(directory)) {
  while (directory_.size() > 1 && directory_.back() == '/')
    directory_.pop_back();
  if (mode == access::exclusive)
    make_directory();
  directory_descriptor_ = file_descriptor(open_private(AT_FDCWD, directory_.c_str(), O_RDONLY | O_DIRECTORY));
  if (!directory_descriptor_.is_open())
    throw_open_error(directory_);
  if (mode == access::exclusive && posix_file_system::list().empty())
    sync_parent();
  mode == access::exclusive ? lock() : probe_lock();
}

posix_file_system::~posix_file_system() {
  open_files_.clear(); // before another process can get the lock
  if (lock_.is_open())
    ::flock(lock_.get(), LOCK_UN); // a child process that has not called `exec` yet would keep the lock
}

void posix_file_system::make_directory() {
  if (retry_on_eintr([&] { return ::mkdir(directory_.c_str(), S_IRWXU); }) != 0 && errno != EEXIST)
    throw disk_error(fmt::format("{}: {}", directory_, std::strerror(errno)));
}

/// If a crash lost the directory entry, the replica would restart with an empty log. An existing empty
/// directory needs this too: its creator may have been killed before the sync.
void posix_file_system::sync_parent() {
  const auto parent = std::filesystem::path(directory_) / "..";
  const file_descriptor opened(open_private(AT_FDCWD, parent.c_str(), O_RDONLY | O_DIRECTORY));
  if (!opened.is_open() && errno == EACCES)
    return; // another user created the directory
  // The parent of a mount point may be on a read-only image, which has no fsync.
  if (!opened.is_open() ||
      (retry_on_eintr([&] { return ::fsync(opened.get()); }) != 0 && !is_unsupported(errno)))
    throw_sync_error(parent.native());
}

void posix_file_system::lock() {
  lock_ = open_entry(lock_name, O_RDWR | O_CREAT);
  // Retry, because probe_lock() in another process holds the lock briefly.
  for (int tries = 0; tries < 20; ++tries) {
    if (::flock(lock_.get(), LOCK_EX | LOCK_NB) == 0)
      return;
    if (errno != EWOULDBLOCK)
      break;
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  const auto error = errno == EWOULDBLOCK
                         ? "another process uses this directory; each replica needs a directory of its own"
                         : std::strerror(errno);
  throw disk_error(fmt::format("{}: {}", directory_, error));
}

void posix_file_system::probe_lock() {
  const file_descriptor probe(open_private(directory_descriptor_.get(), lock_name, O_RDONLY));
  if (probe.is_open())
    locked_by_other_process_ = ::flock(probe.get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  else if (is_shortage(errno))
    throw_open_error(posix_file_system::path_of(lock_name));
}

file_descriptor posix_file_system::open_entry(const std::string& name, int flags, bool may_wait) {
  for (;;) {
    file_descriptor descriptor(open_private(directory_descriptor_.get(), name.c_str(), flags, may_wait));
    if (descriptor.is_open() || (errno == EWOULDBLOCK && !may_wait))
      return descriptor;
    try {
      throw_open_error(name == "." ? directory_ : posix_file_system::path_of(name));
    } catch (const resource_shortage& shortage) {
      if (!shortage_policy_)
        throw;
      shortage_policy_->report(shortage.what());
      if (!may_wait)
        return {};
      if (!shortage_policy_->wait())
        throw;
    }
  }
}

file_descriptor posix_file_system::open_file_descriptor(const std::string& name, int flags, bool may_wait) {
  auto descriptor = open_entry(name, flags, may_wait); // a FIFO without a reader fails with ENXIO
  if (!descriptor.is_open())
    return descriptor;
  struct stat info {};
  if (retry_on_eintr([&] { return ::fstat(descriptor.get(), &info); }) != 0)
    throw_io_error(name);
  if (S_ISREG(info.st_mode))
    return descriptor;
  throw disk_error(fmt::format("{}: not a regular file", path_of(name)));
}

void posix_file_system::throw_io_error(const std::string& name) const {
  throw_errno(posix_file_system::path_of(name));
}

/// It does not use the directory's path, which a `chdir` can have made invalid.
std::vector<std::string> posix_file_system::list() {
  auto descriptor = open_entry(".", O_RDONLY | O_DIRECTORY);
  const std::unique_ptr<DIR, int (*)(DIR*)> entries(::fdopendir(descriptor.get()), ::closedir);
  if (!entries)
    throw_errno(directory_);
  static_cast<void>(descriptor.release()); // `closedir` closes it
  std::vector<std::string> names;
  const auto read_rest = [&] {
    for (errno = 0; const auto* const entry = ::readdir(entries.get()); errno = 0)
      names.emplace_back(entry->d_name);
    return -errno;
  };
  if (retry_on_eintr(read_rest) != 0)
    throw_errno(directory_);
  std::sort(names.begin(), names.end());
  std::erase(names, lock_name);
  std::erase_if(names, is_platform_entry);
  return names;
}

std::string posix_file_system::read(const std::string& name) {
  const posix_file source(path_of(name), open_file_descriptor(name, O_RDONLY));
  return source.read(0, source.size());
}

std::unique_ptr<file> posix_file_system::open(const std::string& name) {
  return std::make_unique<posix_file>(path_of(name), open_file_descriptor(name, O_RDONLY));
}

std::unique_ptr<file> posix_file_system::try_open(const std::string& name) {
  auto descriptor = open_file_descriptor(name, O_RDONLY, false);
  return descriptor.is_open() ? std::make_unique<posix_file>(path_of(name), std::move(descriptor)) : nullptr;
}

std::unique_ptr<file> posix_file_system::open_new(const std::string& name) {
  return std::make_unique<posix_file>(path_of(name), open_file_descriptor(name, O_RDWR | O_CREAT | O_TRUNC));
}

void posix_file_system::discard(const std::string& name) {
  if (retry_on_eintr([&] { return ::unlinkat(directory_descriptor_.get(), name.c_str(), 0); }) != 0 &&
      errno != ENOENT && !is_out_of_space(errno))
    throw_io_error(name);
}

posix_file_system::open_file& posix_file_system::open_to_write(const std::string& name) {
  const auto cached = open_files_.find(name);
  if (cached != open_files_.end())
    return cached->second;
  return open_and_cache(name, O_WRONLY);
}

/// A small cache suffices, because only the newest files are written.
posix_file_system::open_file& posix_file_system::open_and_cache(const std::string& name, int flags) {
  constexpr std::size_t max_open_files = 8;
  if (open_files_.size() == max_open_files)
    while (!open_files_.empty())
      finish_file(std::string(open_files_.begin()->first));
  return open_files_.emplace(name, open_file{open_file_descriptor(name, flags)}).first->second;
}

void posix_file_system::close_file(const std::string& name) { open_files_.erase(name); }

void posix_file_system::finish_file(const std::string& name) {
  if (const auto cached = open_files_.extract(name); cached && !cached.mapped().descriptor.close_checked())
    throw_sync_error(path_of(name));
}

/// A file that has failed is closed, so that its error does not hit a later attempt.
void posix_file_system::check_open_files() {
  for (const auto& [name, opened] : open_files_)
    if (!would_close(opened.descriptor.get())) {
      const auto message = fmt::format("{}: {}", path_of(name), std::strerror(errno));
      close_file(name);
      throw disk_error(message);
    }
}

void posix_file_system::create(const std::string& name, std::size_t reserved_bytes) {
  close_file(name);
  auto& created = open_and_cache(name, O_WRONLY | O_CREAT | O_TRUNC);
  created.reserved_bytes = reserved_bytes;
  const int descriptor = created.descriptor.get();
  const auto bytes = static_cast<off_t>(reserved_bytes);
  if (bytes == 0 || retry_on_eintr([&] { return ::fallocate(descriptor, 0, 0, bytes); }) == 0)
    return;
  // Fall back to a sparse file if fallocate is unsupported.
  if (!is_unsupported(errno) || retry_on_eintr([&] { return ::ftruncate(descriptor, bytes); }) != 0)
    throw_io_error(name);
}

/// Zero-fills ahead of small writes. The first write to a preallocated extent changes metadata, which doubles
/// the cost of the next sync. For a large write that matters less than writing every byte twice.
void posix_file_system::write(const std::string& name, std::size_t offset, std::string_view bytes) {
  constexpr std::size_t large_write_bytes = 32 << 10;
  constexpr std::size_t page_bytes = 4 << 10;
  constexpr std::size_t fill_bytes = 1 << 20;
  // Linux caches a large write in large folios, and each later write would then dirty a whole one.
  static constexpr std::array<char, 16 << 10> zero_bytes{};
  constexpr std::string_view zeros(zero_bytes.data(), zero_bytes.size());
  auto& target = open_to_write(name);
  if (!write_all(target.descriptor.get(), offset, bytes))
    throw_io_error(name);
  const auto end = offset + bytes.size();
  if (bytes.size() >= large_write_bytes) // includes the marker that follows a batch
    target.filled_bytes = std::max(target.filled_bytes, end + page_bytes);
  if (end <= target.filled_bytes || end >= target.reserved_bytes)
    return;
  target.filled_bytes = std::min(end + fill_bytes, target.reserved_bytes);
  for (auto next = end; next < target.filled_bytes; next += zeros.size())
    if (!write_all(target.descriptor.get(), next, zeros.substr(0, target.filled_bytes - next))) {
      if (is_out_of_space(errno)) // the zeros are only an optimization
        return;
      throw_io_error(name);
    }
}

void posix_file_system::truncate(const std::string& name, std::size_t bytes) {
  auto& target = open_to_write(name);
  if (retry_on_eintr([&] { return ::ftruncate(target.descriptor.get(), static_cast<off_t>(bytes)); }) != 0)
    throw_io_error(name);
  target.reserved_bytes = std::min(target.reserved_bytes, bytes);
}

void posix_file_system::sync(const std::string& name) {
  const int descriptor = open_to_write(name).descriptor.get();
  if (retry_on_eintr([&] { return ::fdatasync(descriptor); }) != 0)
    throw_sync_error(path_of(name));
  if (!lock_.is_open()) // such a writer renames its file next, which fails if that is gone
    return;
  // Data synced to an unlinked file is still lost, and an unlinked lock file no longer excludes other
  // processes.
  check_not_unlinked(name, descriptor);
  check_not_unlinked(lock_name, lock_.get());
}

/// Requests only the link count. After a file's timestamps are read, Linux gives its next change a
/// fine-grained timestamp, which made the following sync 40 % slower.
void posix_file_system::check_not_unlinked(const std::string& name, int descriptor) const {
  struct statx info {};
  if (retry_on_eintr([&] { return ::statx(descriptor, "", AT_EMPTY_PATH, STATX_NLINK, &info); }) != 0)
    throw_io_error(name);
  if (info.stx_nlink == 0)
    throw disk_error(fmt::format("{}: was removed while it was in use", posix_file_system::path_of(name)));
}

/// A new name promises that the file is complete, and often that the files before it are.
void posix_file_system::rename(const std::string& from, const std::string& to) {
  close_file(to);
  check_open_files();
  if (retry_on_eintr([&] {
        return ::renameat(directory_descriptor_.get(), from.c_str(), directory_descriptor_.get(), to.c_str());
      }) != 0)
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
  // A new snapshot repairs a directory from which the old one has been deleted.
  if (retry_on_eintr([&] { return ::unlinkat(directory_descriptor_.get(), name.c_str(), 0); }) != 0 &&
      errno != ENOENT)
    throw_io_error(name);
}

void posix_file_system::sync_directory() {
  if (retry_on_eintr([&] { return ::fsync(directory_descriptor_.get()); }) == 0)
    return;
  if (is_unsupported(errno))
    throw directory_sync_unsupported(
        fmt::format("{}: this file system cannot sync a directory ({}), so a power failure could lose "
                    "acknowledged writes. Put the data directory on a local file system",
                    directory_, std::strerror(errno)));
  throw_sync_error(directory_);
}

void posix_file_system::flush_cache() {
  for (const auto& name : list()) // recovery cannot trust what it cannot read, such as another user's file
    if (struct stat info{}; ::fstatat(directory_descriptor_.get(), name.c_str(), &info, 0) == 0 &&
                            S_ISREG(info.st_mode) &&
                            ::faccessat(directory_descriptor_.get(), name.c_str(), R_OK, AT_EACCESS) == 0)
      posix_file(path_of(name), open_entry(name, O_RDONLY)).sync_and_drop_cache();
  // A file system with a journal stops when it cannot write a directory. One without a journal goes on, and
  // writes the directory again only after its next change.
  if (::mknodat(directory_descriptor_.get(), scratch_name, S_IFREG | owner_only, 0) == 0 || errno == EEXIST)
    discard(scratch_name);
  sync_directory();
}

std::uint64_t posix_file_system::random_key() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>()(device);
}

std::uint64_t posix_file_system::free_bytes() {
  struct statvfs info {};
  // Some network and FUSE file systems report no size at all.
  if (::fstatvfs(directory_descriptor_.get(), &info) != 0 || info.f_blocks == 0)
    return unlimited_bytes;
  return std::uint64_t{info.f_bavail} * info.f_frsize;
}

} // namespace troupe::disk
