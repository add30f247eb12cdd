// COMMAND and its subcommands: introspection of the dispatch table.

#include "server/resp/commands/reply_fields.hpp"
#include "server/resp/dispatch/context.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/text.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace command_handlers {
namespace {

// ---- INFO, with the names and the order of Redis 7.0

using store::key_spec;

constexpr std::pair<store::command_flag, std::string_view> flag_names[] = {
    {store::command_flag::write, "write"},
    {store::command_flag::readonly, "readonly"},
    {store::command_flag::denyoom, "denyoom"},
    {store::command_flag::admin, "admin"},
    {store::command_flag::pubsub, "pubsub"},
    {store::command_flag::noscript, "noscript"},
    {store::command_flag::blocking, "blocking"},
    {store::command_flag::loading, "loading"},
    {store::command_flag::stale, "stale"},
    {store::command_flag::skip_monitor, "skip_monitor"},
    {store::command_flag::skip_slowlog, "skip_slowlog"},
    {store::command_flag::fast, "fast"},
    {store::command_flag::no_auth, "no_auth"},
    {store::command_flag::no_mandatory_keys, "no_mandatory_keys"},
    {store::command_flag::no_async_loading, "no_async_loading"},
    {store::command_flag::no_multi, "no_multi"},
    {store::command_flag::movablekeys, "movablekeys"},
    {store::command_flag::allow_busy, "allow_busy"},
};

constexpr std::pair<store::key_flag, std::string_view> key_flag_names[] = {
    {store::key_flag::RO, "RO"},           {store::key_flag::RW, "RW"},
    {store::key_flag::OW, "OW"},           {store::key_flag::RM, "RM"},
    {store::key_flag::access, "access"},   {store::key_flag::update, "update"},
    {store::key_flag::insert, "insert"},   {store::key_flag::delete_, "delete"},
    {store::key_flag::not_key, "not_key"}, {store::key_flag::variable_flags, "variable_flags"},
};

template <class Flag, std::size_t n>
void add_names(store::reply& out, Flag flags, const std::pair<Flag, std::string_view> (&names)[n]) {
  const auto is_set = [flags](const auto& entry) { return intersects(flags, entry.first); };
  out.set(static_cast<std::size_t>(std::ranges::count_if(names, is_set)));
  for (const auto& entry : names)
    if (is_set(entry))
      out.simple(entry.second);
}

/// Starts one of the two steps of a key specification. The caller appends `field_count` fields.
void begin_step(store::reply& out, std::string_view type, std::size_t field_count) {
  out.map(2);
  add_field(out, "type", type);
  out.bulk("spec");
  out.map(field_count);
}

void add_step(store::reply& out, key_spec::unknown) { begin_step(out, "unknown", 0); }

void add_step(store::reply& out, key_spec::index index) {
  begin_step(out, "index", 1);
  add_field(out, "index", index.position);
}

void add_step(store::reply& out, key_spec::keyword keyword) {
  begin_step(out, "keyword", 2);
  add_field(out, "keyword", keyword.word);
  add_field(out, "startfrom", keyword.start_from);
}

void add_step(store::reply& out, key_spec::range range) {
  begin_step(out, "range", 3);
  add_field(out, "lastkey", range.last_key);
  add_field(out, "keystep", range.step);
  add_field(out, "limit", range.limit);
}

void add_step(store::reply& out, key_spec::keynum keynum) {
  begin_step(out, "keynum", 3);
  add_field(out, "keynumidx", 0);
  add_field(out, "firstkey", 1);
  add_field(out, "keystep", keynum.step);
}

void add_key_spec(store::reply& out, const key_spec& spec) {
  const auto add = [&out](const auto& step) { add_step(out, step); };
  out.map(3);
  out.bulk("flags");
  add_names(out, spec.flags, key_flag_names);
  out.bulk("begin_search");
  std::visit(add, spec.begin_search);
  out.bulk("find_keys");
  std::visit(add, spec.find_keys);
}

store::command_flag reported_flags(const store::command_info& command) {
  if (command.has(store::command_flag::container))
    return store::command_flag::no_flags;
  return to_legacy_range(command.keys).has_movable_keys ? command.flags | store::command_flag::movablekeys
                                                        : command.flags;
}

/// Appends one element of the reply to COMMAND INFO.
void describe_command(store::reply& out, const store::command_info& command,
                      std::span<const store::command_info* const> subcommands) {
  const auto legacy_keys = to_legacy_range(command.keys);
  constexpr std::size_t fields = 10;
  out.array(fields);
  out.bulk(store::display_name(command));
  out.integer(command.arity);
  add_names(out, reported_flags(command), flag_names);
  out.integer(legacy_keys.first);
  out.integer(legacy_keys.last);
  out.integer(legacy_keys.step);
  add_names(out, acl_categories(command), store::acl_category_names);
  out.set(0); // command tips
  out.set(command.keys.size());
  for (const auto& spec : command.keys)
    add_key_spec(out, spec);
  subcommands.empty() ? out.set(0) : out.array(subcommands.size());
  for (const auto* const subcommand : subcommands)
    describe_command(out, *subcommand, {});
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
      describe_command(ctx.reply, command->info(), command->subcommands);
    return;
  }
  ctx.reply.array(names.size());
  for (const auto name : names) {
    if (const auto* command = ctx.server.commands().find(name))
      describe_command(ctx.reply, command->info(), command->subcommands);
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
  add_field(out, "name", is_optional ? part.substr(1, part.size() - 2) : part);
  add_field(out, "type", part == "key" ? "key" : "string");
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
  add_field(out, "summary", command.summary);
  add_field(out, "group", command.group);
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

/// A cluster client asks for the keys of a whole command, which may be one that takes a password.
bool is_inspected_secret(arg_span args, std::size_t position) {
  constexpr std::string_view takers[] = {"ACL", "AUTH", "CONFIG", "HELLO", "MIGRATE", "SENTINEL"};
  return position > 2 &&
         std::ranges::any_of(takers, [&](auto name) { return equals_ignore_case(args[2], name); });
}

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
  add_array(ctx.reply, names);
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
      add_names(ctx.reply, key.flags, key_flag_names);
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
    {"COMMAND GETKEYS", -4, get_keys<false>, loading | stale | sensitive, no_keys, "server",
     "command [arg ...]", "Extracts the keys from a command.", acl::connection, is_inspected_secret},
    {"COMMAND GETKEYSANDFLAGS", -4, get_keys<true>, loading | stale | sensitive, no_keys, "server",
     "command [arg ...]", "Extracts the keys and their access flags from a command.", acl::connection,
     is_inspected_secret},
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
