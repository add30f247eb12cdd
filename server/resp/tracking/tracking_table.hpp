#pragma once
// Which clients may have cached which keys. As in Redis, a key stands for that name in all databases.

#include "server/resp/client_id.hpp"

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::resp {

class tracking_table {
 public:
  using readers = std::vector<client_id>; ///< sorted

  std::size_t key_count() const { return keys_.size(); }
  /// The sum of the readers of all keys.
  std::size_t item_count() const { return item_count_; }
  /// Estimated memory usage.
  std::size_t bytes() const;

  /// @param is_gone  selects former readers, which are removed now and then rather than when they leave
  void add(std::string_view key, client_id reader, const std::function<bool(client_id)>& is_gone);
  /// Removes the key, and returns its readers.
  readers take(std::string_view key);
  /// The key to evict next. All keys take turns.
  std::string next_victim();

 private:
  std::map<std::string, readers, std::less<>> keys_;
  std::string last_victim_;
  std::size_t key_bytes_ = 0;
  std::size_t item_count_ = 0;
};

} // namespace troupe::resp
