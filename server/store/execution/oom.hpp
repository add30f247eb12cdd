#pragma once
// Enforces `maxmemory`. Every verdict depends only on the replicated state. See
// server/docs/design/exhaustion.md.

#include "server/store/execution/savepoint.hpp"

namespace troupe::store {

inline constexpr std::string_view oom_error = "OOM command not allowed when used memory > 'maxmemory'.";
inline constexpr std::string_view hard_limit_error =
    "OOM request would exceed 'maxmemory' by more than max-request-memory; it was rolled back";

/// Estimated memory usage of live keys, scripts and libraries. It is equal on all nodes at the same log
/// index. It can decide whether a logged write takes effect, so changing it requires a new cluster version.
std::size_t used_bytes(const keyspace_state& state);
/// Whether the data exceeds `maxmemory`.
bool exceeds_maxmemory(const keyspace_state& state);
/// Whether the data and `extra_bytes` exceed the hard limit: `maxmemory` plus `max-request-memory`.
bool exceeds_hard_limit(const keyspace_state& state, std::size_t extra_bytes = 0);

enum class oom_policy : unsigned char {
  allow,             ///< flagged `allow-oom` or `no-writes`
  deny,              ///< a function, or a script with a shebang, without those flags: rejected
  check_first_write, ///< no shebang: DENYOOM commands fail unless the script has already written
};

/// The policy of the script that EVAL or EVALSHA would run. `allow` if the script is unknown or its shebang
/// is invalid: the command reports that itself.
oom_policy script_oom_policy(const keyspace_state& state, arg_span args);
/// The policy of a function. `allow` if it is unknown.
oom_policy function_oom_policy(const keyspace_state& state, std::string_view function_name);

/// Whether the command may not start, because `state.is_out_of_memory`. One with the flag `may_grow` is
/// denied only above the hard limit.
bool is_denied_for_memory(const keyspace_state& state, arg_span args);
} // namespace troupe::store
