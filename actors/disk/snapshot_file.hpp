#pragma once
// Snapshot files: a header, blocks of data and a trailer; see docs/internals/log_format.md. Each block is
// compressed and checksummed separately, so that any part can be read without the rest.

#include "actors/disk/file_system.hpp"
#include "protocol/raft/snapshot.hpp"

#include <memory>
#include <string>
#include <vector>

struct ZSTD_CCtx_s;

namespace troupe::disk {

/// The data of a snapshot file. Keeps the file open, so that a transfer can finish after the file is removed.
class snapshot_file final : public raft::snapshot_data {
 public:
  /// Reads the whole file once, to verify its checksums. Returns null if it is corrupt.
  /// @throws disk_error if it cannot be read
  static raft::snapshot_ptr open(file_system& files, const std::string& name);
  /// Returns the data of the first block, without reading the others. Empty if that block is corrupt.
  /// @throws disk_error if it cannot be read
  static std::string read_beginning(file_system& files, const std::string& name);

  std::uint64_t size() const override { return size_; }
  std::uint64_t stored_size() const override { return end_; }
  /// @throws log_damaged if the block is corrupt, disk_error if it cannot be read
  std::string read_some(std::uint64_t offset, std::size_t max_bytes) const override;

  /// Whether a `snapshot_stager` wrote this file in that directory.
  bool is_staged_in(const file_system& files) const { return staged_in_ == &files; }
  /// Adds the trailer to a staged file, and durably gives it its final name. The log may then refer to it.
  /// Removes older staged files of the same origin, which were never published.
  /// @throws disk_error; after disk_full, the call can be repeated
  void publish(const raft::snapshot& header) const;

 private:
  friend class snapshot_stager;

  struct block_location {
    std::uint64_t data_offset;
    std::uint64_t file_offset;
  };

  std::string path_; ///< for error messages
  std::shared_ptr<file> file_;
  std::vector<block_location> blocks_;
  std::uint64_t size_ = 0;
  std::uint64_t end_ = 0; ///< the file offset after the last block of data
  file_system* staged_in_ = nullptr;
  std::string staged_name_;
};

/// Writes the snapshots of one origin to temporary files, which a restart removes. Each stager may run on its
/// own thread.
class snapshot_stager {
 public:
  /// @param origin  `local`, `received` or `copied`; at most one stager per directory has each
  /// @param sync_bytes  syncs after this many bytes, so that no backlog of dirty pages delays the log's syncs
  snapshot_stager(file_system& files, std::string origin, std::size_t sync_bytes);

  /// After the last part, the result has the data, which is then durable.
  /// @throws disk_error; after disk_full, the same part can be written again
  raft::staged_snapshot write(const raft::snapshot_part& part);
  /// Stages all of `data`.
  raft::snapshot_data_ptr copy(const raft::snapshot_data& data);
  /// Deletes the unfinished file, and the finished ones that can no longer be published.
  void discard();
  /// The size of the unfinished file.
  std::uint64_t unfinished_bytes() const { return current_ ? current_->end_ : 0; }

 private:
  void begin_file();
  void discard_unreferenced();
  void write_blocks(std::string_view data);
  void write_block(std::string_view data);

  file_system& files_;
  std::string origin_;
  std::size_t sync_bytes_;
  std::unique_ptr<ZSTD_CCtx_s, std::size_t (*)(ZSTD_CCtx_s*)> compressor_;
  std::uint64_t finished_files_ = 0;
  /// The staged names of finished files, which can be published for as long as their data is referenced.
  std::vector<std::pair<std::string, std::weak_ptr<snapshot_file>>> finished_;
  std::shared_ptr<snapshot_file> current_;
  std::uint64_t synced_end_ = 0; ///< of `current_`
};

/// Whether a `snapshot_stager` may have created a file with this name.
bool is_staged_snapshot(std::string_view name);

} // namespace troupe::disk
