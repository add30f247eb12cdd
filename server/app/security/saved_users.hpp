#pragma once
// A copy of the ACL users in the data directory. It lets a node authenticate clients before it has loaded its
// data, and while it rejoins. The log and the snapshot remain authoritative.

#include "actors/runtime/host.hpp"
#include "server/store/acl/user_table.hpp"

namespace troupe::app {

/// Returns null if the copy is missing or unreadable.
store::user_table_ptr load_users(const std::string& directory);

/// Stops the node if it fails, because an outdated copy could admit clients after a restart.
void save_users(const std::string& directory, const store::user_table& users, const actors::host& host);

} // namespace troupe::app
