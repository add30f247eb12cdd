#include "keyspace/call.hpp"

#include "keyspace/commands.hpp"
#include "keyspace/numbers.hpp"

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
  if (const auto result = matcher_.matches(pattern, text))
    return *result;
  throw refusal{"ERR this pattern takes too long to match"};
}

std::string call::name() const { return shown_name(*find_command(words_)); }

std::uint64_t call::random(std::uint64_t bound) const {
  if (!all_.chance)
    all_.chance.emplace(all_.seed, all_.stream);
  return all_.chance->below(bound);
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

/// Whether it may make something of UTF-8 that is none.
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

} // namespace

void carry_out(databases& all, std::size_t database, word_span words, bool may_write, reply& out) {
  const auto* row = find_command(words);
  if (row && row->since > all.version)
    row = nullptr;
  const auto begin = out.bytes().size();
  try {
    if (auto line = complaint(row, words); !row || !line.empty())
      throw refusal{std::move(line)};
    const bool may_run = may_write || !changes_state(row->access) || !row->waits_for.empty();
    if (!row->run || !may_run)
      throw refusal{"ERR '" + shown_name(*row) + "' can't be carried out here"};
    if (all.what == contents::text && cuts_characters(*row))
      throw refusal{"ERR '" + shown_name(*row) + "' works on bytes, and here everything has to be text"};
    all.around.command = words;
    call c(all, database, words, may_write, out);
    row->run(c);
    if (out.is_full())
      throw refusal::too_long();
  } catch (const refusal& r) {
    out.cut(begin);
    out.error(r.line);
  }
}

} // namespace troupe::kv
