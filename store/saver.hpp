#pragma once
// Writes a keyspace down while it changes.

#include "store/call.hpp"

namespace troupe::kv {

/// Shares the items with the keyspace as they are when it is made; see item_table.hpp.
class saver {
 public:
  explicit saver(const databases& all);
  saver(const saver&) = delete;
  saver& operator=(const saver&) = delete;

  /// Appends about so many bytes. True when nothing is left to be written.
  bool go_on(std::string& out, std::size_t bytes);
  /// Frees what nobody else has any more.
  void discard(garbage& to);

 private:
  void begin_item(std::string& out);
  void write_watch_marker(std::string& out);
  void write_touched_versions(std::string& out) const;
  /// Writes more of the item. Whether that is all.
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
  std::size_t database_ = 0;     ///< is written now
  item_table::iterator next_;    ///< in it
  const value* value_ = nullptr; ///< is written now
  std::size_t at_ = 0;           ///< which member of it comes next; of a string, which byte
  stream::place part_;           ///< comes next, of a stream
  std::size_t script_ = 0;       ///< comes next, after all items
  std::size_t library_ = 0;      ///< comes next, after all scripts
  std::size_t marker_ = 0;       ///< comes next, after all libraries
};

} // namespace troupe::kv
