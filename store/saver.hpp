#pragma once
// Serializes a keyspace incrementally while writes continue.

#include "store/call.hpp"

namespace troupe::kv {

/// Holds a copy-on-write view of the keyspace as of construction; see item_table.hpp.
class saver {
 public:
  explicit saver(const databases& all);
  saver(const saver&) = delete;
  saver& operator=(const saver&) = delete;

  /// Appends approximately `bytes` bytes. Returns true when the snapshot is complete.
  bool go_on(std::string& out, std::size_t bytes);
  /// Moves the view to the lazy-free queue.
  void discard(garbage& to);

 private:
  void begin_item(std::string& out);
  void write_watch_marker(std::string& out);
  void write_touched_versions(std::string& out) const;
  /// These write more of the current value, and return true when it is complete.
  bool go_on(const std::string& s, std::string& out, std::size_t end);
  bool go_on(const stream& s, std::string& out, std::size_t end);
  template <class Collection>
  bool go_on(const Collection& c, std::string& out, std::size_t end);

  wall_time now_;
  std::uint64_t last_version_;
  std::vector<item_table> all_;
  tree<name, known_script> scripts_;
  function_libraries::library_tree libraries_;
  watch_table::marker_tree markers_;
  std::vector<std::uint64_t> touched_versions_; ///< by database
  apply_limits limits_;
  bool has_begun_ = false;
  std::size_t database_ = 0;     ///< the database being written
  item_table::iterator next_;    ///< the next item in that database
  const value* value_ = nullptr; ///< the value being written
  std::size_t at_ = 0;           ///< its next element, or its next byte if it is a string
  stream::place part_;           ///< the next record, if the value is a stream
  std::size_t script_ = 0;       ///< scripts follow the items
  std::size_t library_ = 0;      ///< libraries follow the scripts
  std::size_t marker_ = 0;       ///< WATCH markers follow the libraries
};

} // namespace troupe::kv
