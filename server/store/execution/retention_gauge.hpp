#pragma once

#include "server/store/keyspace_state.hpp"
#include "server/store/result.hpp"

namespace troupe::store {

/// Measures the memory that views and savepoints keep alive while an entry is applied: the growth of the heap
/// that the growth of the data does not explain. It charges that to every view, because it cannot tell which
/// one needs it.
class retention_gauge {
 public:
  /// Makes itself `state.retention` for its lifetime.
  /// @param out  the entry's reply, which does not count
  retention_gauge(keyspace_state& state, const reply& out);
  ~retention_gauge() { state_.retention = nullptr; }
  retention_gauge(const retention_gauge&) = delete;
  retention_gauge& operator=(const retention_gauge&) = delete;

  /// Call before each command that writes, while there are views. One entry can have so many commands that
  /// their copies would not fit, so the views that have become too costly are dropped at once.
  void before_write(const database& db, arg_span args);
  /// Returns the bytes that have been retained since construction, and drops the views that have too many.
  std::size_t finish(const result& outcome = {});

 private:
  std::int64_t unexplained_bytes() const;
  /// @param total  what has been retained since construction
  void charge_views(std::int64_t total);

  keyspace_state& state_;
  const reply& out_;
  bool is_needed_;
  std::int64_t before_;
  std::int64_t charged_ = 0;
};

} // namespace troupe::store
