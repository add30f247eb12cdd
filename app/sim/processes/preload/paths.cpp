#include "app/sim/processes/preload/paths.hpp"

#include "app/sim/processes/preload/scheduler.hpp"

#include <charconv>
#include <cstring>
#include <fcntl.h>
#include <sys/stat.h>

namespace troupe::preload {

namespace {

constexpr std::string_view claims = "-claims";
constexpr std::string_view origin = "-origin";
constexpr std::string_view used_marker = "/used";
constexpr std::size_t hash_name_size = 17; ///< with its slash
constexpr int max_links = 40;              ///< as in the kernel

// `substr` could throw, and this library has no C++ runtime.
std::string_view before(std::string_view text, std::size_t end) {
  return {text.data(), std::min(end, text.size())};
}
std::string_view from(std::string_view text, std::size_t begin) {
  text.remove_prefix(std::min(begin, text.size()));
  return text;
}

bool exists(const path_buffer& path) { return kernel(SYS_faccessat, AT_FDCWD, path.c_str(), F_OK) == 0; }
void create_marker(const path_buffer& path) {
  kernel(SYS_mknodat, AT_FDCWD, path.c_str(), S_IFREG | S_IRUSR, 0);
}
void create_directory(const path_buffer& path) { kernel(SYS_mkdirat, AT_FDCWD, path.c_str(), S_IRWXU); }

path_buffer& overlay_root(path_buffer& result) {
  return result.truncate(0).append(shared->overlay_path.data());
}

/// Sets `result` to the overlay's HASH for `directory`.
path_buffer& overlay_of(std::string_view directory, path_buffer& result) {
  random_stream hash{};
  for (const char letter : directory)
    hash.state = hash.next() + static_cast<unsigned char>(letter);
  std::array<char, hash_name_size> name{'/'};
  for (std::size_t i = 1; i < name.size(); ++i)
    name[i] = static_cast<char>('a' + hash.below(26));
  return overlay_root(result).append({name.data(), name.size()});
}

/// Turns a path that the kernel has reported into the one that the replica sees.
[[gnu::noinline]] void leave_overlay(path_buffer& path) {
  const std::string_view overlay = shared->overlay_path.data();
  const auto hash_end = overlay.size() + hash_name_size;
  if (path.view().size() <= hash_end || !path.view().starts_with(overlay))
    return;
  const auto moved = path;
  if (path.read_link(path_buffer().append(before(moved.view(), hash_end)).append(origin).c_str()) == 0)
    path.append(from(moved.view(), hash_end));
}

} // namespace

path_buffer& path_buffer::append(std::string_view text) {
  if (size_ + text.size() >= text_.size())
    refuse("it uses a file with a very long path");
  std::copy(text.begin(), text.end(), text_.begin() + size_);
  return truncate(size_ + text.size());
}

path_buffer& path_buffer::truncate(std::size_t size) {
  text_[size_ = size] = '\0';
  return *this;
}

long path_buffer::read_link(const char* link) {
  const long size = kernel(SYS_readlinkat, AT_FDCWD, link, text_.data(), text_.size());
  if (size < 0)
    return size;
  size_ = static_cast<std::size_t>(size);
  append({}); // checks the length
  return 0;
}

long location::resolve(int directory, std::string_view path, last_link link) {
  path_buffer pending, target;
  if (!path.starts_with('/')) {
    if (pending.read_link(link_to(directory).data()) != 0)
      return -EBADF;
    leave_overlay(pending);
  }
  go_up_to(0);
  int links = 0;
  for (auto rest = pending.append("/").append(path).view(); !rest.empty();) {
    const auto name = before(rest, rest.find('/'));
    const auto tail = from(rest, name.size());
    rest = from(tail, tail.find_first_not_of('/'));
    if (name == "." || name == "..") {
      target = actual_;
      if (!exists(target.append("/")))
        return -ENOTDIR;
    }
    if (name == "..")
      go_up_to(visible().empty() ? 0 : visible().rfind('/'));
    if (name.empty() || name == "." || name == "..")
      continue;
    enter(name);
    const long error = tail.empty() && link == last_link::keep ? -EINVAL : read_link(target);
    if (error == -EINVAL || (error == -ENOENT && rest.empty())) // not a link
      continue;
    if (error != 0 || ++links > max_links)
      return error != 0 ? error : -ELOOP;
    go_up_to(target.view().starts_with('/') ? 0 : visible().rfind('/'));
    rest = (pending = target.append(tail)).view();
  }
  if (path.ends_with('/')) // the kernel then insists on a directory
    actual_.append("/");
  return 0;
}

/// A link in /proc can also stand for a pipe or a deleted file, to which no path leads. The kernel must
/// follow that one.
long location::read_link(path_buffer& target) const {
  const long error = target.read_link(actual());
  if (error != 0 || !is_in_kernel())
    return error;
  if (!target.view().starts_with('/') || !exists(target))
    return -EINVAL;
  leave_overlay(target);
  return 0;
}

void location::enter(std::string_view name) {
  if (!is_claimed() && has_claim_on(name))
    claimed_from_ = visible().size();
  visible_.append("/").append(name);
  if (!is_claimed() && is_always_claimed(visible()))
    claim();
  update_actual();
}

void location::go_up_to(std::size_t size) {
  visible_.truncate(size);
  if (size <= claimed_from_)
    claimed_from_ = unclaimed;
  update_actual();
}

void location::update_actual() {
  if (is_claimed())
    overlay_of(before(visible(), claimed_from_), actual_).append(from(visible(), claimed_from_));
  else
    actual_.truncate(0).append(visible().empty() ? "/" : visible());
}

[[gnu::noinline]] void location::claim() {
  claimed_from_ = visible().rfind('/');
  const auto directory = before(visible(), claimed_from_);
  path_buffer path;
  create_marker(overlay_root(path).append(used_marker));
  create_directory(overlay_of(directory, path));
  kernel(SYS_symlinkat, path_buffer().append(directory).append("/").c_str(), AT_FDCWD,
         path.append(origin).c_str());
  create_directory(overlay_of(directory, path).append(claims));
  create_marker(path.append(from(visible(), claimed_from_)));
  update_actual();
}

[[gnu::noinline]] bool location::has_claim_on(std::string_view name) const {
  path_buffer marker;
  return exists(overlay_of(visible(), marker).append(claims).append("/").append(name));
}

long location::open_overlay() const {
  path_buffer path;
  return kernel(SYS_openat, AT_FDCWD, overlay_of(visible(), path).c_str(), O_RDONLY | O_CLOEXEC);
}

[[gnu::noinline]] bool is_overlay_used() {
  path_buffer marker;
  return exists(overlay_root(marker).append(used_marker));
}

std::array<char, 32> link_to(int fd) {
  if (fd == AT_FDCWD)
    return {"/proc/thread-self/cwd"};
  std::array<char, 32> link{"/proc/thread-self/fd/"};
  std::to_chars(link.data() + std::strlen(link.data()), &link.back(), fd);
  return link;
}

} // namespace troupe::preload
