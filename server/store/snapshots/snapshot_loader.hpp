#pragma once
// Parses the output of snapshot_serializer incrementally, as chunks arrive.

#include "protocol/raft/snapshot_reader.hpp"
#include "protocol/snapshot_format.hpp"
#include "server/store/databases/value_format.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/snapshots/value_verifier.hpp"

namespace troupe::store {

class snapshot_loader final : public raft::snapshot_reader {
 public:
  enum class mode {
    load,
    /// Runs beside a node's data, and so builds no value, and keeps only the latest scripts and libraries. It
    /// therefore misses some duplicates that lie far apart: of a sorted set's member, a script or a function.
    /// Only a bug can write those, because damage fails a checksum. Loading then stops the node with an
    /// error.
    verify
  };

  explicit snapshot_loader(mode purpose = mode::load) : mode_(purpose) {}
  std::optional<std::string> read(std::string_view chunk, bool is_last) override;
  wall_time time() const override { return state_.shared.now; }
  /// Precondition: the whole snapshot was read without error.
  keyspace_data& result() { return state_; }

 private:
  void read_header();
  void read_record();
  void read_shard();
  void read_users();
  void read_script();
  void read_library();
  void read_watch_marker();
  void read_touched_version();
  void read_settings();
  /// Whether users, keys, held pops, scripts or libraries have been read.
  bool has_contents() const;
  void begin_item(std::string_view type);
  void begin_held_pop();
  /// Returns false if the type is unknown.
  bool begin_value(std::string_view type);
  /// Returns the number of members.
  std::uint64_t read_header_of_value();
  bool is_after_previous_key(std::size_t database, const hashed_key_view& key) const;
  void begin_members(std::uint64_t count);
  void read_members();
  void read_string(byte_string& gathered);
  void load(item_record record);
  void finish_item();

  mode mode_;
  keyspace_data state_;
  snapshot_parser in_;
  bool has_header_ = false;
  bool has_end_ = false;
  std::optional<std::size_t> last_touched_; ///< the database of the latest `touched` record

  std::size_t database_ = 0; ///< the database of the current or most recent item
  std::optional<std::uint64_t> key_hash_;
  borrowed_text key_;
  cluster::pop_id pop_id_ = 0;  ///< of the current or most recent held pop
  std::optional<held_pop> pop_; ///< set while `item_` gathers its elements
  item item_;
  sorted_set::member_run loaded_members_; ///< of `item_`
  value_verifier verifier_;               ///< takes the place of `item_.value`
  std::uint64_t members_left_ = 0;        ///< of a string: its bytes
};

} // namespace troupe::store
