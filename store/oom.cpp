#include "store/oom.hpp"

#include "store/commands.hpp"

namespace troupe::store {

namespace {

oom_policy command_oom_policy(const keyspace_state& state, arg_span args) {
  const auto* const command = find_command(args);
  if (!command || !runs_writable_script(*command) || args.size() < 2)
    return oom_policy::allow;
  return command->name == "FCALL" ? function_oom_policy(state, args[1]) : script_oom_policy(state, args);
}

} // namespace

bool is_denied_for_memory(const keyspace_state& state, arg_span args) {
  return state.is_out_of_memory && command_oom_policy(state, args) == oom_policy::deny;
}

} // namespace troupe::store
