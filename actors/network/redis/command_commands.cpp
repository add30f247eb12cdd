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

void add_names(kv::reply& out, const std::vector<std::string>& names) {
  out.set(names.size());
  for (const auto& name : names)
    out.simple(name);
}

std::vector<std::string> categories(const known_command& c) {
  std::vector<std::string> all{fmt::format("@{}", c.info().group)};
  for (const auto& flag : command_flags(c))
    if (flag == "write" || (flag == "readonly" && !runs_script(c.info())))
      all.emplace_back(flag == "write" ? "@write" : "@read");
  return all;
}

/// The keys whose positions do not depend on other arguments.
kv::key_places fixed_keys(const kv::command_info& command) {
  if (command.keys.has_destination)
    return {1, 1, 1};
  return command.has_numbered_keys || command.has_keys_behind_streams ? kv::key_places{} : command.keys;
}

void add_info(kv::reply& out, const known_command& c) {
  const auto& info = c.info();
  const auto keys = fixed_keys(info);
  constexpr std::size_t fields = 10;
  out.array(fields);
  out.text(kv::shown_name(c.info()));
  out.integer(info.arity);
  add_names(out, command_flags(c));
  out.integer(keys.first);
  out.integer(keys.last);
  out.integer(keys.step);
  add_names(out, categories(c));
  out.set(0); // command tips
  out.set(0); // key specifications
  if (c.subcommands.empty())
    out.set(0);
  else
    out.array(c.subcommands.size());
  for (const auto* sub : c.subcommands)
    add_info(out, *sub);
}

bool is_subcommand(const known_command* c) { return c->info().name.find(' ') != std::string_view::npos; }

std::vector<known_command*> main_commands(server& s) {
  std::vector<known_command*> all;
  std::copy_if(s.commands().all().begin(), s.commands().all().end(), std::back_inserter(all),
               [](auto* c) { return !is_subcommand(c); });
  return all;
}

bool refuses_too_many(call& c) {
  const bool are_too_many = c.arguments.size() > 2 + most_described_commands;
  if (are_too_many)
    c.answer.error(fmt::format("ERR too many command names, the limit is {}", most_described_commands));
  return are_too_many;
}

void info(call& c) {
  if (refuses_too_many(c))
    return;
  const auto names = c.arguments.subspan(std::min<std::size_t>(2, c.arguments.size()));
  if (names.empty()) {
    const auto all = main_commands(c.server);
    c.answer.array(all.size());
    for (const auto* known : all)
      add_info(c.answer, *known);
    return;
  }
  c.answer.array(names.size());
  for (const auto name : names) {
    if (const auto* known = c.server.commands().find(name))
      add_info(c.answer, *known);
    else
      c.answer.null();
  }
}

void count(call& c) { c.answer.integer(static_cast<std::int64_t>(main_commands(c.server).size())); }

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

void add_argument(kv::reply& out, std::string_view part) {
  const bool is_optional = part.starts_with('[') && part.ends_with(']');
  out.map(is_optional ? 3 : 2);
  out.text("name");
  out.text(is_optional ? part.substr(1, part.size() - 2) : part);
  out.text("type");
  out.text(part == "key" ? "key" : "string");
  if (is_optional) {
    out.text("flags");
    out.set(1);
    out.simple("optional");
  }
}

void add_docs(kv::reply& out, const known_command& c) {
  const auto arguments = c.is_command ? split_arguments(c.info().arguments) : std::vector<std::string_view>{};
  out.text(kv::shown_name(c.info()));
  out.map(2 + (arguments.empty() ? 0 : 1) + (c.subcommands.empty() ? 0 : 1));
  out.text("summary");
  out.text(c.info().summary);
  out.text("group");
  out.text(c.info().group);
  if (!arguments.empty()) {
    out.text("arguments");
    out.array(arguments.size());
    for (const auto part : arguments)
      add_argument(out, part);
  }
  if (!c.subcommands.empty()) {
    out.text("subcommands");
    out.map(c.subcommands.size());
    for (const auto* sub : c.subcommands)
      add_docs(out, *sub);
  }
}

void docs(call& c) {
  if (refuses_too_many(c))
    return;
  std::vector<known_command*> asked;
  if (c.arguments.size() == 2)
    asked = main_commands(c.server);
  for (const auto name : c.arguments.subspan(2))
    if (auto* known = c.server.commands().find(name))
      asked.push_back(known);
  c.answer.map(asked.size());
  for (const auto* known : asked)
    add_docs(c.answer, *known);
}

// ---- LIST and GETKEYS

void list(call& c) {
  const auto words = c.arguments.subspan(2);
  const bool has_filter = words.size() == 3 && is_same(words[0], "FILTERBY");
  const bool by_module = has_filter && is_same(words[1], "MODULE");
  const bool by_category = has_filter && is_same(words[1], "ACLCAT");
  const bool by_pattern = has_filter && is_same(words[1], "PATTERN");
  if (!words.empty() && !by_module && !by_category && !by_pattern)
    return c.answer.error("ERR syntax error");
  std::vector<std::string> names;
  for (const auto* known : c.server.commands().all()) {
    const auto name = kv::shown_name(known->info());
    const auto in = categories(*known);
    const bool is_chosen =
        words.empty() || (by_pattern && matches(std::string(words[2]), name)) ||
        (by_category && std::find(in.begin(), in.end(), fmt::format("@{}", words[2])) != in.end());
    if (is_chosen)
      names.push_back(name);
  }
  c.answer.array(names.size());
  for (const auto& name : names)
    c.answer.text(name);
}

void get_keys(call& c) {
  const auto called = c.arguments.subspan(2);
  std::string error;
  const auto* known = c.server.commands().find(called, error);
  if (known == nullptr)
    return c.answer.error("ERR Invalid command specified");
  if (known->info().keys.first == 0 || known->info().group == "pubsub") // shard channels are not keys
    return c.answer.error("ERR The command has no key arguments");
  if (!kv::complaint(&known->info(), called).empty())
    return c.answer.error("ERR Invalid number of arguments specified for command");
  const auto keys = kv::keys_of(known->info(), called);
  if (keys.empty() && !runs_script(known->info()))
    return c.answer.error("ERR Invalid arguments specified for command");
  c.answer.array(keys.size());
  for (const auto key : keys)
    c.answer.text(called[key]);
}

constexpr kv::command_info row(std::string_view name, int arity, std::string_view arguments,
                               std::string_view summary) {
  return {name, arity, kv::access::connection, {}, "server", arguments, summary};
}

constexpr own_command table[] = {
    {row("COMMAND", -1, "", "Returns details about all commands."), info},
    {row("COMMAND COUNT", 2, "", "Returns the number of commands."), count},
    {row("COMMAND DOCS", -2, "[command-name ...]", "Returns the documentation of commands."), docs},
    {row("COMMAND GETKEYS", -4, "command [arg ...]", "Extracts the keys from a command."), get_keys},
    {row("COMMAND INFO", -2, "[command-name ...]", "Returns details about the given commands."), info},
    {row("COMMAND LIST", -2, "[FILTERBY MODULE module-name | ACLCAT category | PATTERN pattern]",
         "Returns a list of command names."),
     list},
};

} // namespace

std::span<const own_command> command_commands() { return table; }

} // namespace troupe::redis
