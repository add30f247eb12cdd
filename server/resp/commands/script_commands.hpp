#pragma once
// Replies that concern a running script.

#include "server/cluster/messages.hpp"
#include "server/cluster/outcome.hpp"

#include <string>

namespace troupe::resp {

/// The error for commands that arrive while a script has exceeded `busy-reply-threshold`.
std::string busy_error(cluster::script_kind running);

/// The reply to SCRIPT KILL or FUNCTION KILL.
cluster::typed_reply kill_reply(cluster::script_kind requested, cluster::kill_result result);

} // namespace troupe::resp
