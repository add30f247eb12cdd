// Sends every change of a file to the overlay; see paths.hpp.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/paths.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <climits>
#include <cstring>
#include <dirent.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <utility>

namespace troupe::preload {

namespace {

/// What a call does to its file.
enum class intent {
  read,
  create,   ///< only if it does not exist
  write,    ///< creates it, or changes its contents
  annotate, ///< changes its mode, owner, times or attributes
  relink,   ///< renames it, replaces it or gives it another name
  remove_file,
  remove_directory
};
using enum last_link;
constexpr int max_descriptors = 1024;

// ---- directories

bool is_dots(std::string_view name) { return name == "." || name == ".."; }

/// For each directory that is being listed, the position in its part in the overlay.
std::array<off_t, max_descriptors> overlay_positions;

/// Reads the next entries of a directory whose names satisfy `keep`. Returns their size, or 0 at the end.
template <class Predicate>
long read_entries(long fd, char* entries, std::size_t capacity, Predicate keep) {
  for (;;) {
    const long size = kernel(SYS_getdents64, fd, entries, capacity);
    long kept = 0;
    for (long offset = 0; offset < size;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries + offset);
      const auto length = entry->d_reclen;
      if (keep(std::string_view(entry->d_name))) {
        std::memmove(entries + kept, entry, length);
        kept += length;
      }
      offset += length;
    }
    if (size <= 0 || kept > 0)
      return std::min(size, kept);
  }
}

/// Lists the unclaimed files of a real directory, and then those in the overlay.
long on_getdents(const system_call& call, int fd, char* entries, unsigned capacity) {
  location directory;
  if (fd < 0 || fd >= max_descriptors || !is_overlay_used() || directory.resolve(fd, ".", follow) != 0 ||
      directory.is_claimed())
    return call.forward();
  const long overlay = directory.open_overlay();
  if (overlay < 0)
    return call.forward();
  auto& position = overlay_positions[static_cast<std::size_t>(fd)];
  if (kernel(SYS_lseek, fd, 0, SEEK_CUR) == 0)
    position = 0;
  long size = read_entries(fd, entries, capacity,
                           [&](auto name) { return is_dots(name) || !directory.has_claim_on(name); });
  if (size == 0) {
    kernel(SYS_lseek, overlay, position, SEEK_SET);
    size = read_entries(overlay, entries, capacity, [](auto name) { return !is_dots(name); });
    position = kernel(SYS_lseek, overlay, 0, SEEK_CUR);
  }
  kernel(SYS_close, overlay);
  return size;
}

[[gnu::noinline]] bool is_empty(const location& directory) {
  const auto has_any = [](long fd, auto counts) {
    alignas(dirent64) std::array<char, 512> entries{};
    const long size = read_entries(fd, entries.data(), entries.size(),
                                   [&](auto name) { return !is_dots(name) && counts(name); });
    kernel(SYS_close, fd);
    return size > 0;
  };
  return !has_any(kernel(SYS_openat, AT_FDCWD, directory.actual(), O_RDONLY), [&](auto name) {
    return !directory.has_claim_on(name);
  }) && !has_any(directory.open_overlay(), [](auto) { return true; });
}

// ---- copying into the overlay

/// Lets the descriptors that this process has of a real file refer to its copy, so that they see changes.
void reopen_descriptors(const file_identity& original, const char* copy) {
  for (int fd = 0; fd < max_descriptors; ++fd) {
    if (identity_of(fd) != original)
      continue;
    const long reopened = kernel(SYS_openat, AT_FDCWD, copy, kernel(SYS_fcntl, fd, F_GETFL));
    kernel(SYS_lseek, reopened, kernel(SYS_lseek, fd, 0, SEEK_CUR), SEEK_SET);
    kernel(SYS_dup3, reopened, fd, kernel(SYS_fcntl, fd, F_GETFD) & FD_CLOEXEC ? O_CLOEXEC : 0);
    kernel(SYS_close, reopened);
  }
}

void copy_contents(const char* source, const char* target, const struct stat& status) {
  const long in = kernel(SYS_openat, AT_FDCWD, source, O_RDONLY);
  const long out = kernel(SYS_openat, AT_FDCWD, target, O_WRONLY | O_CREAT, 0);
  long copied = 1;
  while (copied > 0)
    copied = kernel(SYS_sendfile, out, in, nullptr, INT_MAX);
  if (copied < 0)
    refuse("it changes a file that cannot be copied to the temporary directory");
  const std::array times{status.st_atim, status.st_mtim};
  kernel(SYS_fchmod, out, status.st_mode);
  kernel(SYS_utimensat, out, nullptr, times.data(), 0);
  kernel(SYS_close, in);
  kernel(SYS_close, out);
  reopen_descriptors({status.st_dev, status.st_ino}, target);
}

/// Claims an existing file, and copies it. One that is about to be removed needs no contents.
[[gnu::noinline]] void copy_up(location& file, const struct stat& status, intent purpose) {
  path_buffer source;
  source.append(file.actual());
  file.claim();
  if (S_ISDIR(status.st_mode))
    kernel(SYS_mkdirat, AT_FDCWD, file.actual(), status.st_mode);
  else if (purpose == intent::remove_file)
    kernel(SYS_mknodat, AT_FDCWD, file.actual(), S_IFREG, 0);
  else if (path_buffer target; target.read_link(source.c_str()) == 0)
    kernel(SYS_symlinkat, target.c_str(), AT_FDCWD, file.actual());
  else
    copy_contents(source.c_str(), file.actual(), status);
}

/// Returns an error unless the user may change the real directory that contains the file.
[[gnu::noinline]] long check_parent(const location& file) {
  path_buffer parent;
  parent.append(file.visible()).truncate(file.visible().rfind('/') + 1);
  return kernel(SYS_faccessat, AT_FDCWD, parent.c_str(), W_OK);
}

/// Returns the error with which a change of an existing, real file fails, or 0.
long check_change(const location& file, mode_t mode, intent purpose) {
  const bool can_be_copied = S_ISREG(mode) || S_ISLNK(mode);
  switch (purpose) {
  case intent::write:
    return kernel(SYS_faccessat, AT_FDCWD, file.actual(), W_OK);
  case intent::annotate:
    if (!can_be_copied)
      refuse("it changes the mode, owner or times of a directory or device from before the run");
    return 0;
  case intent::relink: // a directory from before the run cannot move, as on other overlay file systems
    return can_be_copied ? check_parent(file) : -EXDEV;
  case intent::remove_file:
    return S_ISDIR(mode) ? -EISDIR : check_parent(file);
  default:
    return !S_ISDIR(mode) ? -ENOTDIR : is_empty(file) ? check_parent(file) : -ENOTEMPTY;
  }
}

/// Finds a file, and moves it into the overlay if the call would change it. Returns 0, or the call's error.
long prepare(location& file, int directory, const char* path, intent purpose, last_link link) {
  if (!path || !*path)
    return path ? -ENOENT : -EFAULT;
  std::string_view name = path;
  while (purpose == intent::remove_directory && name.size() > 1 && name.ends_with('/'))
    name.remove_suffix(1); // which would follow a link
  if (const long error = file.resolve(directory, name, link); error != 0 || purpose == intent::read)
    return error;
  if (file.visible().ends_with(".so"))
    refuse("it writes a shared library, which the dynamic loader would not find");
  if (file.is_claimed() || file.is_in_kernel())
    return 0;
  struct stat status {};
  long error = kernel(SYS_newfstatat, AT_FDCWD, file.actual(), &status, AT_SYMLINK_NOFOLLOW);
  if (error == -ENOENT &&
      (purpose == intent::create || purpose == intent::write || purpose == intent::relink)) {
    if (error = check_parent(file); error == 0)
      file.claim();
    return error;
  }
  if (purpose == intent::create) // the file exists, or cannot, and the kernel will say which
    return 0;
  // Devices and pipes are written to directly.
  if (error != 0 || (purpose == intent::write && !S_ISREG(status.st_mode)))
    return error;
  if (error = check_change(file, status.st_mode, purpose); error == 0)
    copy_up(file, status, purpose);
  return error;
}

/// The course's simulator has a Unix socket for the replica in the working directory. Ours has no file, so
/// one appears when the replica looks for it.
[[gnu::noinline]] void create_if_transport(const char* path) {
  const std::string_view name = path + (std::string_view(path).starts_with("./") ? 2 : 0);
  if ((shared->socket_type != SOCK_STREAM && shared->socket_type != SOCK_SEQPACKET) ||
      name != shared->replica_name.data())
    return;
  if (location file; file.resolve(AT_FDCWD, name, keep) == 0 && !file.is_claimed()) {
    file.claim();
    kernel(SYS_mknodat, AT_FDCWD, file.actual(), S_IFSOCK | S_IRWXU, 0);
  }
}

/// Calls `execute` with the path under which the kernel finds the replica's version of a file.
template <class Execute>
long with_file(int directory, const char* path, intent purpose, last_link link, Execute execute) {
  const bool means_descriptor = !path || !*path;
  if (!means_descriptor && directory == AT_FDCWD && purpose == intent::read)
    create_if_transport(path);
  if (purpose == intent::read && (means_descriptor || (!is_overlay_used() && !is_always_claimed(path))))
    return execute(path);
  location file;
  const long error = prepare(file, directory, path, purpose, link);
  return error != 0 ? error : execute(file.actual());
}

// ---- handlers. The arguments that one does not name go to the kernel unchanged.

last_link link_in(int flags) { return flags & AT_SYMLINK_NOFOLLOW ? keep : follow; }

long forward_at(const system_call& call, int directory, const char* path, intent purpose, last_link link) {
  return with_file(directory, path, purpose, link,
                   [&](const char* actual) { return call.forward(directory, actual); });
}

template <intent Purpose, last_link Link>
long on_path_at(const system_call& call, int directory, const char* path) {
  return forward_at(call, directory, path, Purpose, Link);
}

template <intent Purpose, last_link Link>
long on_path(const system_call& call, const char* path) {
  return with_file(AT_FDCWD, path, Purpose, Link, [&](const char* actual) { return call.forward(actual); });
}

long on_openat(const system_call&, int directory, const char* path, int flags, mode_t mode) {
  const bool is_exclusive = (flags & O_CREAT) && (flags & O_EXCL);
  auto purpose = flags & O_CREAT ? intent::create : intent::read;
  if ((flags & (O_WRONLY | O_RDWR | O_TRUNC)) && !is_exclusive)
    purpose = intent::write;
  return with_file(directory, path, purpose, is_exclusive || (flags & O_NOFOLLOW) ? keep : follow,
                   [&](const char* actual) { return kernel(SYS_openat, directory, actual, flags, mode); });
}

long on_fstatat(const system_call& call, int directory, const char* path, struct stat* /*status*/,
                int flags) {
  return forward_at(call, directory, path, intent::read, link_in(flags));
}

long on_statx(const system_call& call, int directory, const char* path, int flags) {
  return forward_at(call, directory, path, intent::read, link_in(flags));
}

long on_faccessat2(const system_call& call, int directory, const char* path, int /*mode*/, int flags) {
  return forward_at(call, directory, path, intent::read, link_in(flags));
}

/// `fchmod` and the like work on a descriptor that is only open for reading, and so may be a real file's.
long on_annotate_descriptor(const system_call& call, int fd) {
  return with_file(AT_FDCWD, link_to(fd).data(), intent::annotate, follow, [&](const char* actual) {
    if (identity_of(fd) != identity_of(actual))
      refuse("it changes the attributes of an open file that has since been replaced or removed");
    return call.forward();
  });
}

long annotate_at(const system_call& call, int directory, const char* path, int flags) {
  return path && *path ? forward_at(call, directory, path, intent::annotate, link_in(flags))
                       : on_annotate_descriptor(call, directory);
}

long on_fchownat(const system_call& call, int directory, const char* path, uid_t /*user*/, gid_t /*group*/,
                 int flags) {
  return annotate_at(call, directory, path, flags);
}

long on_utimensat(const system_call& call, int directory, const char* path, const timespec* /*times*/,
                  int flags) {
  return annotate_at(call, directory, path, flags);
}

long on_unlinkat(const system_call& call, int directory, const char* path, int flags) {
  return forward_at(call, directory, path,
                    flags & AT_REMOVEDIR ? intent::remove_directory : intent::remove_file, keep);
}

long on_symlinkat(const system_call&, const char* target, int directory, const char* path) {
  return with_file(directory, path, intent::create, keep,
                   [&](const char* actual) { return kernel(SYS_symlinkat, target, AT_FDCWD, actual); });
}

long on_renameat2(const system_call&, int old_directory, const char* old_path, int new_directory,
                  const char* new_path, unsigned flags) {
  return with_file(old_directory, old_path, intent::relink, keep, [&](const char* source) {
    return with_file(new_directory, new_path, intent::relink, keep, [&](const char* target) {
      return kernel(SYS_renameat2, AT_FDCWD, source, AT_FDCWD, target, flags);
    });
  });
}

long on_renameat(const system_call& call, int old_directory, const char* old_path, int new_directory,
                 const char* new_path) {
  return on_renameat2(call, old_directory, old_path, new_directory, new_path, 0);
}

long on_linkat(const system_call&, int old_directory, const char* old_path, int new_directory,
               const char* new_path, int flags) {
  return with_file(old_directory, old_path, intent::relink, flags & AT_SYMLINK_FOLLOW ? follow : keep,
                   [&](const char* source) {
                     return with_file(new_directory, new_path, intent::create, keep, [&](const char* target) {
                       return kernel(SYS_linkat, AT_FDCWD, source, AT_FDCWD, target, flags);
                     });
                   });
}

long on_getcwd(const system_call& call, char* buffer, std::size_t capacity) {
  location here;
  if (!is_overlay_used() || here.resolve(AT_FDCWD, ".", follow) != 0 || !here.is_claimed())
    return call.forward();
  const auto size = here.visible().size() + 1;
  if (size > capacity)
    return -ERANGE;
  std::copy_n(here.visible().data(), size, buffer);
  return static_cast<long>(size);
}

/// Only checks the descriptor, because the files do not outlive the run.
long on_sync(const system_call&, int fd) { return std::min(kernel(SYS_fcntl, fd, F_GETFD), 0L); }

#ifdef SYS_open
long on_open(const system_call& call, const char* path, int flags, mode_t mode) {
  return on_openat(call, AT_FDCWD, path, flags, mode);
}
long on_symlink(const system_call& call, const char* target, const char* path) {
  return on_symlinkat(call, target, AT_FDCWD, path);
}
long on_rename(const system_call& call, const char* old_path, const char* new_path) {
  return on_renameat(call, AT_FDCWD, old_path, AT_FDCWD, new_path);
}
long on_link(const system_call& call, const char* old_path, const char* new_path) {
  return on_linkat(call, AT_FDCWD, old_path, AT_FDCWD, new_path, 0);
}
#endif

constexpr long fchmodat2_number = 452; ///< newer than Debian 12's headers

constexpr rule file_table[] = {
    {SYS_openat, typed<on_openat>},
    {SYS_newfstatat, typed<on_fstatat>},
    {SYS_statx, typed<on_statx>},
    {SYS_faccessat, typed<on_path_at<intent::read, follow>>},
    {SYS_faccessat2, typed<on_faccessat2>},
    {SYS_readlinkat, typed<on_path_at<intent::read, keep>>},
    {SYS_statfs, typed<on_path<intent::read, follow>>},
    {SYS_chdir, typed<on_path<intent::read, follow>>},
    {SYS_getxattr, typed<on_path<intent::read, follow>>},
    {SYS_listxattr, typed<on_path<intent::read, follow>>},
    {SYS_lgetxattr, typed<on_path<intent::read, keep>>},
    {SYS_llistxattr, typed<on_path<intent::read, keep>>},
    {SYS_setxattr, typed<on_path<intent::annotate, follow>>},
    {SYS_removexattr, typed<on_path<intent::annotate, follow>>},
    {SYS_lsetxattr, typed<on_path<intent::annotate, keep>>},
    {SYS_lremovexattr, typed<on_path<intent::annotate, keep>>},
    {SYS_fchmod, typed<on_annotate_descriptor>},
    {SYS_fchown, typed<on_annotate_descriptor>},
    {SYS_fsetxattr, typed<on_annotate_descriptor>},
    {SYS_fremovexattr, typed<on_annotate_descriptor>},
    {SYS_mkdirat, typed<on_path_at<intent::create, keep>>},
    {SYS_mknodat, typed<on_path_at<intent::create, keep>>},
    {SYS_symlinkat, typed<on_symlinkat>},
    {SYS_fchmodat, typed<on_path_at<intent::annotate, follow>>},
    {SYS_fchownat, typed<on_fchownat>},
    {SYS_utimensat, typed<on_utimensat>},
    {SYS_truncate, typed<on_path<intent::write, follow>>},
    {SYS_unlinkat, typed<on_unlinkat>},
    {SYS_renameat, typed<on_renameat>},
    {SYS_renameat2, typed<on_renameat2>},
    {SYS_linkat, typed<on_linkat>},
    {SYS_getdents64, typed<on_getdents>},
    {SYS_getcwd, typed<on_getcwd>},
    {SYS_openat2, typed<not_implemented>},
    {fchmodat2_number, typed<not_implemented>},
    {SYS_fsync, typed<on_sync>},
    {SYS_fdatasync, typed<on_sync>},
#ifdef SYS_open
    {SYS_open, typed<on_open>},
    {SYS_creat, typed<on_path<intent::write, follow>>},
    {SYS_stat, typed<on_path<intent::read, follow>>},
    {SYS_access, typed<on_path<intent::read, follow>>},
    {SYS_lstat, typed<on_path<intent::read, keep>>},
    {SYS_readlink, typed<on_path<intent::read, keep>>},
    {SYS_mkdir, typed<on_path<intent::create, keep>>},
    {SYS_mknod, typed<on_path<intent::create, keep>>},
    {SYS_symlink, typed<on_symlink>},
    {SYS_chmod, typed<on_path<intent::annotate, follow>>},
    {SYS_chown, typed<on_path<intent::annotate, follow>>},
    {SYS_utime, typed<on_path<intent::annotate, follow>>},
    {SYS_utimes, typed<on_path<intent::annotate, follow>>},
    {SYS_lchown, typed<on_path<intent::annotate, keep>>},
    {SYS_unlink, typed<on_path<intent::remove_file, keep>>},
    {SYS_rmdir, typed<on_path<intent::remove_directory, keep>>},
    {SYS_rename, typed<on_rename>},
    {SYS_link, typed<on_link>},
#endif
};

} // namespace

std::span<const rule> file_rules() { return file_table; }

} // namespace troupe::preload
