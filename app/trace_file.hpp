#pragma once
// Opens a trace file, or standard input, without holding its text in memory.

#include "actors/disk/input_file.hpp"
#include "testkit/trace/reader.hpp"

namespace troupe::app {

inline constexpr disk::file_kind trace_text{.name = "a trace", .max_mebibytes = 64, .limits_each_line = true};

/// All functions throw std::runtime_error, with the path, if the file cannot be read.
class trace_file {
 public:
  /// Reads the first line that is not blank.
  /// @param path  `-` for standard input
  explicit trace_file(std::string path);

  bool is_empty() const { return first_line_.empty(); }
  /// A process can be killed before it has written its header.
  bool ends_in_header() const;
  /// The metadata, without records. Also throws if this is not a trace.
  trace::recording header() const;
  /// Gives the bytes after the header. This object must outlive the result.
  trace::byte_source rest();
  /// The metadata and all records.
  trace::recording read();

 private:
  std::string path_;
  disk::input_file file_;
  std::string first_line_;
};

} // namespace troupe::app
