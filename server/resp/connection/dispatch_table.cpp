#include "server/resp/connection/dispatch_table.hpp"

#include "server/resp/connection/connection.hpp"
#include "server/resp/text.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

#include <initializer_list>

namespace troupe::resp {

namespace {

/// The HELP subcommand of any container, such as `CONFIG HELP`.
void help(local_context& ctx) {
  const auto& container = *ctx.server.commands().find(ctx.args[0]);
  ctx.reply.array(1 + 2 * container.subcommands.size());
  ctx.reply.simple(
      fmt::format("{} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:", container.info().name));
  for (const auto* sub : container.subcommands) {
    const auto name = sub->name.substr(container.info().name.size() + 1);
    ctx.reply.simple(fmt::format("{} {}", name, sub->arguments));
    ctx.reply.simple(fmt::format("    {}", sub->summary));
  }
}

constexpr store::command_info help_row("HELP", 2, help, store::command_flag::shared_row, store::no_keys,
                                       "server", "", "Lists subcommands.");

std::vector<const store::command_info*> rows_for(service mode,
                                                 std::span<const store::command_info* const> store_commands) {
  std::vector<const store::command_info*> rows;
  const auto add = [&](std::initializer_list<std::span<const store::command_info>> tables) {
    for (const auto& table : tables)
      for (const auto& row : table)
        rows.push_back(&row);
  };
  // Sentinel clients subscribe to +switch-master, so Pub/Sub is available there too.
  add({pubsub_commands(), client_commands(), client_admin_commands(), command_commands(),
       connection_commands()});
  if (mode == service::sentinel) {
    add({sentinel_commands()});
    return rows;
  }
  add({acl_commands(), admin_commands(), config_commands(), role_commands(), redis_cluster_commands(),
       unsupported_commands(), script_commands(), server_commands(), transaction_commands(),
       export_commands(), tracking_commands(), shard_admin_commands()});
  for (const auto* const row : store_commands)
    if (row->group != "internal")
      rows.push_back(row);
  return rows;
}

} // namespace

topology_view view_topology(const local_context& ctx) {
  return {ctx.server.settings().topology, ctx.server.node().get_cluster_status(), ctx.client.local_address()};
}

dispatch_table::dispatch_table(service mode, std::span<const store::command_info* const> store_commands)
    : registry_(rows_for(mode, store_commands)), help_{&help_row, {}, {}} {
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
