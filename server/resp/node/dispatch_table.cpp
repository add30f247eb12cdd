#include "server/resp/node/dispatch_table.hpp"

#include "server/resp/text.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

namespace troupe::resp {

dispatch_table::dispatch_table(const command_rows& rows)
    : registry_(command_rows(rows.begin(), rows.end() - 1)), help_{rows.back(), {}, {}} {
  for (const auto* const row : registry_.commands())
    commands_.push_back({row, registry_.subcommands(commands_.size()), {}});
  for (auto& command : commands_)
    all_.push_back(&command);
}

registered_command* dispatch_table::find(std::string_view name) {
  const auto index = registry_.find(name);
  return index ? &commands_[*index] : nullptr;
}

registered_command* dispatch_table::find(arg_span args, std::string& error) {
  const auto index = registry_.find(args);
  if (!index) {
    error = store::validate_command(nullptr, args);
    return nullptr;
  }
  auto* const command = &commands_[*index];
  if (command->subcommands.empty() || args.size() == 1)
    return command;
  if (equals_ignore_case(args[1], help_.info().name))
    return &help_;
  constexpr std::size_t max_shown_bytes = 128;
  error = fmt::format("ERR unknown subcommand '{}'. Try {} HELP.", args[1].substr(0, max_shown_bytes),
                      command->info().name);
  return nullptr;
}

} // namespace troupe::resp
