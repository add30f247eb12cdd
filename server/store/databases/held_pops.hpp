#pragma once
// The elements that have been popped, but may not have reached their client; see docs/design/clients.md.

#include "server/cluster/pop_id.hpp"
#include "server/store/databases/item.hpp"
#include "server/store/types/tree.hpp"

#include <functional>
#include <memory>
#include <utility>
#include <vector>

namespace troupe::store {

/// The end that a pop has taken from. The front of a sorted set has the lowest scores.
enum class pop_end : unsigned char { front, back };

/// What one command has popped from one key.
struct held_pop {
  std::string session; ///< of the node that owes the reply
  std::size_t database = 0;
  std::string key;
  wall_time expires_at = max_wall_time; ///< of the key; see `cluster::held_expiry_version`
  pop_end end = pop_end::front;
  value elements{}; ///< a list in the order of popping, or a sorted set
};

/// Copying is O(1).
class held_pops {
 public:
  using pop_ptr = std::shared_ptr<const held_pop>;
  using pop_tree = tree<cluster::pop_id, pop_ptr>;

  /// The oldest first.
  const pop_tree& all() const { return pops_; }
  bool empty() const { return pops_.empty(); }
  /// As `maxmemory` counts them.
  std::size_t used_bytes() const { return bytes_; }
  /// The ids of the pops that match, the oldest first.
  std::vector<cluster::pop_id> select(const std::function<bool(const held_pop&)>& matches) const;
  /// The same for the pops of one key, without visiting the others.
  std::vector<cluster::pop_id> of_key(std::size_t database, std::string_view key) const;

  /// Precondition: the id is new.
  void add(cluster::pop_id id, held_pop pop);
  /// Removes a pop. Returns null if it is not held.
  pop_ptr take(cluster::pop_id id);
  void erase_if(const std::function<bool(const held_pop&)>& matches);
  /// SWAPDB: the elements belong to their key, and move with it.
  void swap_databases(std::size_t first, std::size_t second);

 private:
  using index_key = std::pair<std::uint64_t, cluster::pop_id>; ///< begins with the hash of the key

  pop_tree pops_;
  tree<index_key, unit> by_key_;
  std::size_t bytes_ = 0;
};

} // namespace troupe::store
