#include "store/call.hpp"

#include "store/commands.hpp"
#include "store/numbers.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <unordered_set>

namespace troupe::kv {

refusal refusal::wrong_arity(std::string_view name) {
  return {fmt::format("ERR wrong number of arguments for '{}' command", name)};
}

refusal refusal::unknown_subcommand(std::string_view container, std::string_view subcommand) {
  std::string capitals(container);
  std::transform(capitals.begin(), capitals.end(), capitals.begin(), capital);
  return {fmt::format("ERR unknown subcommand '{}'. Try {} HELP.", subcommand.substr(0, 128), capitals)};
}

std::int64_t call::integer(std::size_t n) const {
  if (const auto parsed = parse_integer(words_[n]))
    return *parsed;
  throw refusal::no_integer();
}

std::size_t call::natural(std::size_t n) const {
  const auto parsed = parse_integer(words_[n]);
  if (!parsed || *parsed < 0)
    throw refusal{"ERR value is out of range, must be positive"};
  return static_cast<std::size_t>(*parsed);
}

double call::number(std::size_t n) const {
  if (const auto parsed = parse_number(words_[n]))
    return *parsed;
  throw refusal::no_number();
}

bool call::matches(std::string_view pattern, std::string_view text) {
  budget().spend(1);
  const auto before = matcher_.steps_used();
  const auto result = matcher_.matches(pattern, text);
  budget().record((matcher_.steps_used() - before) / 4);
  if (result)
    return *result;
  throw refusal{"ERR this pattern takes too long to match"};
}

std::string call::name() const { return shown_name(*find_command(words_)); }

std::uint64_t call::random(std::uint64_t bound) const {
  auto& rng = context().rng;
  if (!rng)
    rng.emplace(all_.seed, may_write_ ? all_.stream : ~all_.stream);
  return rng->below(bound);
}

void call::carry_out(word_span words, reply& answer) const {
  kv::carry_out(all_, database_, words, may_write_, answer);
}

void subcommand(call& c) {
  if (!c.is(1, "HELP"))
    throw refusal::unknown_subcommand(c[0], c[1]);
  const auto lines = help(find_command(c[0])->name);
  c.out.array(lines.size());
  for (const auto& line : lines)
    c.out.simple(line);
}

namespace {

/// Whether the command can turn valid UTF-8 into invalid UTF-8.
bool cuts_characters(const command_info& row) {
  static const auto all = [] {
    std::unordered_set<const command_info*> rows;
    for (const auto* const r : all_commands())
      if (r->group == "bitmap" || r->group == "hyperloglog" || r->group == "scripting" ||
          r->name == "GETRANGE" || r->name == "LCS" || r->name == "SETRANGE" || r->name == "SUBSTR")
        rows.insert(r);
    return rows;
  }();
  return all.contains(&row);
}

/// Lua has its own limit per run, so its steps are charged afterwards.
void run_scripting_command(const command_info& row, call& command) {
  command.budget().spend(1);
  const auto& engine = command.all().engine;
  const auto before = engine.steps_used();
  try {
    row.run(command);
  } catch (const refusal&) {
    command.budget().record(engine.steps_used() - before);
    throw;
  }
  command.budget().record(engine.steps_used() - before);
}

} // namespace

exceeded carry_out(databases& all, std::size_t database, word_span words, bool may_write, reply& out) {
  const auto* row = find_command(words);
  if (row && row->since > all.version)
    row = nullptr;
  const bool uses_lua = row && row->group == "scripting"; // no exception may pass through Lua
  const bool can_abort = row && row->access == access::reads && !uses_lua;
  const auto begin = out.begin_command(can_abort ? reply::on_overflow::abort : reply::on_overflow::finish);
  auto result = exceeded::none;
  try {
    if (auto line = complaint(row, words); !row || !line.empty())
      throw refusal{std::move(line)};
    const bool may_run = may_write || !changes_state(row->access) || !row->waits_for.empty();
    if (!row->run || !may_run)
      throw refusal{"ERR '" + shown_name(*row) + "' is not allowed in this context"};
    if (all.what == contents::text && cuts_characters(*row))
      throw refusal{"ERR '" + shown_name(*row) + "' is not supported in UTF-8 mode"};
    all.around.command = words;
    call c(all, database, words, may_write, out);
    uses_lua ? run_scripting_command(*row, c) : row->run(c);
  } catch (const refusal& r) {
    out.cut(begin);
    out.error(r.line);
    result = r.is_over_budget ? exceeded::budget : exceeded::none;
  } catch (const reply::too_large&) {
    result = exceeded::reply_limit;
  }
  return out.end_command(begin) ? result : exceeded::reply_limit;
}

} // namespace troupe::kv
