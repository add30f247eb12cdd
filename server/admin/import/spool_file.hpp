#pragma once
// Keeps snapshots and the replication stream on disk instead of in memory.

#include "actors/system/file_descriptor.hpp"

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::admin {

/// One thread may append while another reads. Errors are std::system_errors that name the file.
class spool_file {
 public:
  /// Creates a temporary file without a name, which disappears with the process.
  spool_file();
  /// Opens an existing file for reading. Copies a pipe to a temporary file, because it is read repeatedly.
  static spool_file open(const std::string& path);

  void append(std::string_view bytes);
  void overwrite(std::uint64_t offset, std::string_view bytes);
  std::uint64_t size() const;
  /// Returns the next chunk; empty at the end of the file.
  std::string read(std::uint64_t offset) const;
  /// Call after each append of at most one chunk. False if the beginning shows that this is no RDB file,
  /// whose rest could fill the disk.
  bool may_be_rdb() const;
  /// Frees the disk space before `offset`, if the file system can.
  void discard_before(std::uint64_t offset);

 private:
  spool_file(int descriptor, std::string name);
  [[noreturn]] void fail() const;

  std::string name_;
  file_descriptor descriptor_;
};

} // namespace troupe::admin
