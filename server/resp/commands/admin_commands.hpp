#pragma once

#include "server/resp/dispatch/context.hpp"

namespace troupe::resp {

/// Asks the leader to hand over to the named member. Replies OK once this node knows that member as the
/// leader.
void transfer_leadership(local_context& ctx, const std::string& name);

} // namespace troupe::resp
