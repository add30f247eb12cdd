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

void check_queued_command_oom(const keyspace_state& state, arg_span args) {
  if (state.is_out_of_memory && command_oom_policy(state, args) == oom_policy::deny)
    throw command_error{"EXECABORT Transaction discarded because of: " + std::string(oom_error)};
}

} // namespace troupe::store
