#include "actors/network/redis/dispatch_table.hpp"

#include "actors/network/redis/server_state.hpp"
#include "actors/network/redis/text.hpp"
#include "store/commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <initializer_list>

namespace troupe::redis {

namespace {

/// Large enough for any command name.
using name_buffer = std::array<char, 64>;

std::string_view uppercase_into(std::string_view name, name_buffer& buffer, std::size_t offset = 0) {
  if (offset + name.size() > buffer.size())
    return {};
  std::transform(name.begin(), name.end(), buffer.begin() + static_cast<std::ptrdiff_t>(offset), to_upper);
  return {buffer.data(), offset + name.size()};
}

/// The HELP subcommand of any container, such as `CONFIG HELP`.
void help(local_context& ctx) {
  const auto& container = *ctx.server.commands().find(ctx.args[0]);
  ctx.reply.array(1 + 2 * container.subcommands.size());
  ctx.reply.simple(
      fmt::format("{} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:", container.info().name));
  for (const auto* sub : container.subcommands) {
    const auto name = sub->info().name.substr(container.info().name.size() + 1);
    ctx.reply.simple(fmt::format("{} {}", name, sub->info().arguments));
    ctx.reply.simple(fmt::format("    {}", sub->info().summary));
  }
}

constexpr command_def help_definition{
    {"HELP", 2, store::access::connection, {}, "server", "", "Lists subcommands."}, help};

} // namespace

dispatch_table::dispatch_table(service mode, std::span<const store::command_info* const> store_commands)
    : help_{help_definition, {}, true, {}} {
  const auto add_all = [this](std::initializer_list<std::span<const command_def>> tables) {
    for (const auto& table : tables)
      for (const auto& definition : table)
        add(definition);
  };
  // Sentinel clients subscribe to failover events, so Pub/Sub is available there too. No events are needed:
  // when a node fails, its clients are disconnected and query the address again.
  add_all({pubsub_commands(), client_commands(), command_commands(), connection_commands()});
  if (mode == service::sentinel) {
    add_all({sentinel_commands()});
  } else {
    add_all({admin_commands(), redis_cluster_commands(), unsupported_commands(), server_commands(),
             transaction_commands()});
    for (const auto* info : store_commands)
      if (!info->name.starts_with('.')) // internal commands
        add({*info, nullptr});
  }
  for (auto& command : commands_)
    all_.push_back(&command);
  std::sort(all_.begin(), all_.end(), [](auto* a, auto* b) { return a->info().name < b->info().name; });
}

/// The first registration wins, so a local command overrides a store command of the same name.
void dispatch_table::add(const command_def& definition) {
  if (const auto existing = by_name_.find(definition.info.name); existing != by_name_.end()) {
    if (!existing->second->is_callable) {
      existing->second->definition = definition;
      existing->second->is_callable = true;
    }
    return;
  }
  auto& added = commands_.emplace_back(registered_command{definition, {}, true, {}});
  by_name_.emplace(added.info().name, &added);
  const auto space = definition.info.name.find(' ');
  if (space == std::string_view::npos)
    return;
  const auto container_name = definition.info.name.substr(0, space);
  if (!by_name_.contains(container_name)) {
    const store::command_info container{container_name,
                                        -2,
                                        definition.info.access,
                                        {},
                                        definition.info.group,
                                        "subcommand [argument ...]",
                                        "A container for subcommands."};
    by_name_.emplace(container_name,
                     &commands_.emplace_back(registered_command{{container, nullptr}, {}, false, {}}));
  }
  by_name_.at(container_name)->subcommands.push_back(&added);
}

registered_command* dispatch_table::find(std::string_view name) {
  name_buffer buffer;
  const auto key = uppercase_into(name, buffer);
  std::replace(buffer.begin(), buffer.begin() + static_cast<std::ptrdiff_t>(key.size()), '|', ' ');
  const auto found = by_name_.find(key);
  return found == by_name_.end() ? nullptr : found->second;
}

registered_command* dispatch_table::find(arg_span args, std::string& error) {
  name_buffer buffer;
  const auto name = uppercase_into(args[0], buffer);
  const auto found = by_name_.find(name);
  // Reject "CONFIG GET" sent as a single argument.
  if (found == by_name_.end() || name.find(' ') != std::string_view::npos) {
    error = store::validate_command(nullptr, args);
    return nullptr;
  }
  auto* command = found->second;
  if (command->subcommands.empty() || args.size() == 1)
    return command;
  buffer[name.size()] = ' ';
  const auto full_name = uppercase_into(args[1], buffer, name.size() + 1);
  if (const auto sub = by_name_.find(full_name); sub != by_name_.end())
    return sub->second;
  if (equals_ignore_case(args[1], help_.info().name))
    return &help_;
  constexpr std::size_t max_shown_bytes = 128;
  error = fmt::format("ERR unknown subcommand '{}'. Try {} HELP.", args[1].substr(0, max_shown_bytes),
                      command->info().name);
  return nullptr;
}

} // namespace troupe::redis
