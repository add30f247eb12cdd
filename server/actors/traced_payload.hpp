#pragma once
// How a server's log entries appear in traces.

#include "actors/trace/fwd.hpp"

namespace troupe::trace {

/// A `command_packer` for log payloads. `command` is printed as `cluster::to_argv` of the operation, and
/// `write` holds `session`, `sequence`, `database` and, unless it is a plain command, `operation`.
member_printer pack_log_payload(packer& out, const command& bytes);

} // namespace troupe::trace
