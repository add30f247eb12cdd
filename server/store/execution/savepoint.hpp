#pragma once

#include "server/store/keyspace_state.hpp"

namespace troupe::store {

/// Reverts all later changes to a keyspace when it is destroyed, unless it is released. The cost depends only
/// on the changes. Savepoints nest, and must be destroyed in reverse order. No snapshot may be taken or
/// loaded while one exists.
class savepoint {
 public:
  explicit savepoint(keyspace_data& state);
  ~savepoint();
  savepoint(const savepoint&) = delete;
  savepoint& operator=(const savepoint&) = delete;

  /// Keeps the changes. An enclosing savepoint can still revert them.
  void release() { is_released_ = true; }

 private:
  void roll_back();
  void merge_into_enclosing();

  keyspace_data& state_;
  bool is_released_ = false;
  std::size_t first_record_;
  std::optional<std::uint64_t> enclosing_version_;

  db_metadata db_metadata_;
  keyspace_metadata keyspace_metadata_;
  std::array<std::uint64_t, keyspace_data::db_count> touched_versions_{};
};

} // namespace troupe::store
