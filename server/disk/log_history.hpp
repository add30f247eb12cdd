#pragma once
// Reads the retained and the current files of a data directory as one log, for point-in-time restores.

#include "actors/disk/file_system.hpp"
#include "actors/disk/record.hpp"

#include <functional>
#include <map>
#include <set>

namespace troupe::disk {

/// Changes nothing on disk, works while the node runs, and keeps one segment in memory. Missing or damaged
/// files only shorten the history. It holds one descriptor per segment, because a busy node deletes its
/// oldest ones every few seconds. All functions throw disk_error if a file cannot be read.
class log_history {
 public:
  /// Consecutive entries, and the state before them. The state before any of them can be restored.
  struct span {
    raft::snapshot_ptr base; ///< null if `first` is 1
    log_index first;
    log_index last;
  };

  explicit log_history(const std::string& data_dir);
  /// For a directory that retains no files.
  explicit log_history(std::unique_ptr<file_system> files);

  /// The parts of the log that can be restored, in log order.
  const std::vector<span>& spans() const { return spans_; }
  /// The highest index that is known to be committed. Later entries may be uncommitted.
  log_index commit() const { return commit_; }
  /// The newest intact snapshot that precedes the entry; null if the replay has to begin with entry 1.
  /// Precondition: `range` contains the entry.
  raft::snapshot_ptr snapshot_before(const span& range, log_index index);
  /// Passes the entries from `first` to `last`, which are in one span, to `visit`.
  void read(log_index first, log_index last, const std::function<void(const raft::entry&)>& visit);

 private:
  /// Consecutive entries in one segment.
  struct run {
    std::uint64_t segment = 0;
    std::size_t offset = 0; ///< of the first
    log_index first;
    log_index last;
  };

  void scan(const std::vector<std::string>& names);
  std::string read_segment(std::uint64_t number);
  raft::snapshot_ptr open_snapshot(const std::string& name);
  bool scan_segment(std::uint64_t number, bool follows_previous);
  void add_entry(log_index index, std::uint64_t segment, std::size_t offset);
  void truncate_after(log_index index);
  void add_span(log_index first, log_index last);

  std::unique_ptr<file_system> files_;
  /// By number; null if the file was deleted before it could be opened.
  std::map<std::uint64_t, std::unique_ptr<file>> segments_;
  std::set<std::string> snapshots_; ///< their names sort in log order
  std::vector<run> runs_;           ///< in log order
  bool can_extend_run_ = false;     ///< no discarded entry follows the last run in its file
  log_index end_;                   ///< where the log ended after the records scanned so far
  log_index commit_;
  std::vector<span> spans_;
};

} // namespace troupe::disk
