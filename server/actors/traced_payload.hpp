#pragma once
// How a server's log entries appear in traces.

#include "actors/trace/fwd.hpp"

namespace troupe::trace {

/// An `entry_packer` for log payloads. `id` is printed as `cluster::trace_id`, and `command` as
/// `cluster::to_argv` of the operation. `write` holds `session`, `sequence`, `database` and, unless it is a
/// plain command, `operation`.
member_printer pack_log_payload(packer& out, const raft::entry_data& bytes);

} // namespace troupe::trace
