#pragma once
// Sorts a stream of records into causal order.

#include "actors/trace/read.hpp"

#include <functional>
#include <map>
#include <unordered_map>

namespace troupe::trace {

/// Buffers a window of records and emits them by start time, but never before a buffered cause. File order is
/// not causal: a record is written when its handler ends, possibly after its effects, and timestamps from
/// different processes can be slightly out of order.
class ordering {
 public:
  static constexpr std::size_t usual_wait = 16384;

  explicit ordering(std::function<void(const record&)> next, std::size_t wait = usual_wait)
      : next_(std::move(next)), wait_(wait) {}
  void take(record r);
  /// Emits all remaining records.
  void finish();

 private:
  using place = std::pair<std::int64_t, std::uint64_t>; ///< time and record id
  struct waiting {
    trace::record record;
    int moved = 0;
  };
  void release_first();

  std::function<void(const record&)> next_;
  std::size_t wait_;
  std::multimap<place, waiting> waiting_;
  std::unordered_map<std::uint64_t, place> places_; ///< buffered records by id
};

} // namespace troupe::trace
