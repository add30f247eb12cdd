#include "server/resp/commands/command_table.hpp"

#include "server/resp/dispatch/context.hpp"

#include <fmt/format.h>

namespace troupe::resp {

// Each `*_commands.cpp` defines its rows next to their handlers.
std::span<const store::command_info> acl_commands();
std::span<const store::command_info> admin_commands();
std::span<const store::command_info> client_commands();
std::span<const store::command_info> command_commands();
std::span<const store::command_info> config_commands();
std::span<const store::command_info> connection_commands();
std::span<const store::command_info> export_commands();
std::span<const store::command_info> pubsub_commands();
std::span<const store::command_info> redis_cluster_commands();
std::span<const store::command_info> role_commands();
std::span<const store::command_info> script_commands();
std::span<const store::command_info> server_commands();
std::span<const store::command_info> shard_admin_commands();
std::span<const store::command_info> tracking_commands();
std::span<const store::command_info> transaction_commands();
std::span<const store::command_info> unsupported_commands();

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

void add_rows(command_rows& rows, std::initializer_list<std::span<const store::command_info>> tables) {
  for (const auto& table : tables)
    for (const auto& row : table)
      rows.push_back(&row);
}

} // namespace

port_commands all_port_commands(std::span<const store::command_info* const> store_commands) {
  // Sentinel clients subscribe to +switch-master, so Pub/Sub is available there too.
  command_rows common;
  add_rows(common, {pubsub_commands(), client_commands(), command_commands(), connection_commands()});
  port_commands all{common, common};
  add_rows(all.sentinel, {sentinel_commands()});
  add_rows(all.data,
           {acl_commands(), admin_commands(), config_commands(), role_commands(), redis_cluster_commands(),
            unsupported_commands(), script_commands(), server_commands(), transaction_commands(),
            export_commands(), tracking_commands(), shard_admin_commands()});
  for (const auto* const row : store_commands)
    if (row->group != "internal")
      all.data.push_back(row);
  all.data.push_back(&help_row);
  all.sentinel.push_back(&help_row);
  return all;
}

} // namespace troupe::resp
