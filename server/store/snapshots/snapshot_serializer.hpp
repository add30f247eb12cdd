#pragma once
// Serializes a keyspace incrementally while writes continue.

#include "protocol/state_machine.hpp"
#include "server/store/databases/keyspace_view.hpp"
#include "server/store/databases/value_format.hpp"
#include "server/store/keyspace_state.hpp"

namespace troupe::store {

/// An upper bound on the size of a snapshot file, without compression. It leaves out the metadata of the
/// cluster and the shard beyond their usual size. Takes constant time.
std::uint64_t max_snapshot_bytes(const keyspace_state& state);

/// Holds a copy-on-write view of the keyspace as of construction; see keyspace_view.hpp.
class snapshot_serializer final : public snapshot_writer {
 public:
  /// @param keys  a view of `state`; if it is null, `state` should not change
  explicit snapshot_serializer(const keyspace_data& state, std::unique_ptr<keyspace_view> keys = nullptr);
  snapshot_serializer(const snapshot_serializer&) = delete;
  snapshot_serializer& operator=(const snapshot_serializer&) = delete;

  /// For a backup: writes `shard_state::isolated()`. Call it before the first chunk.
  void isolate_shard();

  bool write_chunk(std::string& out, std::size_t bytes) override;
  bool is_abandoned() const override { return keys_->is_dropped(); }

 private:
  void begin_item(const item_table::entry& entry, std::string& out);
  void begin_held_pop(std::string& out);
  void write_watch_marker(std::string& out);
  void write_touched_versions(std::string& out) const;

  wall_time now_;
  std::uint64_t last_version_;
  cluster::shard_state_ptr shard_;
  user_table_ptr users_;
  std::unique_ptr<keyspace_view> keys_;
  held_pops pops_;
  tree<hashed_key, cached_script> scripts_;
  function_libraries::library_tree libraries_;
  watch_table::marker_tree markers_;
  std::vector<std::uint64_t> touched_versions_; ///< by database
  settings_ptr settings_;
  bool header_written_ = false;
  std::optional<value_serializer> value_; ///< of the item or the pop being written
  std::size_t next_pop_ = 0;              ///< held pops follow the items
  std::size_t next_script_ = 0;           ///< scripts follow the held pops
  std::size_t next_library_ = 0;          ///< libraries follow the scripts
  std::size_t next_marker_ = 0;           ///< WATCH markers follow the libraries
};

} // namespace troupe::store
