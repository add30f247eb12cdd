#pragma once
// Recovers typed operations from their JSON form in a trace; see actors/trace/content.hpp.

#include "actors/trace/reader.hpp"
#include "server/cluster/log_payload.hpp"

namespace troupe::trace {

/// Missing and malformed fields get their default values. Returns nullopt for an unknown `type`.
std::optional<cluster::operation> read_operation(const value& object);

} // namespace troupe::trace
