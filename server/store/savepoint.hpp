#pragma once

#include "server/store/keyspace_state.hpp"

namespace troupe::store {

/// Reverts all later changes to a keyspace when it is destroyed, unless it is released. The cost depends only
/// on the changes. Savepoints nest, and must be destroyed in reverse order. No snapshot may be taken or
/// loaded while one exists.
class savepoint {
 public:
  explicit savepoint(keyspace_state& state);
  ~savepoint();
  savepoint(const savepoint&) = delete;
  savepoint& operator=(const savepoint&) = delete;

  /// Keeps the changes. An enclosing savepoint can still revert them.
  void release() { is_released_ = true; }

 private:
  void roll_back();
  void merge_into_enclosing();

  keyspace_state& state_;
  bool is_released_ = false;
  std::size_t first_record_;
  std::optional<std::uint64_t> enclosing_version_;

  // The state outside the databases. Each member is copied in O(1).
  wall_time now_;
  unix_offset offset_;
  std::uint64_t last_version_;
  std::uint32_t command_version_;
  settings_ptr settings_;
  watch_table watches_;
  script_cache scripts_;
  function_libraries libraries_;
  user_table_ptr users_;
  std::array<std::uint64_t, keyspace_state::db_count> touched_versions_{};
};

} // namespace troupe::store
