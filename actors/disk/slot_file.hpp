#pragma once
// A small record that is often replaced. Unlike a metadata file, it takes one write, and no space on a full
// disk. docs/internals/log_format.md has the layout.

#include "actors/disk/file_system.hpp"
#include "protocol/encoding.hpp"

#include <optional>

namespace troupe::disk {

/// The file has two checksummed slots, and a write goes to the spare one, so a torn write leaves the other.
/// All functions throw `disk_error`, but do nothing if the disk is full. Not thread-safe.
class slot_file {
 public:
  /// Reads the file, or creates it.
  /// @param files  must outlive this object
  slot_file(file_system& files, std::string name, std::size_t slot_bytes);

  /// What the newest intact slot had when the file was opened; a default value if there was none.
  template <class Record>
  Record found() const {
    return decode<Record>(found_);
  }
  /// The same for a file that is only read.
  template <class Record>
  static Record read(file_system& files, const std::string& name) {
    return decode<Record>(newest_slot(files, name).record);
  }

  /// Overwrites the spare slot, without a sync.
  template <class Record>
  void write(const Record& record) {
    std::string bytes;
    encoding::write(bytes, record);
    write_bytes(bytes);
  }
  /// Keeps the last write, by making the other slot the spare one.
  void keep();
  /// Makes the last write durable, and keeps it.
  void sync();

 private:
  struct slot {
    std::size_t position = 1;
    std::uint64_t number = 0; ///< counts the writes
    std::string record = {};
    std::size_t file_bytes = 0;
  };

  template <class Record>
  static Record decode(std::string_view bytes) {
    Record record;
    encoding::reader in(bytes);
    encoding::serializer<Record>::read(in, record);
    return in.failed() ? Record{} : record;
  }
  static slot newest_slot(file_system& files, const std::string& name);
  void write_bytes(std::string_view record);
  void allocate();

  file_system& files_;
  std::string name_;
  std::size_t slot_bytes_;
  std::string found_;
  std::uint64_t number_ = 0;
  std::size_t spare_ = 0;
  bool is_allocated_ = false, is_spare_newer_ = false;
};

} // namespace troupe::disk
