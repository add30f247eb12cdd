// Scripting commands: EVAL, EVALSHA and SCRIPT.

#include "store/call.hpp"
#include "store/commands.hpp"
#include "store/lua/sha1.hpp"
#include "store/numbers.hpp"
#include "store/script_call.hpp"

#include <fmt/format.h>

namespace troupe::kv::scripting {

namespace {

/// The optional first line of a script, such as `#!lua flags=no-writes`.
struct declaration {
  std::size_t size = 0; ///< 0 if there is no shebang
  bool may_write = true;
  oom_policy on_oom = oom_policy::check_first_write;
};

void read_flags(std::string_view flags, declaration& d) {
  constexpr std::string_view without_meaning_here[] = {"allow-stale", "no-cluster", "allow-cross-slot-keys"};
  while (!flags.empty()) {
    const auto flag = take_until(flags, ',');
    if (flag == "no-writes")
      d.may_write = false;
    if (flag == "no-writes" || flag == "allow-oom")
      d.on_oom = oom_policy::allow;
    else if (std::find(std::begin(without_meaning_here), std::end(without_meaning_here), flag) ==
             std::end(without_meaning_here))
      throw refusal{fmt::format("ERR Unexpected flag in script shebang: {}", flag)};
  }
}

declaration read_declaration(std::string_view body) {
  declaration d;
  if (!body.starts_with("#!"))
    return d;
  d.on_oom = oom_policy::deny;
  d.size = body.find('\n');
  if (d.size == body.npos)
    throw refusal{"ERR Invalid script shebang"};
  auto line = body.substr(0, d.size);
  if (const auto engine = take_until(line, ' '); engine != "#!lua")
    throw refusal{fmt::format("ERR Unexpected engine in script shebang: {}", engine)};
  while (!line.empty()) {
    constexpr std::string_view flags = "flags=";
    const auto option = take_until(line, ' ');
    if (option.starts_with(flags))
      read_flags(option.substr(flags.size()), d);
    else if (!option.empty())
      throw refusal{fmt::format("ERR Unknown lua shebang option: {}", option)};
  }
  return d;
}

/// Keeps the shebang's newline, so that line numbers in errors stay correct.
std::string_view program(std::string_view body) { return body.substr(read_declaration(body).size); }

/// Caches a script. Throws `command_error` if it does not compile.
void add(call& c, std::string_view sha1, std::string_view body, bool stays) {
  if (!c.all().scripts.find(sha1))
    if (auto problem = c.all().engine.complaint(sha1, program(body)); !problem.empty())
      throw refusal{std::move(problem)};
  if (c.may_write())
    c.all().scripts.add(sha1, body, stays);
}

void run(call& c, std::string_view sha1, std::string_view body, bool only_reads) {
  const auto declared = read_declaration(body);
  if (only_reads && declared.size > 0 && declared.may_write)
    throw refusal{"ERR Can not execute a script with write flag using *_ro command."};
  run_script(c, {sha1, body.substr(declared.size), {}, {}, 0, {}}, declared.may_write && !only_reads,
             declared.on_oom);
}

void eval(call& c, bool only_reads) {
  check_number_of_keys(c);
  const auto sha1 = script::sha1_hex(c[1]);
  if (!only_reads)
    add(c, sha1, c[1], false);
  run(c, sha1, c[1], only_reads);
}

std::string small_letters(std::string_view text) {
  std::string small(text);
  for (char& letter : small)
    letter = letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter;
  return small;
}

void evalsha(call& c, bool only_reads) {
  check_number_of_keys(c);
  const auto sha1 = small_letters(c[1]);
  const auto* const found = c.all().scripts.find(sha1);
  if (!found)
    throw refusal{"NOSCRIPT No matching script. Please use EVAL."};
  run(c, sha1, found->body.view(), only_reads);
}

void load(call& c) {
  const auto sha1 = script::sha1_hex(c[2]);
  add(c, sha1, c[2], true);
  c.out.text(sha1);
}

void exists(call& c) {
  c.out.array(c.size() - 2);
  for (const auto sha1 : c.from(2))
    c.out.integer(c.all().scripts.find(small_letters(sha1)) != nullptr);
}

void flush(call& c) {
  if (c.size() > 3 || (c.size() == 3 && !c.is(2, "SYNC") && !c.is(2, "ASYNC")))
    throw refusal{"ERR SCRIPT FLUSH only support SYNC|ASYNC option"};
  c.all().scripts = {};
  c.out.ok();
}

/// Commands execute serially, so no script can be running.
void kill(call&) { throw refusal{"NOTBUSY No scripts in execution right now."}; }

constexpr key_places counted_keys{2, -1, 1};

constexpr command_info rows[] = {
    {"EVAL", -3, access::frees, counted_keys, "scripting", "script numkeys [key ...] [arg ...]",
     "Runs a script.", [](call& c) { eval(c, false); }, true},
    {"EVAL_RO", -3, access::reads, counted_keys, "scripting", "script numkeys [key ...] [arg ...]",
     "Runs a read-only script.", [](call& c) { eval(c, true); }, true},
    {"EVALSHA", -3, access::frees, counted_keys, "scripting", "sha1 numkeys [key ...] [arg ...]",
     "Runs a cached script by its SHA1.", [](call& c) { evalsha(c, false); }, true},
    {"EVALSHA_RO", -3, access::reads, counted_keys, "scripting", "sha1 numkeys [key ...] [arg ...]",
     "Runs a cached read-only script by its SHA1.", [](call& c) { evalsha(c, true); }, true},
    {"SCRIPT",
     -2,
     access::reads,
     {},
     "scripting",
     "subcommand [arg ...]",
     "Manages the script cache.",
     subcommand},
    {"SCRIPT EXISTS",
     -3,
     access::reads,
     {},
     "scripting",
     "sha1 [sha1 ...]",
     "Reports for each SHA1 whether the script is cached.",
     exists},
    {"SCRIPT FLUSH",
     -2,
     access::frees,
     {},
     "scripting",
     "[ASYNC | SYNC]",
     "Empties the script cache.",
     flush},
    {"SCRIPT KILL",
     2,
     access::reads,
     {},
     "scripting",
     "",
     "Always fails: long-running scripts are aborted automatically.",
     kill},
    {"SCRIPT LOAD",
     3,
     access::frees,
     {},
     "scripting",
     "script",
     "Caches a script and returns its SHA1.",
     load},
};

} // namespace

} // namespace troupe::kv::scripting

namespace troupe::kv {

oom_policy script_oom_policy(const databases& all, word_span args) {
  auto body = args[1];
  if (is_same_word(args[0], "EVALSHA")) {
    const auto* const found = all.scripts.find(scripting::small_letters(args[1]));
    if (!found)
      return oom_policy::allow;
    body = found->body.view();
  }
  try {
    return scripting::read_declaration(body).on_oom;
  } catch (const refusal&) {
    return oom_policy::allow;
  }
}

std::span<const command_info> scripting_commands() { return scripting::rows; }
} // namespace troupe::kv
