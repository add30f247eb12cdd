#pragma once
// Script behaviour above `maxmemory`. The limit and the memory usage differ between nodes, so the node that
// receives a command decides, and forwards the decision to the leader as `is_out_of_memory`.

#include "store/command_context.hpp"

namespace troupe::store {

inline constexpr std::string_view oom_error = "OOM command not allowed when used memory > 'maxmemory'.";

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

/// Whether the command runs a script that may not start, for lack of memory.
bool is_denied_for_memory(const keyspace_state& state, arg_span args);

} // namespace troupe::store
