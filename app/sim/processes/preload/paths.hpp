#pragma once
// Finds files in the copy-on-write overlay that the replicas of one run share.
//
// When a replica first changes or creates DIRECTORY/NAME, it claims that path by creating HASH-claims/NAME in
// the overlay, where HASH stands for DIRECTORY. From then on, the path and all below it mean HASH/NAME. A
// deleted file is one that is claimed but missing there. The link HASH-origin leads back to DIRECTORY.

#include <array>
#include <string_view>

namespace troupe::preload {

/// A path of limited length that needs no allocation. The handlers run on the replica's stacks, so helpers
/// that have such a buffer are not inlined.
class path_buffer {
 public:
  path_buffer() { truncate(0); }
  /// Ends the run if the text does not fit.
  path_buffer& append(std::string_view text);
  path_buffer& truncate(std::size_t size);
  /// Becomes the target of a symbolic link. Returns 0, or the error of `readlink`.
  long read_link(const char* link);
  const char* c_str() const { return text_.data(); }
  std::string_view view() const { return {text_.data(), size_}; }

 private:
  std::array<char, 1024> text_;
  std::size_t size_;
};

/// Whether a symbolic link in the last component of a path stands for its target.
enum class last_link { follow, keep };

/// A file, which need not exist, in a directory that does.
class location {
 public:
  /// Walks a path as the kernel would if the overlay were merged into the file system. Returns 0 or an error.
  /// @param directory  the descriptor to which the path is relative, or AT_FDCWD
  long resolve(int directory, std::string_view path, last_link link);
  /// Moves the location into the overlay, where no file exists yet. Precondition: it is not claimed.
  void claim();

  /// The absolute path that the replica sees, without symbolic links. It is empty for the root.
  std::string_view visible() const { return visible_.view(); }
  /// The path to pass to the kernel.
  const char* actual() const { return actual_.c_str(); }
  bool is_claimed() const { return claimed_from_ != unclaimed; }
  /// Whether it belongs to /proc or /sys, which have no overlay.
  bool is_in_kernel() const { return visible().starts_with("/proc/") || visible().starts_with("/sys/"); }

  /// For a directory: whether the overlay hides this name in it.
  bool has_claim_on(std::string_view name) const;
  /// For a directory: opens the one in the overlay that has its new files. Returns an error if there is none.
  long open_overlay() const;

 private:
  static constexpr std::size_t unclaimed = std::string_view::npos;
  void enter(std::string_view name);
  void go_up_to(std::size_t size);
  void update_actual();
  long read_link(path_buffer& target) const;

  path_buffer visible_;
  path_buffer actual_;
  std::size_t claimed_from_ = unclaimed; ///< where the claimed name begins in `visible_`, with its slash
};

/// Whether the real file is hidden from the start. Java keeps a file for each of its processes there, and
/// examines those of the others.
inline bool is_always_claimed(std::string_view path) { return path.starts_with("/tmp/hsperfdata_"); }
/// Whether any replica has claimed a path. Until then, reads need not look into the overlay.
bool is_overlay_used();
/// The link in /proc to what a descriptor, or AT_FDCWD, refers to.
std::array<char, 32> link_to(int fd);

} // namespace troupe::preload
