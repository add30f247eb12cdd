#pragma once
// The one way in which the programs read a text file that a user has named.

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <iosfwd>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>

namespace troupe::disk {

/// A user's file cannot be read. `what()` is one line that begins with the path and a colon.
struct input_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// What a file is meant to be, and how large that can be.
struct file_kind {
  std::string_view name; ///< for messages, such as `a scenario`
  std::size_t max_mebibytes = 1;
  bool limits_each_line = false; ///< instead of the whole file

  constexpr std::size_t max_bytes() const { return max_mebibytes << 20U; }
};

inline constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";

/// A text file or a pipe. Drops a byte order mark, and refuses UTF-16 and compressed files. If the first line
/// ends with CR alone, every CR becomes LF. All functions throw input_error, also as soon as the limit is
/// exceeded.
class input_file {
 public:
  /// @param path  `-` for standard input
  input_file(const std::string& path, file_kind kind);
  /// For a file that a library has opened. A pipe cannot be opened again.
  input_file(std::istream& opened, std::string path, file_kind kind);

  /// Returns the next line with its newline, without waiting for more of a pipe. At the end, returns what is
  /// left; a later call continues if the file has grown.
  std::string read_line();
  /// Fills the buffer, except at the end, and returns the number of bytes. Precondition: the first line has
  /// been read, and the buffer is within the limit.
  std::size_t read(std::span<char> buffer);
  /// Returns all that is left.
  std::string read_rest();
  /// The size of a regular file; otherwise 0.
  std::uint64_t size() const;
  /// How many bytes of the file have been read.
  std::uint64_t offset() const { return offset_; }

 private:
  void check_for_error() const;
  void check_beginning(std::string_view text) const;
  void count(std::string_view bytes);

  std::string path_;
  file_kind kind_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_;
  std::uint64_t offset_ = 0;
  std::uint64_t line_offset_ = 0; ///< where the current line begins, if lines have a limit
  bool has_cr_lines_ = false;
};

/// Reads a whole `input_file`.
std::string read_file(const std::string& path, file_kind kind);

} // namespace troupe::disk
