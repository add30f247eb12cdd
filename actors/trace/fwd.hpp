#pragma once
// Declarations for headers that only pass tracing objects on.

namespace troupe {
class command;
} // namespace troupe

namespace troupe::json {
class json_writer;
} // namespace troupe::json

namespace troupe::trace {

class packer;
class recorder;
class unpacker;

/// Prints what was packed into a record, as members of the current JSON object.
using member_printer = void (*)(unpacker&, json::json_writer&);

/// Packs a command that is binary data, such as a server's log payload, in a readable form. Returns the
/// function that prints it, starting with the member `command`. For any other command, it packs nothing and
/// returns null.
using command_packer = member_printer (*)(packer&, const command&);

} // namespace troupe::trace
