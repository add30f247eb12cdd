// A copy-on-write overlay of the file system, which the replicas of one run share.
//
// When a replica first changes or creates DIRECTORY/NAME, it claims that path by creating HASH-claims/NAME in
// the overlay, where HASH stands for DIRECTORY. From then on, the path and all below it mean HASH/NAME. A
// deleted file is one that is claimed but missing there. The link HASH-origin leads back to DIRECTORY.

#include "app/sim/processes/preload/handlers.hpp"
#include "app/sim/processes/preload/scheduler.hpp"

#include <charconv>
#include <climits>
#include <cstring>
#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <utility>

namespace troupe::preload {

namespace {

enum class intent { read, modify, replace, remove_file, remove_directory };
constexpr std::string_view claims = "-claims";
constexpr std::string_view origin = "-origin";
constexpr std::size_t hash_name_size = 17; ///< with its slash

std::string_view before(std::string_view text, std::size_t end) {
  return {text.data(), std::min(end, text.size())};
}
std::string_view from(std::string_view text, std::size_t begin) {
  return {text.data() + begin, text.size() - begin};
}
bool exists(const char* path) { return kernel(SYS_faccessat, AT_FDCWD, path, F_OK) == 0; }

/// Sets `result` to the overlay's directory for `directory`, followed by `suffix` and `rest`.
bool locate(path_buffer& result, std::string_view directory, std::string_view suffix,
            std::string_view rest = {}) {
  random_stream hash{};
  for (const char letter : directory)
    hash.state = hash.next() + static_cast<unsigned char>(letter);
  std::array<char, hash_name_size> name{'/'};
  for (std::size_t i = 1; i < name.size(); ++i)
    name[i] = static_cast<char>('a' + hash.below(26));
  result.truncate(0);
  return result.append(shared->overlay_path.data()) && result.append({name.data(), name.size()}) &&
         result.append(suffix) && result.append(rest);
}

bool is_exempt(std::string_view path) {
  return path.starts_with("/dev/") || path.starts_with("/proc/") || path.starts_with("/sys/") ||
         path.starts_with(shared->overlay_path.data());
}

/// Java keeps a file for each of its processes there, and examines those of the others.
bool is_always_claimed(std::string_view path) { return path.starts_with("/tmp/hsperfdata_"); }

/// Sets `result` to the place of an absolute path in the overlay, if it or a directory above it is claimed.
bool find_claimed(std::string_view path, path_buffer& result) {
  for (std::size_t slash = 0; slash < path.size();) {
    const auto end = std::min(path.find('/', slash + 1), path.size());
    if (locate(result, before(path, slash), claims, from(before(path, end), slash)) && exists(result.c_str()))
      return locate(result, before(path, slash), {}, from(path, slash));
    slash = end;
  }
  return false;
}

/// The copy is empty unless the contents are needed.
void copy_file(const char* source, const char* target, mode_t mode, intent purpose) {
  const long out = kernel(SYS_openat, AT_FDCWD, target, O_WRONLY | O_CREAT, mode);
  if (purpose == intent::modify) {
    const long in = kernel(SYS_openat, AT_FDCWD, source, O_RDONLY);
    while (kernel(SYS_sendfile, out, in, nullptr, INT_MAX) > 0) {
    }
    kernel(SYS_close, in);
  }
  kernel(SYS_close, out);
}

/// Claims a path, and sets `result` to its place in the overlay.
void claim(std::string_view path, path_buffer& result) {
  const auto slash = path.rfind('/');
  path_buffer directory;
  directory.append(before(path, slash + 1));
  locate(result, before(path, slash), origin);
  kernel(SYS_symlinkat, directory.c_str(), AT_FDCWD, result.c_str());
  for (const auto suffix : {claims, std::string_view()}) {
    locate(result, before(path, slash), suffix);
    kernel(SYS_mkdirat, AT_FDCWD, result.c_str(), S_IRWXU);
    if (!result.append(from(path, slash)))
      refuse("it writes a file with a very long path");
    if (!suffix.empty())
      kernel(SYS_mknodat, AT_FDCWD, result.c_str(), S_IFREG | S_IRUSR, 0);
  }
}

bool is_dots(std::string_view name) { return name == "." || name == ".."; }

/// For each directory that is being listed, the descriptor of its part in the overlay; 0 before that is
/// reached.
std::array<int, 1024> listings;

/// Keeps the names that satisfy `keep` in a batch of entries, and returns its new size.
template <class Predicate>
long keep_entries(char* entries, long size, Predicate keep) {
  long kept = 0;
  for (long offset = 0; offset < size;) {
    const auto* entry = reinterpret_cast<const dirent64*>(entries + offset);
    const std::string_view name = entry->d_name;
    const auto length = entry->d_reclen;
    if (keep(name)) {
      std::memmove(entries + kept, entry, length);
      kept += length;
    }
    offset += length;
  }
  return size < 0 ? size : kept;
}

/// Lists the unclaimed files of a real directory, and then those in the overlay.
long list_directory(const system_call& call) {
  const auto fd = static_cast<std::size_t>(call.integer(0));
  path_buffer directory, overlay;
  if (fd >= listings.size() || !directory.resolve(call.integer(0), ".") ||
      !locate(overlay, directory.view(), {}) || !exists(overlay.c_str()))
    return call.forward();
  if (path_buffer moved; find_claimed(directory.view(), moved))
    return call.forward();
  const auto is_unclaimed = [&](std::string_view name) {
    path_buffer marker;
    return is_dots(name) || !locate(marker, directory.view(), claims, "/") || !marker.append(name) ||
           !exists(marker.c_str());
  };
  while (const long size = call.forward())
    if (const long kept = keep_entries(call.pointer<char>(1), size, is_unclaimed))
      return kept;
  if (listings[fd] <= 0)
    listings[fd] = static_cast<int>(kernel(SYS_openat, AT_FDCWD, overlay.c_str(), O_RDONLY | O_CLOEXEC));
  while (const long size = call.forward_with(0, listings[fd]))
    if (const long kept =
            keep_entries(call.pointer<char>(1), size, [](std::string_view name) { return !is_dots(name); }))
      return kept;
  return 0;
}

bool is_empty_directory(const char* path) {
  const long fd = kernel(SYS_openat, AT_FDCWD, path, O_RDONLY | O_DIRECTORY);
  alignas(dirent64) std::array<char, 512> entries{};
  long size = 0;
  bool is_empty = true;
  while (is_empty && (size = list_directory(
                          {SYS_getdents64, {fd, to_word(entries.data()), entries.size()}, nullptr})) > 0)
    keep_entries(entries.data(), size,
                 [&](std::string_view name) { return is_empty = is_empty && is_dots(name); });
  forget_listing_of(static_cast<int>(fd));
  kernel(SYS_close, fd);
  return is_empty && size == 0;
}

/// Whether the change needs a copy of an existing file. Devices and the like are written to directly.
bool needs_copy(const char* path, mode_t mode, intent purpose) {
  if (purpose == intent::remove_directory)
    return S_ISDIR(mode) && is_empty_directory(path);
  return purpose == intent::remove_file ? !S_ISDIR(mode) : S_ISREG(mode);
}

/// Returns false if the call can go to the real path, because it fails there or changes no file.
bool copy_up(const path_buffer& path, intent purpose, path_buffer& result) {
  struct stat status {};
  const int flags = purpose == intent::remove_file ? AT_SYMLINK_NOFOLLOW : 0;
  const bool is_new = kernel(SYS_newfstatat, AT_FDCWD, path.c_str(), &status, flags) != 0;
  result.truncate(0);
  result.append(before(path.view(), path.view().rfind('/') + 1));
  if (is_new ? !exists(result.c_str()) : !needs_copy(path.c_str(), status.st_mode, purpose))
    return false;
  claim(path.view(), result);
  if (S_ISDIR(status.st_mode))
    kernel(SYS_mkdirat, AT_FDCWD, result.c_str(), status.st_mode);
  else if (!is_new)
    copy_file(path.c_str(), result.c_str(), status.st_mode, purpose);
  return true;
}

/// Whether the path passes through a claimed directory and leaves it again with `..`.
bool leaves_claimed(int directory, std::string_view path, path_buffer& scratch) {
  path_buffer start;
  return path.find("..") != path.npos && start.resolve(directory, before(path, path.find(".."))) &&
         find_claimed(start.view(), scratch);
}

const char* redirect(int directory, const char* path, intent purpose, path_buffer& result) {
  path_buffer absolute;
  if (!path || !*path || !absolute.resolve(directory, path) || absolute.view().empty() ||
      is_exempt(absolute.view()))
    return path;
  if (purpose != intent::read && absolute.view().ends_with(".so"))
    refuse("it writes a shared library, which the dynamic loader would not find");
  if (is_always_claimed(absolute.view()))
    claim(before(absolute.view(), absolute.view().find('/', sizeof "/tmp")), result);
  if (find_claimed(absolute.view(), result) ||
      (purpose != intent::read && copy_up(absolute, purpose, result)))
    return result.c_str();
  return leaves_claimed(directory, path, result) ? (result = absolute).c_str() : path;
}

/// Stands for the index of a directory argument in calls that have none.
constexpr int cwd = -1;

int directory_of(const system_call& call, int index) {
  return index == cwd ? AT_FDCWD : call.integer(static_cast<std::size_t>(index));
}

template <int Directory, intent Purpose, std::size_t Path = Directory + 1>
long on_path(const system_call& call) {
  path_buffer buffer;
  return call.forward_with(
      Path, redirect(directory_of(call, Directory), call.pointer<char>(Path), Purpose, buffer));
}

template <int Directory>
long on_open(const system_call& call) {
  const int flags = call.integer(Directory + 2);
  if ((flags & O_DIRECTORY) || !(flags & (O_WRONLY | O_RDWR | O_CREAT | O_TRUNC)))
    return on_path<Directory, intent::read>(call);
  return flags & O_TRUNC ? on_path<Directory, intent::replace>(call)
                         : on_path<Directory, intent::modify>(call);
}

/// `rename` and `link`. A directory from before the run cannot move, as on other overlay file systems.
template <int Source, int Target>
long on_two_paths(const system_call& call) {
  constexpr std::array directories{Source, Target};
  constexpr std::array<std::size_t, 2> paths{Source + 1, Target == cwd ? 1 : Target + 1};
  std::array<path_buffer, 2> buffers;
  auto args = call.args;
  for (std::size_t i = 0; i < paths.size(); ++i) {
    const int directory = directory_of(call, directories[i]);
    const char* path = redirect(directory, call.pointer<char>(paths[i]), intent::modify, buffers[i]);
    if (path_buffer real;
        path && real.resolve(directory, path) && !is_exempt(real.view()) && exists(real.c_str()))
      return -EXDEV;
    args[paths[i]] = to_word(path);
  }
  return kernel_call(call.number, args);
}

long on_unlinkat(const system_call& call) {
  return call.integer(2) & AT_REMOVEDIR ? on_path<0, intent::remove_directory>(call)
                                        : on_path<0, intent::remove_file>(call);
}

long on_getcwd(const system_call& call) {
  path_buffer path;
  if (!path.resolve(AT_FDCWD, ".") || path.view().empty())
    return call.forward();
  const auto size = static_cast<long>(path.view().size() + 1);
  if (size > call.args[1])
    return -ERANGE;
  std::copy_n(path.c_str(), size, call.pointer<char>(0));
  return size;
}

/// The files do not outlive the run.
long on_sync(const system_call&) { return 0; }

constexpr rule file_table[] = {
    {SYS_openat, on_open<0>},
    {SYS_newfstatat, on_path<0, intent::read>},
    {SYS_statx, on_path<0, intent::read>},
    {SYS_faccessat, on_path<0, intent::read>},
    {SYS_faccessat2, on_path<0, intent::read>},
    {SYS_readlinkat, on_path<0, intent::read>},
    {SYS_statfs, on_path<cwd, intent::read>},
    {SYS_chdir, on_path<cwd, intent::read>},
    {SYS_getxattr, on_path<cwd, intent::read>},
    {SYS_listxattr, on_path<cwd, intent::read>},
    {SYS_mkdirat, on_path<0, intent::modify>},
    {SYS_mknodat, on_path<0, intent::modify>},
    {SYS_symlinkat, on_path<1, intent::modify>},
    {SYS_fchmodat, on_path<0, intent::modify>},
    {SYS_fchownat, on_path<0, intent::modify>},
    {SYS_utimensat, on_path<0, intent::modify>},
    {SYS_truncate, on_path<cwd, intent::modify>},
    {SYS_unlinkat, on_unlinkat},
    {SYS_renameat, on_two_paths<0, 2>},
    {SYS_renameat2, on_two_paths<0, 2>},
    {SYS_linkat, on_two_paths<0, 2>},
    {SYS_getdents64, list_directory},
    {SYS_getcwd, on_getcwd},
    {SYS_openat2, not_implemented},
    {SYS_fsync, on_sync},
    {SYS_fdatasync, on_sync},
#ifdef SYS_open
    {SYS_open, on_open<cwd>},
    {SYS_creat, on_path<cwd, intent::replace>},
    {SYS_stat, on_path<cwd, intent::read>},
    {SYS_lstat, on_path<cwd, intent::read>},
    {SYS_access, on_path<cwd, intent::read>},
    {SYS_readlink, on_path<cwd, intent::read>},
    {SYS_mkdir, on_path<cwd, intent::modify>},
    {SYS_symlink, on_path<cwd, intent::modify, 1>},
    {SYS_chmod, on_path<cwd, intent::modify>},
    {SYS_chown, on_path<cwd, intent::modify>},
    {SYS_unlink, on_path<cwd, intent::remove_file>},
    {SYS_rmdir, on_path<cwd, intent::remove_directory>},
    {SYS_rename, on_two_paths<cwd, cwd>},
    {SYS_link, on_two_paths<cwd, cwd>},
#endif
};

} // namespace

std::span<const rule> file_rules() { return file_table; }

bool path_buffer::append(std::string_view text) {
  if (size_ + text.size() >= text_.size())
    return false;
  std::copy(text.begin(), text.end(), text_.begin() + size_);
  truncate(size_ + text.size());
  return true;
}

bool path_buffer::start_at(int directory) {
  long size = 0;
  if (directory == AT_FDCWD) {
    size = kernel(SYS_getcwd, text_.data(), text_.size()) - 1;
  } else {
    std::array<char, 32> link{"/proc/self/fd/"};
    std::to_chars(link.data() + std::strlen(link.data()), &link.back(), directory);
    size = kernel(SYS_readlinkat, AT_FDCWD, link.data(), text_.data(), text_.size() - 1);
  }
  truncate(size > 1 ? static_cast<std::size_t>(size) : 0);
  const auto hash_end = std::strlen(shared->overlay_path.data()) + hash_name_size;
  if (size_ <= hash_end || !view().starts_with(shared->overlay_path.data()))
    return size > 0;
  const auto moved = *this;
  path_buffer link;
  link.append(before(view(), hash_end));
  link.append(origin);
  size = kernel(SYS_readlinkat, AT_FDCWD, link.c_str(), text_.data(), text_.size() - 1);
  truncate(static_cast<std::size_t>(std::max(size, 0L)));
  return size > 0 && append(from(moved.view(), hash_end + 1));
}

bool path_buffer::resolve(int directory, std::string_view path) {
  truncate(0);
  if (!path.starts_with('/') && !start_at(directory))
    return false;
  while (!path.empty()) {
    const auto name = before(path, path.find('/'));
    path.remove_prefix(std::min(name.size() + 1, path.size()));
    if (name == "..")
      truncate(size_ == 0 ? 0 : std::min(view().rfind('/'), size_));
    else if (!name.empty() && name != "." && !(append("/") && append(name)))
      return false;
  }
  return true;
}

const char* path_for_reading(int directory, const char* path, path_buffer& buffer) {
  return redirect(directory, path, intent::read, buffer);
}

void forget_listing_of(int fd) {
  if (const auto index = static_cast<std::size_t>(fd); index < listings.size() && listings[index] > 0)
    kernel(SYS_close, std::exchange(listings[index], 0));
}

} // namespace troupe::preload
