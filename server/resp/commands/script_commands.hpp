#pragma once

#include "server/cluster/messages.hpp"
#include "server/cluster/outcome.hpp"

namespace troupe::resp {

/// The reply to SCRIPT KILL or FUNCTION KILL.
cluster::typed_reply kill_reply(cluster::script_kind requested, cluster::kill_result result);

} // namespace troupe::resp
