#pragma once
// How a node that has lost data asks its peers for a new id.

#include "protocol/fields.hpp"
#include "protocol/types.hpp"

#include <string_view>
#include <tuple>

namespace troupe::cluster {

/// The requester repeats its request until it has a new id or learns that it was removed.
struct rejoin_response {
  static constexpr std::string_view type_name = "rejoin_response";
  static constexpr std::uint8_t code = 12;
  replica_id new_id = no_replica; ///< `no_replica`: no replacement is committed
  bool was_removed = false;       ///< the old id is not a member, and has no unused replacement
  static constexpr auto fields() {
    return std::tuple{field{"new_id", &rejoin_response::new_id},
                      field{"was_removed", &rejoin_response::was_removed}};
  }
};

} // namespace troupe::cluster
