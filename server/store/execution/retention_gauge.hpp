#pragma once

#include "server/store/keyspace_state.hpp"
#include "server/store/result.hpp"

namespace troupe::store {

/// Measures the memory that views and savepoints keep alive while an entry is applied: the growth of the heap
/// that the growth of the data does not explain. It charges that to every view, because it cannot tell which
/// one needs it. It also keeps the deleted data from adding up within the entry.
class retention_gauge {
 public:
  /// Makes itself `state.retention` for its lifetime.
  /// @param out  the entry's reply, which does not count
  retention_gauge(keyspace_state& state, const reply& out);
  ~retention_gauge() { state_.retention = nullptr; }
  retention_gauge(const retention_gauge&) = delete;
  retention_gauge& operator=(const retention_gauge&) = delete;

  /// Notes the size of the heap. Call before the entry's first command.
  void begin_commands() { heap_before_ = state_.shared.gauges.heap_bytes(); }
  /// Frees deleted data until the heap is about as small as when the entry began, or none is left. Call
  /// before each command, so that an entry needs no more memory than its trial, which frees some values
  /// earlier. The work is in proportion to what the entry allocates.
  void free_deleted_data(const database& db, arg_span args);
  /// Call before each command that writes, while there are views. One entry can have so many commands that
  /// their copies would not fit, so the views that have become too costly are dropped at once.
  void before_write(const database& db, arg_span args);
  /// How much the heap has grown since `begin_commands`. Negative if it has shrunk.
  std::int64_t heap_growth() const { return state_.shared.gauges.heap_bytes() - heap_before_; }
  /// Returns the bytes that have been retained since construction, and drops the views that have too many.
  std::size_t finish(const result& outcome = {});

 private:
  std::int64_t unexplained_bytes() const;
  /// @param total  what has been retained since construction
  void charge_views(std::int64_t total);

  keyspace_state& state_;
  const reply& out_;
  bool is_needed_;
  std::int64_t heap_before_ = 0;
  std::int64_t before_;
  std::int64_t charged_ = 0;
};

} // namespace troupe::store
