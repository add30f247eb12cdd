#pragma once
// How a node that has lost data asks its peers for a new id.

#include "protocol/fields.hpp"
#include "protocol/types.hpp"

#include <string_view>

namespace troupe::cluster {

/// The requester repeats its request until it has a new id or learns that it was removed.
struct rejoin_response {
  replica_id new_id = no_replica; ///< `no_replica`: no replacement is committed
  bool was_removed = false;       ///< the old id is not a member, and has no unused replacement
  TROUPE_CODED_FIELDS("rejoin_response", 12, new_id, was_removed);
};

} // namespace troupe::cluster
