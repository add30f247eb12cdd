#pragma once
// Maps between replica ids and their wire representation.

#include "protocol/types.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::json {

/// The members of a cluster. The simulators compare ids as strings, so outgoing ids keep the case that they
/// had on the command line. Incoming ids are case-insensitive.
class directory {
 public:
  /// @throws std::invalid_argument if an id is malformed, duplicated or `FFFF`
  directory(std::string_view self, const std::vector<std::string>& peers);

  replica_id self() const { return self_; }

  /// All members including this replica, in ascending order.
  const std::vector<replica_id>& members() const { return members_; }

  /// The wire representation of a member or of `no_replica`. Throws std::out_of_range for any other id.
  std::string_view wire_id(replica_id id) const;

  bool is_member(replica_id id) const { return std::binary_search(members_.begin(), members_.end(), id); }

  /// The member with this id, if there is one.
  std::optional<replica_id> find(std::string_view text) const;

 private:
  void add(std::string_view text);

  replica_id self_;
  std::vector<replica_id> members_;
  std::vector<std::string> wire_ids_; ///< in the order of `members_`
};

} // namespace troupe::json
