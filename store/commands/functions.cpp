// Redis Functions: FCALL and FUNCTION.

#include "store/commands.hpp"
#include "store/lua/sha1.hpp"
#include "store/numbers.hpp"
#include "store/script_call.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::kv {

namespace functions {

namespace {

constexpr std::string_view no_writes = "no-writes";

/// The first line of a library, such as `#!lua name=orders`.
struct declaration {
  std::string_view name;
  std::size_t size = 0;

  explicit declaration(std::string_view code) : size(code.find('\n')) {
    if (!code.starts_with("#!"))
      throw refusal{"ERR Missing library metadata"};
    if (size == code.npos)
      throw refusal{"ERR Invalid library metadata"};
    auto line = code.substr(2, size - 2);
    const auto engine = take_until(line, ' ');
    while (!line.empty()) {
      constexpr std::string_view option = "name=";
      const auto part = take_until(line, ' ');
      if (part.empty())
        continue;
      if (!part.starts_with(option))
        throw refusal{fmt::format("ERR Invalid metadata value given: {}", part)};
      if (!name.empty())
        throw refusal{"ERR Invalid metadata value, name argument was given multiple times"};
      name = part.substr(option.size());
    }
    if (name.empty())
      throw refusal{"ERR Library name was not given"};
    if (!script::is_library_name(name))
      throw refusal{
          "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least "
          "one character long"};
    if (!is_same_word(engine, "lua"))
      throw refusal{fmt::format("ERR Engine '{}' not found", engine)};
  }
};

/// Keeps the shebang's newline, so that line numbers in errors stay correct.
std::string_view program(std::string_view code) { return code.substr(declaration(code).size); }

oom_policy oom_policy_of(const script::library_function& function) {
  const auto allows = [](const auto& flag) { return flag == no_writes || flag == "allow-oom"; };
  return std::any_of(function.flags.begin(), function.flags.end(), allows) ? oom_policy::allow
                                                                           : oom_policy::deny;
}

void fcall(call& c, bool only_reads) {
  const auto& libraries = c.all().libraries;
  const auto* const name = libraries.library_of(c[1]);
  if (!name)
    throw refusal{"ERR Function not found"};
  if (!parse_integer(c[2]))
    throw refusal{"ERR Bad number of keys provided"};
  check_number_of_keys(c);
  const auto library = *libraries.find(name->view()); // the copy keeps the code alive during the call
  const auto f = std::find_if(library.functions.begin(), library.functions.end(),
                              [&](const auto& function) { return function.name == c[1]; });
  const bool may_write = std::find(f->flags.begin(), f->flags.end(), no_writes) == f->flags.end();
  if (only_reads && may_write)
    throw refusal{"ERR Can not execute a script with write flag using *_ro command."};
  script::job what{library.id, program(library.code.view()), {}, {}, 0, {}};
  what.function = c[1];
  run_script(c, std::move(what), may_write, oom_policy_of(*f));
}

void load(call& c) {
  const bool replaces = c.size() == 4 && c.is(2, "REPLACE");
  if (c.size() != 3 && !replaces)
    throw refusal{fmt::format("ERR Unknown option given: {}", c[2])};
  c.out.text(load_library(c.all(), c[c.size() - 1], replaces));
}

void erase(call& c) {
  if (!c.all().libraries.erase(c[2]))
    throw refusal{"ERR Library not found"};
  c.out.ok();
}

void flush(call& c) {
  if (c.size() > 3 || (c.size() == 3 && !c.is(2, "SYNC") && !c.is(2, "ASYNC")))
    throw refusal{"ERR FUNCTION FLUSH only supports SYNC|ASYNC option"};
  c.all().libraries = {};
  c.out.ok();
}

/// Commands execute serially, so no function can be running.
void kill(call&) { throw refusal{"NOTBUSY No scripts in execution right now."}; }

void answer_function(call& c, const script::library_function& f) {
  c.out.map(3);
  c.out.text("name");
  c.out.text(f.name);
  c.out.text("description");
  f.description ? c.out.text(*f.description) : c.out.null();
  c.out.text("flags");
  c.out.set(f.flags.size());
  for (const auto& flag : f.flags)
    c.out.simple(flag);
}

void answer_library(call& c, const function_libraries::library_tree::entry& library, bool has_code) {
  c.out.map(has_code ? 4 : 3);
  c.out.text("library_name");
  c.out.text(library.key.view());
  c.out.text("engine");
  c.out.text("LUA");
  c.out.text("functions");
  c.out.array(library.value.functions.size());
  for (const auto& f : library.value.functions)
    answer_function(c, f);
  if (has_code) {
    c.out.text("library_code");
    c.out.text(library.value.code.view());
  }
}

void list(call& c) {
  bool has_code = false;
  std::optional<std::string_view> pattern;
  for (std::size_t n = 2; n < c.size(); ++n) {
    if (c.is(n, "WITHCODE") && !has_code)
      has_code = true;
    else if (!c.is(n, "LIBRARYNAME") || pattern)
      throw refusal{fmt::format("ERR Unknown argument {}", c[n])};
    else if (n + 1 == c.size())
      throw refusal{"ERR library name argument was not given"};
    else
      pattern = c[++n];
  }
  const auto& all = c.all().libraries.all();
  const auto is_wanted = [&](const auto& library) {
    return !pattern || c.matches(*pattern, library.key.view());
  };
  c.out.array(static_cast<std::size_t>(std::count_if(all.begin(), all.end(), is_wanted)));
  for (const auto& library : all)
    if (is_wanted(library))
      answer_library(c, library, has_code);
}

void stats(call& c) {
  const auto& libraries = c.all().libraries;
  c.out.map(2);
  c.out.text("running_script");
  c.out.null();
  c.out.text("engines");
  c.out.map(1);
  c.out.text("LUA");
  c.out.map(2);
  c.out.text("libraries_count");
  c.out.integer(static_cast<std::int64_t>(libraries.all().size()));
  c.out.text("functions_count");
  c.out.integer(static_cast<std::int64_t>(libraries.functions()));
}

constexpr key_places counted_keys{2, -1, 1};
constexpr key_places none{};

constexpr command_info rows[] = {
    {"FCALL", -3, access::frees, counted_keys, "scripting", "function numkeys [key ...] [arg ...]",
     "Calls a function.", [](call& c) { fcall(c, false); }, true},
    {"FCALL_RO", -3, access::reads, counted_keys, "scripting", "function numkeys [key ...] [arg ...]",
     "Calls a read-only function.", [](call& c) { fcall(c, true); }, true},
    {"FUNCTION", -2, access::reads, none, "scripting", "subcommand [arg ...]", "Manages function libraries.",
     subcommand},
    {"FUNCTION DELETE", 3, access::frees, none, "scripting", "library-name", "Deletes a library.", erase},
    {"FUNCTION FLUSH", -2, access::frees, none, "scripting", "[ASYNC | SYNC]", "Deletes all libraries.",
     flush},
    {"FUNCTION KILL", 2, access::reads, none, "scripting", "",
     "Always fails: long-running functions are aborted automatically.", kill},
    {"FUNCTION LIST", -2, access::reads, none, "scripting", "[LIBRARYNAME pattern] [WITHCODE]",
     "Lists libraries and their functions.", list},
    {"FUNCTION LOAD", -3, access::writes, none, "scripting", "[REPLACE] function-code",
     "Loads a library and returns its name.", load},
    {"FUNCTION STATS", 2, access::reads, none, "scripting", "", "Counts libraries and functions.", stats},
};

} // namespace

} // namespace functions

oom_policy function_oom_policy(const databases& all, std::string_view function_name) {
  if (const auto* const library = all.libraries.library_of(function_name))
    for (const auto& function : all.libraries.find(library->view())->functions)
      if (function.name == function_name)
        return functions::oom_policy_of(function);
  return oom_policy::allow;
}

std::string load_library(databases& all, std::string_view code, bool replaces) {
  const functions::declaration declared(code);
  const std::string name(declared.name);
  const auto* const old = all.libraries.find(name);
  if (old && !replaces)
    throw refusal{fmt::format("ERR Library '{}' already exists", name)};
  function_library fresh{text(code), "library " + script::sha1_hex(code), {}};
  if (auto problem = all.engine.load_library(fresh.id, code.substr(declared.size), fresh.functions);
      !problem.empty())
    throw refusal{std::move(problem)};
  if (fresh.functions.empty())
    throw refusal{"ERR No functions registered"};
  for (const auto& f : fresh.functions)
    if (const auto* const owner = all.libraries.library_of(f.name); owner && owner->view() != name)
      throw refusal{fmt::format("ERR Function {} already exists", f.name)};
  all.libraries.erase(name);
  all.libraries.add(name, std::move(fresh));
  return name;
}

std::span<const command_info> function_commands() {
  static constexpr auto rows = since(2, functions::rows);
  return rows;
}

} // namespace troupe::kv
