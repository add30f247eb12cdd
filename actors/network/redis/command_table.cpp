#include "actors/network/redis/command_table.hpp"

#include "actors/network/redis/server.hpp"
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

std::string_view in_capitals(std::string_view name, name_buffer& room, std::size_t at = 0) {
  if (at + name.size() > room.size())
    return {};
  std::transform(name.begin(), name.end(), room.begin() + static_cast<std::ptrdiff_t>(at), capital);
  return {room.data(), at + name.size()};
}

/// The HELP subcommand of any container, such as `CONFIG HELP`.
void help(call& c) {
  const auto& asked = *c.server.commands().find(c.arguments[0]);
  c.answer.array(1 + 2 * asked.subcommands.size());
  c.answer.simple(
      fmt::format("{} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:", asked.info().name));
  for (const auto* sub : asked.subcommands) {
    const auto name = sub->info().name.substr(asked.info().name.size() + 1);
    c.answer.simple(fmt::format("{} {}", name, sub->info().arguments));
    c.answer.simple(fmt::format("    {}", sub->info().summary));
  }
}

constexpr own_command help_row{{"HELP", 2, kv::access::connection, {}, "server", "", "Lists subcommands."},
                               help};

} // namespace

command_table::command_table(service s, std::span<const kv::command_info* const> of_state)
    : help_{help_row, {}, true, {}} {
  const auto add_all = [this](std::initializer_list<std::span<const own_command>> tables) {
    for (const auto& table : tables)
      for (const auto& row : table)
        add(row);
  };
  // Sentinel clients subscribe to failover events, so Pub/Sub is available there too. No events are needed:
  // when a node fails, its clients are disconnected and query the address again.
  add_all({channel_commands(), client_commands(), command_commands(), connection_commands()});
  if (s == service::sentinel) {
    add_all({sentinel_commands()});
  } else {
    add_all({cluster_commands(), redis_cluster_commands(), refused_commands(), server_commands(),
             transaction_commands()});
    for (const auto* info : of_state)
      if (!info->name.starts_with('.')) // internal commands
        add({*info, nullptr});
  }
  for (auto& c : commands_)
    all_.push_back(&c);
  std::sort(all_.begin(), all_.end(), [](auto* a, auto* b) { return a->info().name < b->info().name; });
}

/// The first registration wins, so a local command overrides a store command of the same name.
void command_table::add(const own_command& row) {
  if (const auto known = by_name_.find(row.info.name); known != by_name_.end()) {
    if (!known->second->is_command) {
      known->second->row = row;
      known->second->is_command = true;
    }
    return;
  }
  auto& added = commands_.emplace_back(known_command{row, {}, true, {}});
  by_name_.emplace(added.info().name, &added);
  const auto space = row.info.name.find(' ');
  if (space == std::string_view::npos)
    return;
  const auto first = row.info.name.substr(0, space);
  if (!by_name_.contains(first)) {
    const kv::command_info container{first,
                                     -2,
                                     row.info.access,
                                     {},
                                     row.info.group,
                                     "subcommand [argument ...]",
                                     "A container for subcommands."};
    by_name_.emplace(first, &commands_.emplace_back(known_command{{container, nullptr}, {}, false, {}}));
  }
  by_name_.at(first)->subcommands.push_back(&added);
}

known_command* command_table::find(std::string_view name) {
  name_buffer room;
  const auto key = in_capitals(name, room);
  std::replace(room.begin(), room.begin() + static_cast<std::ptrdiff_t>(key.size()), '|', ' ');
  const auto found = by_name_.find(key);
  return found == by_name_.end() ? nullptr : found->second;
}

known_command* command_table::find(words called, std::string& error) {
  name_buffer room;
  const auto name = in_capitals(called[0], room);
  const auto found = by_name_.find(name);
  // Reject "CONFIG GET" sent as a single argument.
  if (found == by_name_.end() || name.find(' ') != std::string_view::npos) {
    error = kv::complaint(nullptr, called);
    return nullptr;
  }
  auto* command = found->second;
  if (command->subcommands.empty() || called.size() == 1)
    return command;
  room[name.size()] = ' ';
  const auto whole = in_capitals(called[1], room, name.size() + 1);
  if (const auto sub = by_name_.find(whole); sub != by_name_.end())
    return sub->second;
  if (is_same(called[1], help_.info().name))
    return &help_;
  constexpr std::size_t most_shown_bytes = 128;
  error = fmt::format("ERR unknown subcommand '{}'. Try {} HELP.", called[1].substr(0, most_shown_bytes),
                      command->info().name);
  return nullptr;
}

} // namespace troupe::redis
