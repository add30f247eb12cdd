#pragma once

// Decides, from a write's arguments alone, how it may reach the log. See docs/decisions/0036-trials.md.

#include "server/cluster/log_payload.hpp"

namespace troupe::store {

/// A request is cheap if the command table says so of each command, and the request stays within these bounds
/// and `max_stored_elements`. During a snapshot, a command can copy a packed collection or a page of a
/// string, and an argument a tree's path or a list's block.
inline constexpr std::size_t max_cheap_commands = 256;
inline constexpr std::size_t max_cheap_arguments = 4'096;

/// Precondition: the operation is not read-only.
cluster::write_class classify_write(const cluster::operation& op);

/// Whether the operation is a write that the leader must try. All others are reads, or cheap.
bool needs_trial(const cluster::operation& op);

} // namespace troupe::store
