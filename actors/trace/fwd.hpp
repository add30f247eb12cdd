#pragma once
// Declarations for headers that only pass tracing objects on.

namespace troupe::raft {
class entry_data;
} // namespace troupe::raft

namespace troupe::json {
class json_writer;
} // namespace troupe::json

namespace troupe::trace {

class packer;
class recorder;
class unpacker;

/// Prints what was packed into a record, as members of the current JSON object.
using member_printer = void (*)(unpacker&, json::json_writer&);

/// Packs the data of a log entry in a readable form. Returns the function that prints it, starting with the
/// members `id` and `command`, or with a list `writes` of such objects. If it cannot decode the data, it
/// packs nothing and returns null.
using entry_packer = member_printer (*)(packer&, const raft::entry_data&);

} // namespace troupe::trace
