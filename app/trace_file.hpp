#pragma once
// Opens a trace file, or standard input, without holding its text in memory.

#include "testkit/trace/reader.hpp"

#include <cstdio>
#include <memory>

namespace troupe::app {

/// All functions throw usage_error, with the path, if the file cannot be read.
class trace_file {
 public:
  /// Reads the first line.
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
  void check_for_error() const;

  std::string path_;
  std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_;
  std::string first_line_;
};

} // namespace troupe::app
