#pragma once
// Serializes a keyspace incrementally while writes continue.

#include "protocol/state_machine.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/keyspace_view.hpp"

namespace troupe::store {

/// Holds a copy-on-write view of the keyspace as of construction; see keyspace_view.hpp.
class snapshot_serializer final : public snapshot_writer {
 public:
  /// @param keys  a view of `state`; if it is null, `state` should not change
  explicit snapshot_serializer(const keyspace_data& state, std::unique_ptr<keyspace_view> keys = nullptr);
  snapshot_serializer(const snapshot_serializer&) = delete;
  snapshot_serializer& operator=(const snapshot_serializer&) = delete;

  bool write_chunk(std::string& out, std::size_t bytes) override;
  bool is_abandoned() const override { return keys_->is_dropped(); }

 private:
  void begin_item(const item_table::entry& entry, std::string& out);
  void write_watch_marker(std::string& out);
  void write_touched_versions(std::string& out) const;
  /// These write more of the current value, and return true when it is complete.
  bool write_chunk(const byte_string& str, std::string& out, std::size_t end);
  bool write_chunk(const stream& source, std::string& out, std::size_t end);
  template <class Collection>
  bool write_chunk(const Collection& collection, std::string& out, std::size_t end);

  wall_time now_;
  std::uint64_t last_version_;
  user_table_ptr users_;
  std::unique_ptr<keyspace_view> keys_;
  tree<hashed_key, cached_script> scripts_;
  function_libraries::library_tree libraries_;
  watch_table::marker_tree markers_;
  std::vector<std::uint64_t> touched_versions_; ///< by database
  settings_ptr settings_;
  bool header_written_ = false;
  const value* value_ = nullptr;          ///< the value being written
  std::size_t offset_ = 0;                ///< its next element, or its next byte if it is a string
  stream::snapshot_cursor stream_cursor_; ///< the next record, if the value is a stream
  std::size_t next_script_ = 0;           ///< scripts follow the items
  std::size_t next_library_ = 0;          ///< libraries follow the scripts
  std::size_t next_marker_ = 0;           ///< WATCH markers follow the libraries
};

} // namespace troupe::store
