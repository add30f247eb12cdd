#pragma once
// Frees large values and flushed databases incrementally, to avoid latency spikes.

#include "server/store/databases/expiry_index.hpp"

#include <vector>

namespace troupe::store {

class lazy_free_queue {
 public:
  void add(value val);
  void add(item_record stored);
  void add(item_table table);
  void add(item_table::bucket items);
  void add(expiry_index index);
  /// Frees approximately this many elements.
  void drain(std::size_t elements);
  /// The number of values and tables that are not completely freed.
  std::size_t size() const { return values_.size() + tables_.size(); }
  bool empty() const {
    return values_.empty() && tables_.empty() && buckets_.empty() && expire_indexes_.empty();
  }

 private:
  std::vector<value> values_;
  std::vector<item_table> tables_;
  std::vector<item_table::bucket> buckets_;
  std::vector<expiry_index> expire_indexes_;
};

} // namespace troupe::store
