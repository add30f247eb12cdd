#pragma once

// Decides, from a write's arguments alone, how it may reach the log. See server/docs/design/scripts.md.

#include "server/cluster/log_payload.hpp"

namespace troupe::store {

/// A request is cheap if the command table says so of each command, and the request stays within these bounds
/// and `max_stored_elements`. During a snapshot, a command can copy a packed collection or a page of a
/// string, and an argument a tree's path or a list's block.
inline constexpr std::size_t max_cheap_commands = 256;
inline constexpr std::size_t max_cheap_arguments = 4'096;

/// A script counts as a deletion until its trial has replaced it with its effects.
/// Precondition: the operation is not read-only.
cluster::write_class classify_write(const cluster::operation& op);

/// How much a write that needs no trial can add to the data, in bytes.
std::uint64_t max_growth(const cluster::operation& op);
/// The same for any entry of this size. It is much larger, but needs no decoding.
std::uint64_t max_growth_of_entry(std::size_t bytes);

/// Whether the operation is a write that the leader must try. All others are reads, or cheap.
bool needs_trial(const cluster::operation& op);

} // namespace troupe::store
