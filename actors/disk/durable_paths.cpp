#include "actors/disk/durable_paths.hpp"

#include "actors/disk/piped_file.hpp"
#include "actors/disk/recover.hpp"
#include "protocol/utf8.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

namespace troupe::disk {

namespace {

constexpr const char* staging_name = "unfinished-copy";

[[noreturn]] void throw_errno(const std::filesystem::path& path) {
  throw disk_error(fmt::format("{}: {}", path.string(), std::strerror(errno)));
}

bool is_absent(const std::filesystem::path& path) {
  return ::faccessat(AT_FDCWD, path.c_str(), F_OK, AT_EACCESS) != 0 && errno == ENOENT;
}

std::string parent_of(const std::filesystem::path& path) {
  return path.has_parent_path() ? path.parent_path() : ".";
}

[[noreturn]] void throw_exists(const std::filesystem::path& path) {
  throw disk_error(path.string() + ": exists already, and is not replaced");
}

/// Also throws if the name is too long.
void check_is_free(const std::filesystem::path& path) {
  if (struct stat ignored{}; ::lstat(path.c_str(), &ignored) == 0)
    throw_exists(path);
  if (errno == ENAMETOOLONG)
    throw_errno(path);
}

/// Shortens the path's last name so that a suffix fits. `NAME_MAX` counts bytes, and exFAT refuses a part of
/// a character.
std::filesystem::path with_room_for_suffix(std::filesystem::path path) {
  constexpr std::size_t max_bytes = 200;
  const auto name = path.filename().string();
  if (name.size() > max_bytes)
    path.replace_filename(
        fmt::format("{}-{:08x}", name.substr(0, utf8_boundary(name, max_bytes)), checksum(name)));
  return path;
}

std::filesystem::path unfinished_path(const std::filesystem::path& path, std::uint64_t number) {
  return fmt::format("{}.unfinished-{:016x}", with_room_for_suffix(path).string(), number);
}

/// NFS cannot rename without replacing, but has links. exFAT and rclone have neither, and differ in their
/// errors. There, a file that appears between the check and the rename is replaced.
void rename_without_replacing(const std::string& from, const std::filesystem::path& to) {
  if (::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) == 0)
    return;
  if (errno != EINVAL && errno != ENOSYS)
    errno == EEXIST ? throw_exists(to) : throw_errno(to);
  if (::link(from.c_str(), to.c_str()) == 0) {
    ::unlink(from.c_str());
    return;
  }
  if (errno == EEXIST)
    throw_exists(to);
  check_is_free(to);
  if (std::rename(from.c_str(), to.c_str()) != 0)
    throw_errno(to);
}

void sync_parent_of(const std::string& directory) {
  posix_file_system(directory, posix_file_system::access::unlocked).sync_parent();
}

/// Moves the identity file last: a directory without it is never opened as a store.
void move_out_of(const std::string& subdirectory, posix_file_system& target) {
  const auto prefix = subdirectory + '/';
  for (const auto& name :
       posix_file_system(target.path_of(subdirectory), posix_file_system::access::unlocked).list())
    if (name != identity_name)
      target.rename(prefix + name, name);
  target.sync_directory();
  target.rename(prefix + identity_name, identity_name);
  std::filesystem::remove_all(target.path_of(subdirectory));
  target.sync_directory();
}

/// Throws if another process is still filling the directory. NFS and FUSE keep a removed file under a hidden
/// name while it is open, as the lock is. So the directory only gives up its name while it is locked.
void remove_abandoned(const std::string& directory) {
  if (is_absent(directory))
    return;
  std::filesystem::path aside;
  {
    posix_file_system locked(directory, posix_file_system::access::exclusive);
    aside = unfinished_path(directory, locked.random_key());
    std::filesystem::rename(directory, aside);
  }
  std::error_code error;
  std::filesystem::remove_all(aside, error);
  if (error && error != std::errc::directory_not_empty) // FUSE closes files in the background
    throw disk_error(fmt::format("{}: {}", aside.string(), error.message()));
}

} // namespace

void output_directory::sync_directory() {
  try {
    posix_file_system::sync_directory();
  } catch (const directory_sync_unsupported&) { // NOLINT(bugprone-empty-catch): no more can be done there
  }
}

new_file::new_file(const std::filesystem::path& path)
    : path_(path), directory_(parent_of(path), posix_file_system::access::unlocked),
      temporary_name_(unfinished_path(path.filename(), directory_.random_key())) {
  check_is_free(path);
  directory_.create(temporary_name_, 0);
}

new_file::~new_file() { ::unlink(directory_.path_of(temporary_name_).c_str()); }

void new_file::append(std::string_view bytes) {
  constexpr std::uint64_t sync_bytes = 2 << 20;
  directory_.write(temporary_name_, size_, bytes);
  size_ += bytes.size();
  if (size_ - synced_size_ < sync_bytes)
    return;
  directory_.sync(temporary_name_);
  synced_size_ = size_;
}

void new_file::publish() {
  directory_.sync(temporary_name_);
  directory_.finish_file(temporary_name_); // a mounted bucket uploads a file when it is closed
  rename_without_replacing(directory_.path_of(temporary_name_), path_);
  try {
    directory_.sync_directory();
  } catch (const disk_error&) {
    ::unlink(path_.c_str());
    throw;
  }
}

std::unique_ptr<file> open_existing_file(const std::filesystem::path& path) {
  if (::faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) != 0)
    throw_errno(path);
  std::error_code error; // /dev/stdin can lead to a file that has no name
  const auto target = std::filesystem::is_symlink(path) ? std::filesystem::canonical(path, error) : path;
  if (error || std::filesystem::is_other(target))
    return std::make_unique<piped_file>(path);
  return posix_file_system(parent_of(target), posix_file_system::access::unlocked).open(target.filename());
}

std::vector<std::filesystem::path> ancestors_of(const std::string& path) {
  std::vector<std::filesystem::path> ancestors;
  std::error_code ignored; // using the path reports the error
  auto next = std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored);
  while (next.has_relative_path())
    ancestors.push_back(next = next.parent_path());
  return ancestors;
}

bool is_absent_or_empty(const std::string& directory) {
  return is_absent(directory) ||
         posix_file_system(directory, posix_file_system::access::unlocked).list().empty();
}

void create_private_directories(const std::filesystem::path& directory) {
  if (directory.empty() || !is_absent(directory))
    return;
  create_private_directories(directory.parent_path());
  if (::mkdir(directory.c_str(), S_IRWXU) != 0 && errno != EEXIST)
    throw_errno(directory);
  sync_parent_of(directory);
}

void write_private_file(const std::filesystem::path& path, std::string_view bytes) {
  output_directory files(parent_of(path), posix_file_system::access::unlocked);
  const auto name = path.filename().string();
  const auto temporary = name + std::string(temporary_suffix);
  // A leftover would keep its permissions.
  if (::unlink(files.path_of(temporary).c_str()) != 0 && errno != ENOENT)
    throw_errno(files.path_of(temporary));
  files.create(temporary, 0);
  files.write(temporary, 0, bytes);
  files.sync(temporary);
  files.rename(temporary, name);
  files.sync_directory();
}

std::string staging_path_of(const std::string& directory) {
  return fmt::format("{}.{}", with_room_for_suffix(directory).string(), staging_name);
}

void publish_data_directory(const std::string& directory,
                            const std::function<void(const std::string&)>& populate) {
  const auto populate_or_remove = [&](const std::string& temporary) {
    try {
      populate(temporary);
    } catch (...) {
      std::error_code ignored;
      std::filesystem::remove_all(temporary, ignored);
      throw;
    }
  };
  if (!is_absent(directory)) { // rename() cannot replace a mount point
    output_directory target(directory, posix_file_system::access::exclusive);
    if (!target.list().empty()) // the caller has looked without the lock, perhaps long ago
      throw disk_error(directory + ": is not empty");
    populate_or_remove(target.path_of(staging_name));
    return move_out_of(staging_name, target);
  }
  const auto temporary = staging_path_of(directory);
  remove_abandoned(temporary);
  create_private_directories(std::filesystem::path(directory).parent_path());
  populate_or_remove(temporary);
  if (std::rename(temporary.c_str(), directory.c_str()) != 0)
    throw_errno(directory);
  sync_parent_of(directory);
}

} // namespace troupe::disk
