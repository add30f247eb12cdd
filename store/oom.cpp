#include "store/oom.hpp"

#include "store/commands.hpp"

namespace troupe::kv {

namespace {

oom_policy command_oom_policy(const databases& all, word_span args) {
  if (args.size() > 2 && is_same_word(args[0], ".IN"))
    args = args.subspan(2);
  const auto* const command = find_command(args);
  if (!command || !runs_writable_script(*command) || args.size() < 2)
    return oom_policy::allow;
  return command->name == "FCALL" ? function_oom_policy(all, args[1]) : script_oom_policy(all, args);
}

} // namespace

void check_transaction_oom(const databases& all, std::span<const word_span> commands) {
  if (!all.is_out_of_memory)
    return;
  for (const auto args : commands)
    if (command_oom_policy(all, args) == oom_policy::deny)
      throw refusal{"EXECABORT Transaction discarded because of: " + std::string(oom_error)};
}

} // namespace troupe::kv
