#pragma once
// Frees large values and flushed databases incrementally, to avoid latency spikes.

#include "store/item_table.hpp"

#include <vector>

namespace troupe::kv {

/// An entry of a database's expiry index.
struct ending {
  wall_time time;
  name key;

  friend auto operator<=>(const ending&, const ending&) = default;
  friend auto operator<=>(const ending& e, wall_time t) { return e.time <=> t; }
};
using ending_tree = tree<ending, nothing>;

class garbage {
 public:
  void add(value v);
  void add(shared_item i);
  void add(item_table all) {
    if (!all.empty())
      tables_.push_back(std::move(all));
  }
  void add(ending_tree all) {
    if (!all.empty())
      endings_.push_back(std::move(all));
  }
  /// Frees approximately this many elements.
  void free_some(std::size_t elements);
  bool empty() const { return values_.empty() && tables_.empty() && endings_.empty(); }

 private:
  std::vector<value> values_;
  std::vector<item_table> tables_;
  std::vector<ending_tree> endings_;
};

} // namespace troupe::kv
