#pragma once
// How the log entries of a replica or a node appear in traces.

#include "actors/trace/fwd.hpp"

namespace troupe::trace {

/// An `entry_packer` for the output of `encode_request`. Prints `id` and `command`.
member_printer pack_request(packer& out, const raft::entry_data& data);

} // namespace troupe::trace
