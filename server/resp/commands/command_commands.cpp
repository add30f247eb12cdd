// COMMAND and its subcommands: introspection of the dispatch table.

#include "server/resp/commands/command_description.hpp"
#include "server/resp/connection/connection.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/text.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace command_handlers {
namespace {

// ---- INFO

void add_info(store::reply& out, const registered_command& command) {
  describe_command(out, command.info(), command.subcommands);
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

void add_docs(store::reply& out, const store::command_info& command,
              std::span<const store::command_info* const> subcommands) {
  const auto arguments =
      split_arguments(command.has(store::command_flag::container) ? "" : command.arguments);
  out.bulk(store::display_name(command));
  out.map(2 + (arguments.empty() ? 0 : 1) + (subcommands.empty() ? 0 : 1));
  out.bulk("summary");
  out.bulk(command.summary);
  out.bulk("group");
  out.bulk(command.group);
  if (!arguments.empty()) {
    out.bulk("arguments");
    out.array(arguments.size());
    for (const auto part : arguments)
      add_argument(out, part);
  }
  if (!subcommands.empty()) {
    out.bulk("subcommands");
    out.map(subcommands.size());
    for (const auto* sub : subcommands)
      add_docs(out, *sub, {});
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
    add_docs(ctx.reply, command->info(), command->subcommands);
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
    const bool is_match =
        args.empty() || (by_pattern && matches_ignore_case(args[2], name)) ||
        (by_category && intersects(acl_categories(command->info()), store::parse_acl_category(args[2])));
    if (is_match)
      names.push_back(name);
  }
  ctx.reply.array(names.size());
  for (const auto& name : names)
    ctx.reply.bulk(name);
}

bool has_key_arguments(const store::command_info& command) {
  return std::ranges::any_of(
      command.keys, [](const auto& spec) { return !intersects(spec.flags, store::key_flag::not_key); });
}

template <bool with_flags>
void get_keys(local_context& ctx) {
  const auto args = ctx.args.subspan(2);
  std::string error;
  const auto* command = ctx.server.commands().find(args, error);
  if (command == nullptr)
    return ctx.reply.error("ERR Invalid command specified");
  if (!has_key_arguments(command->info()))
    return ctx.reply.error("ERR The command has no key arguments");
  if (!store::validate_command(&command->info(), args).empty())
    return ctx.reply.error("ERR Invalid number of arguments specified for command");
  const auto keys = store::find_keys(command->info(), args);
  if (keys.empty() && !command->info().has(store::command_flag::no_mandatory_keys))
    return ctx.reply.error("ERR Invalid arguments specified for command");
  ctx.reply.array(keys.size());
  for (const auto& key : keys) {
    if (with_flags)
      ctx.reply.array(2);
    ctx.reply.bulk(args[key.position]);
    if (with_flags)
      describe_key_flags(ctx.reply, key.flags);
  }
}

using enum store::command_flag;
using store::acl;
using store::no_keys;

constexpr store::command_info table[] = {
    {"COMMAND", -1, info, loading | stale, no_keys, "server", "", "Returns details about all commands.",
     acl::connection},
    {"COMMAND COUNT", 2, count, loading | stale, no_keys, "server", "", "Returns the number of commands.",
     acl::connection},
    {"COMMAND DOCS", -2, docs, loading | stale, no_keys, "server", "[command-name ...]",
     "Returns the documentation of commands.", acl::connection},
    {"COMMAND GETKEYS", -4, get_keys<false>, loading | stale, no_keys, "server", "command [arg ...]",
     "Extracts the keys from a command.", acl::connection},
    {"COMMAND GETKEYSANDFLAGS", -4, get_keys<true>, loading | stale, no_keys, "server", "command [arg ...]",
     "Extracts the keys and their access flags from a command.", acl::connection},
    {"COMMAND INFO", -2, info, loading | stale, no_keys, "server", "[command-name ...]",
     "Returns details about the given commands.", acl::connection},
    {"COMMAND LIST", -2, list, loading | stale, no_keys, "server",
     "[FILTERBY MODULE module-name | ACLCAT category | PATTERN pattern]", "Returns a list of command names.",
     acl::connection},
};

} // namespace
} // namespace command_handlers

std::span<const store::command_info> command_commands() { return command_handlers::table; }

} // namespace troupe::resp
