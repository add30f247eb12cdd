#pragma once
// An in-memory file system with realistic crash semantics and fault injection. After a power loss, each
// unsynced write may be complete, torn or missing. A failed sync does the same to the durable data, but
// leaves all writes readable, as Linux does. No later sync stores them.

#include "actors/disk/file_system.hpp"
#include "protocol/random_source.hpp"

#include <functional>
#include <map>
#include <memory>
#include <optional>

namespace troupe::testkit {

class virtual_disk : public disk::file_system {
 public:
  /// @param rng  decides which unsynced writes survive
  explicit virtual_disk(random_source rng) : rng_(rng) {}

  std::vector<std::string> list() override;
  std::string read(const std::string& name) override;
  std::unique_ptr<disk::file> open(const std::string& name) override;
  std::unique_ptr<disk::file> open_new(const std::string& name) override;
  void discard(const std::string& name) override;
  void create(const std::string& name, std::size_t reserved_bytes) override;
  void write(const std::string& name, std::size_t offset, std::string_view bytes) override;
  void truncate(const std::string& name, std::size_t bytes) override;
  void sync(const std::string& name) override;
  void rename(const std::string& from, const std::string& to) override;
  void remove(const std::string& name) override;
  void sync_directory() override;
  void flush_cache() override;
  std::uint64_t random_key() override { return rng_.below(UINT64_MAX); }
  std::uint64_t free_bytes() override;
  std::string path_of(const std::string& name) const override { return name; }

  /// An independent disk on which the current contents are durable.
  virtual_disk copy() const;

  /// Simulates a power loss. Each unsynced write is independently kept, torn or dropped. Each unsynced
  /// directory change is kept or dropped.
  void lose_power();
  /// Simulates the end of the process that uses the disk. That is a power loss, except after half of the
  /// injected errors: the process has then exited by itself, and the machine keeps its cache.
  void end_process();
  /// Makes the contents of a file durable, if it exists, as if the system had written them back by itself.
  void write_back(const std::string& name);
  /// Whether a power loss could change what reads return.
  bool has_volatile_data() const;

  /// Simulates a crash just before the given operation (1: the next one). That operation and all later ones
  /// do nothing until `lose_power`. Calls `hook` once.
  void interrupt(std::size_t operations, std::function<void()> hook);
  bool is_interrupted() const { return interrupted_; }

  /// Makes the given mutating operation (1: the next one) throw disk_error with `message`. A write may be
  /// partially applied.
  void fail_at(std::size_t operations, std::string message);
  /// Makes all reads throw disk_error.
  void fail_reads() { reads_fail_ = true; }
  /// Whether an injected error has been thrown since the last power loss.
  bool has_failed() const { return failed_; }
  /// Cancels all pending faults.
  void clear_faults();
  /// Makes syncs report success without persisting anything.
  void ignore_syncs(bool enabled) { ignores_syncs_ = enabled; }
  /// Corrupts one bit of durable data.
  void flip_bit(const std::string& name, std::size_t byte, unsigned bit);

  /// Replaces durable data. Precondition: the range exists.
  void overwrite(const std::string& name, std::size_t offset, std::string_view bytes);

  /// Limits the total size of all files. A write that exceeds it is applied in part and throws disk_full.
  /// Only the segments and snapshots of an established log are refused, so that founding and rejoining never
  /// fail.
  void set_capacity(std::uint64_t bytes) { capacity_ = bytes; }
  std::uint64_t capacity() const { return capacity_; }
  std::uint64_t used_bytes() const;
  /// Simulates a copy-on-write file system, where overwriting needs space too: once this many more bytes have
  /// been written, writes throw disk_full.
  void set_write_budget(std::uint64_t bytes) { write_budget_ = bytes; }

  /// The number of mutating operations attempted so far.
  std::size_t operations() const { return operations_; }

 private:
  class open_file;
  struct file_change {
    std::size_t offset = 0;
    std::string bytes;
    std::optional<std::size_t> truncate_to; ///< if set, a truncation instead of a write
  };
  struct file {
    std::string content; ///< what reads return
    std::string durable;
    std::vector<file_change> unsynced;
  };
  using file_ptr = std::shared_ptr<file>;
  using directory_entries = std::map<std::string, file_ptr>;
  /// An atomic change of directory entries. A null file removes the entry.
  using directory_change = std::vector<std::pair<std::string, file_ptr>>;

  static void apply(const file_change& change, std::string& to);
  static void apply(const directory_change& change, directory_entries& to);
  /// Keeps, tears or drops each unsynced write.
  void store_some_writes(file& inode);
  void store_some_entries();
  void reset_after_exit();
  bool is_next_failing() const { return !interrupted_ && operations_ + 1 == fail_at_; }
  /// Returns false once the disk is interrupted.
  bool begin_operation(const std::string& name);
  file& find(const std::string& name);
  /// How many bytes the file may grow by.
  std::uint64_t room_for(const std::string& name);
  /// Shortens the write to what fits, and charges the write budget. Returns whether all of it fits.
  bool fit(const std::string& name, const file& inode, file_change& change);
  void check_readable(const std::string& name);
  void change_file(const std::string& name, file_change change);
  void change_file(const std::string& name, file& inode, file_change change);
  void sync(const std::string& name, file& inode);
  void change_directory(directory_change change);

  random_source rng_;
  directory_entries entries_;
  directory_entries durable_entries_;
  std::vector<directory_change> unsynced_entries_;
  bool has_dropped_changes_ = false; ///< `durable_entries_` may lack more than those
  std::size_t operations_ = 0;
  std::size_t interrupt_at_ = 0; ///< 0: never
  std::function<void()> on_interrupt_;
  bool interrupted_ = false;
  std::size_t fail_at_ = 0;
  std::string error_message_;
  bool reads_fail_ = false;
  bool failed_ = false;
  bool ignores_syncs_ = false;
  std::uint64_t capacity_ = disk::unlimited_bytes;
  std::uint64_t write_budget_ = disk::unlimited_bytes;
};

} // namespace troupe::testkit
