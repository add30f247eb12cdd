// COMMAND and its subcommands: introspection of the dispatch table.

#include "actors/network/redis/command_flags.hpp"
#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/text.hpp"
#include "store/commands.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::redis {

namespace {

// ---- INFO

void add_names(store::reply& out, const std::vector<std::string>& names) {
  out.set(names.size());
  for (const auto& name : names)
    out.simple(name);
}

std::vector<std::string> categories(const registered_command& command) {
  std::vector<std::string> result{fmt::format("@{}", command.info().group)};
  for (const auto& flag : command_flags(command))
    if (flag == "write" || (flag == "readonly" && !runs_script(command.info())))
      result.emplace_back(flag == "write" ? "@write" : "@read");
  return result;
}

/// The keys whose positions do not depend on other arguments.
store::key_spec fixed_keys(const store::command_info& command) {
  if (command.keys.has_destination)
    return {1, 1, 1};
  return command.has_numkeys || command.has_stream_keys ? store::key_spec{} : command.keys;
}

void add_info(store::reply& out, const registered_command& command) {
  const auto& info = command.info();
  const auto keys = fixed_keys(info);
  constexpr std::size_t fields = 10;
  out.array(fields);
  out.bulk(store::display_name(command.info()));
  out.integer(info.arity);
  add_names(out, command_flags(command));
  out.integer(keys.first);
  out.integer(keys.last);
  out.integer(keys.step);
  add_names(out, categories(command));
  out.set(0); // command tips
  out.set(0); // key specifications
  if (command.subcommands.empty())
    out.set(0);
  else
    out.array(command.subcommands.size());
  for (const auto* sub : command.subcommands)
    add_info(out, *sub);
}

bool is_subcommand(const registered_command* command) {
  return command->info().name.find(' ') != std::string_view::npos;
}

std::vector<registered_command*> top_level_commands(server_state& server) {
  std::vector<registered_command*> result;
  std::copy_if(server.commands().all().begin(), server.commands().all().end(), std::back_inserter(result),
               [](auto* command) { return !is_subcommand(command); });
  return result;
}

bool reject_if_too_many(local_context& ctx) {
  const bool exceeds_limit = ctx.args.size() > 2 + max_described_commands;
  if (exceeds_limit)
    ctx.reply.error(fmt::format("ERR too many command names, the limit is {}", max_described_commands));
  return exceeds_limit;
}

void info(local_context& ctx) {
  if (reject_if_too_many(ctx))
    return;
  const auto names = ctx.args.subspan(std::min<std::size_t>(2, ctx.args.size()));
  if (names.empty()) {
    const auto result = top_level_commands(ctx.server);
    ctx.reply.array(result.size());
    for (const auto* command : result)
      add_info(ctx.reply, *command);
    return;
  }
  ctx.reply.array(names.size());
  for (const auto name : names) {
    if (const auto* command = ctx.server.commands().find(name))
      add_info(ctx.reply, *command);
    else
      ctx.reply.null();
  }
}

void count(local_context& ctx) {
  ctx.reply.integer(static_cast<std::int64_t>(top_level_commands(ctx.server).size()));
}

// ---- DOCS

/// Splits a syntax string such as `key value [NX | XX]` at the spaces outside brackets.
std::vector<std::string_view> split_arguments(std::string_view text) {
  std::vector<std::string_view> parts;
  int depth = 0;
  std::size_t begin = 0;
  for (std::size_t n = 0; n <= text.size(); ++n) {
    if (n == text.size() || (text[n] == ' ' && depth == 0)) {
      if (n > begin)
        parts.push_back(text.substr(begin, n - begin));
      begin = n + 1;
    } else if (text[n] == '[') {
      ++depth;
    } else if (text[n] == ']') {
      --depth;
    }
  }
  return parts;
}

void add_argument(store::reply& out, std::string_view part) {
  const bool is_optional = part.starts_with('[') && part.ends_with(']');
  out.map(is_optional ? 3 : 2);
  out.bulk("name");
  out.bulk(is_optional ? part.substr(1, part.size() - 2) : part);
  out.bulk("type");
  out.bulk(part == "key" ? "key" : "string");
  if (is_optional) {
    out.bulk("flags");
    out.set(1);
    out.simple("optional");
  }
}

void add_docs(store::reply& out, const registered_command& command) {
  const auto arguments =
      command.is_callable ? split_arguments(command.info().arguments) : std::vector<std::string_view>{};
  out.bulk(store::display_name(command.info()));
  out.map(2 + (arguments.empty() ? 0 : 1) + (command.subcommands.empty() ? 0 : 1));
  out.bulk("summary");
  out.bulk(command.info().summary);
  out.bulk("group");
  out.bulk(command.info().group);
  if (!arguments.empty()) {
    out.bulk("arguments");
    out.array(arguments.size());
    for (const auto part : arguments)
      add_argument(out, part);
  }
  if (!command.subcommands.empty()) {
    out.bulk("subcommands");
    out.map(command.subcommands.size());
    for (const auto* sub : command.subcommands)
      add_docs(out, *sub);
  }
}

void docs(local_context& ctx) {
  if (reject_if_too_many(ctx))
    return;
  std::vector<registered_command*> requested;
  if (ctx.args.size() == 2)
    requested = top_level_commands(ctx.server);
  for (const auto name : ctx.args.subspan(2))
    if (auto* command = ctx.server.commands().find(name))
      requested.push_back(command);
  ctx.reply.map(requested.size());
  for (const auto* command : requested)
    add_docs(ctx.reply, *command);
}

// ---- LIST and GETKEYS

void list(local_context& ctx) {
  const auto args = ctx.args.subspan(2);
  const bool has_filter = args.size() == 3 && equals_ignore_case(args[0], "FILTERBY");
  const bool by_module = has_filter && equals_ignore_case(args[1], "MODULE");
  const bool by_category = has_filter && equals_ignore_case(args[1], "ACLCAT");
  const bool by_pattern = has_filter && equals_ignore_case(args[1], "PATTERN");
  if (!args.empty() && !by_module && !by_category && !by_pattern)
    return ctx.reply.error("ERR syntax error");
  std::vector<std::string> names;
  for (const auto* command : ctx.server.commands().all()) {
    const auto name = store::display_name(command->info());
    const auto acl_categories = categories(*command);
    const bool is_match = args.empty() || (by_pattern && matches_ignore_case(std::string(args[2]), name)) ||
                          (by_category && std::find(acl_categories.begin(), acl_categories.end(),
                                                    fmt::format("@{}", args[2])) != acl_categories.end());
    if (is_match)
      names.push_back(name);
  }
  ctx.reply.array(names.size());
  for (const auto& name : names)
    ctx.reply.bulk(name);
}

void get_keys(local_context& ctx) {
  const auto args = ctx.args.subspan(2);
  std::string error;
  const auto* command = ctx.server.commands().find(args, error);
  if (command == nullptr)
    return ctx.reply.error("ERR Invalid command specified");
  if (command->info().keys.first == 0 || command->info().group == "pubsub") // shard channels are not keys
    return ctx.reply.error("ERR The command has no key arguments");
  if (!store::validate_command(&command->info(), args).empty())
    return ctx.reply.error("ERR Invalid number of arguments specified for command");
  const auto keys = store::key_positions(command->info(), args);
  if (keys.empty() && !runs_script(command->info()))
    return ctx.reply.error("ERR Invalid arguments specified for command");
  ctx.reply.array(keys.size());
  for (const auto key : keys)
    ctx.reply.bulk(args[key]);
}

constexpr store::command_info make_info(std::string_view name, int arity, std::string_view arguments,
                                        std::string_view summary) {
  return {name, arity, store::access::connection, {}, "server", arguments, summary};
}

constexpr command_def table[] = {
    {make_info("COMMAND", -1, "", "Returns details about all commands."), info},
    {make_info("COMMAND COUNT", 2, "", "Returns the number of commands."), count},
    {make_info("COMMAND DOCS", -2, "[command-name ...]", "Returns the documentation of commands."), docs},
    {make_info("COMMAND GETKEYS", -4, "command [arg ...]", "Extracts the keys from a command."), get_keys},
    {make_info("COMMAND INFO", -2, "[command-name ...]", "Returns details about the given commands."), info},
    {make_info("COMMAND LIST", -2, "[FILTERBY MODULE module-name | ACLCAT category | PATTERN pattern]",
               "Returns a list of command names."),
     list},
};

} // namespace

std::span<const command_def> command_commands() { return table; }

} // namespace troupe::redis
