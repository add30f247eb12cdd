#pragma once
// Recovers typed operations from their JSON form in a trace; see actors/trace/content.hpp.

#include "actors/trace/reader.hpp"
#include "protocol/cluster/log_payload.hpp"

namespace troupe::trace {

/// Reads an array of strings.
command read_command(const value& args);

/// Missing and malformed fields get their default values. Returns nullopt for an unknown `type`.
std::optional<cluster::operation> read_operation(const value& object);

} // namespace troupe::trace
