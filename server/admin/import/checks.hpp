#pragma once
// The reasons to refuse an import before it modifies the target. The functions throw a std::runtime_error.

#include "server/admin/import/snapshot.hpp"

namespace troupe::admin {

/// Opens an RDB file. Refuses it if an append-only file beside it may have later writes, unless it
/// `ignores_aof`.
dataset open_file(const std::string& path, bool ignores_aof);

/// Refuses a Sentinel.
void check_source(const endpoint& source);
/// Refuses a source that is the target under another address.
void check_distinct(const endpoint& source, const endpoint& target);
/// Refuses to compare a process with itself. Two nodes of one cluster can be compared.
void check_distinct_processes(const endpoint& source, const endpoint& target);
/// Refuses to compare a file with itself. Reports first if it is corrupt.
void check_distinct_files(const snapshot& source, const std::string& target);

/// Refuses a Sentinel, and a target with keys or functions if it `must_be_empty`.
void check_target(const endpoint& target, bool must_be_empty);

/// The keys of a source that have not expired.
struct source_size {
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0; ///< the target needs at least this much

  void add(const key_record& record);
};

/// Refuses to delete the target's keys for a source that has none, or that is certain not to fit.
void check_replacement(const source_size& source, const endpoint& target);

} // namespace troupe::admin
