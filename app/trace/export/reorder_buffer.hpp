#pragma once
// Sorts a stream of records into causal order.

#include "testkit/trace/reader.hpp"

#include <functional>
#include <map>
#include <unordered_map>

namespace troupe::trace {

/// Buffers a window of records and emits them by start time, but never before a buffered cause. File order is
/// not causal: a record is written when its handler ends, possibly after its effects, and timestamps from
/// different processes can be slightly out of order.
class reorder_buffer {
 public:
  static constexpr std::size_t default_window = 16384;

  explicit reorder_buffer(std::function<void(const trace_record&)> emit, std::size_t window = default_window)
      : emit_(std::move(emit)), window_(window) {}
  void add(trace_record record);
  /// Emits all remaining records.
  void finish();

 private:
  using sort_key = std::pair<std::int64_t, std::uint64_t>; ///< time and record id
  struct pending_record {
    trace::trace_record record;
    int deferrals = 0;
  };
  void emit_first();

  std::function<void(const trace_record&)> emit_;
  std::size_t window_;
  std::multimap<sort_key, pending_record> pending_;
  std::unordered_map<std::uint64_t, sort_key> keys_; ///< buffered records by id
};

} // namespace troupe::trace
