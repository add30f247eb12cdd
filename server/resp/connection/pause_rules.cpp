#include "server/resp/connection/pause_rules.hpp"

namespace troupe::redis {

namespace {

/// As in Redis, PFCOUNT counts as a write here, and SCRIPT LOAD does not.
void add_possible_write(const store::command_info& command, arg_span args, possible_writes& writes) {
  if (runs_writable_script(command))
    writes.scripts.emplace_back(args);
  else if (command.name == "PFCOUNT" || (changes_state(command) && command.name != "SCRIPT LOAD"))
    writes.is_certain = true;
}

} // namespace

bool ignores_pause(const store::command_info& command) {
  return command.has(store::command_flag::no_auth) || command.name == "CLIENT UNPAUSE" ||
         command.name.starts_with("TROUPE");
}

possible_writes find_writes(const store::command_info& command, arg_span args, const transaction& queued) {
  possible_writes writes;
  if (command.name != "EXEC")
    add_possible_write(command, args, writes);
  else
    for (const auto& next : queued.commands())
      add_possible_write(next.command->info(), next.args.args(), writes);
  return writes;
}

} // namespace troupe::redis
