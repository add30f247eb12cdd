#pragma once

#include "actors/log_store/disk/file_system.hpp"
#include "actors/log_store/disk/record.hpp"

#include <string>

namespace troupe::disk {

/// Writes a snapshot file in chunks. A crash leaves either the complete file, or a temporary file that the
/// next start removes.
class snapshot_file_writer {
 public:
  snapshot_file_writer(file_system& files, raft::snapshot_ptr snapshot);

  position last() const { return last_included(*snapshot_); }
  std::size_t bytes() const { return header_.size() + snapshot_->data.size(); }
  std::size_t durable_bytes() const { return durable_bytes_; }
  bool is_written() const { return durable_bytes_ == bytes(); }

  /// Writes and syncs up to `bytes` more bytes of snapshot data.
  void write_chunk(std::size_t bytes);
  /// Durably renames the file into place, after which the log may refer to it.
  /// Precondition: is_written().
  void finish();
  /// Removes the temporary file.
  void cancel() { files_.remove(name_); }

 private:
  file_system& files_;
  raft::snapshot_ptr snapshot_;
  std::string header_;
  std::string name_;
  std::size_t durable_bytes_ = 0;
};

} // namespace troupe::disk
