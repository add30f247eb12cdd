#pragma once
// Frees large values and flushed databases incrementally, to avoid latency spikes.

#include "server/store/databases/item_table.hpp"

#include <functional>
#include <vector>

namespace troupe::store {

/// The memory of a database's keys, summed by expiry time. The rank of a time is the memory that expires
/// before it.
using expiring_bytes = tree<wall_time, std::size_t, std::identity>;

class lazy_free_queue {
 public:
  void add(value val);
  void add(shared_item stored);
  void add(item_table table);
  void add(item_table::bucket items);
  void add(expire_index index);
  void add(expiring_bytes sums);
  /// Frees approximately this many elements.
  void drain(std::size_t elements);
  /// The number of values and tables that are not completely freed.
  std::size_t size() const { return values_.size() + tables_.size(); }
  bool empty() const {
    return values_.empty() && tables_.empty() && buckets_.empty() && expire_indexes_.empty() &&
           expiring_sums_.empty();
  }

 private:
  std::vector<value> values_;
  std::vector<item_table> tables_;
  std::vector<item_table::bucket> buckets_;
  std::vector<expire_index> expire_indexes_;
  std::vector<expiring_bytes> expiring_sums_;
};

} // namespace troupe::store
