// Commands that no client can send: `actors/network/redis/` makes them.

#include "store/call.hpp"
#include "store/commands.hpp"
#include "store/numbers.hpp"
#include "store/oom.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::kv::internal {

namespace {

bool is_command(word_span words, std::string_view name) {
  const auto* const row = find_command(words);
  return row && row->name == name;
}

/// `.in DB COMMAND...`
void in(call& c) {
  const auto database = parse_integer(c[1]);
  if (!database || *database < 0 || *database >= std::int64_t{databases::count})
    throw refusal{"ERR DB index is out of range"};
  // One in another, and so on, would be carried out by ever more calls.
  if (is_command(c.from(2), ".IN") || is_command(c.from(2), ".TRANSACTION"))
    throw refusal{"ERR .in takes a client's command"};
  carry_out(c.all(), static_cast<std::size_t>(*database), c.from(2), c.may_write(), c.out);
}

/// One that a client can wait with. Else it is refused: one in another would be carried out by ever more
/// calls.
word_span waiting_command(const call& c) {
  const auto* const row = find_command(c.from(1));
  if (!row || row->waits_for.empty())
    throw refusal{"ERR only a command that waits is expected here"};
  return c.from(1);
}

/// `.look COMMAND...`
void look(call& c) {
  const auto words = waiting_command(c);
  c.all().attempt = attempt::look;
  c.carry_out(words, c.out);
  c.all().attempt = attempt::plain;
}

/// `.again COMMAND...`
void again(call& c) {
  const auto words = waiting_command(c);
  c.all().attempt = attempt::again;
  c.carry_out(words, c.out);
  c.all().attempt = attempt::plain;
}

/// `.versions KEY...`
void versions(call& c) {
  c.out.array(c.size() - 1);
  for (const auto key : c.from(1))
    c.out.integer(c.db().find(key) ? static_cast<std::int64_t>(c.db().watch_version(key)) : 0);
}

/// `.watch KEY...`
void watch(call& c) {
  const auto keys = c.from(1);
  const auto absent = std::count_if(keys.begin(), keys.end(), [&](auto key) { return !c.db().find(key); });
  if (static_cast<std::size_t>(absent) > watch_table::capacity)
    throw refusal{"ERR WATCH takes at most " + std::to_string(watch_table::capacity) +
                  " keys that do not exist"};
  c.out.array(keys.size());
  for (const auto key : keys)
    c.out.integer(static_cast<std::int64_t>(c.db().watch(key)));
}

/// `.oom COMMAND...`
void oom(call& c) {
  if (std::exchange(c.all().is_out_of_memory, true))
    throw refusal{"ERR .oom cannot be nested"};
  c.carry_out(c.from(1), c.out);
  c.all().is_out_of_memory = false;
}

/// `.limits`
void get_limits(call& command) {
  command.out.map(std::size(named_limits));
  for (const auto& limit : named_limits) {
    command.out.text(limit.name);
    command.out.integer(static_cast<std::int64_t>(command.all().limits.*limit.value));
  }
}

/// `.setlimit NAME VALUE`, effective from the next entry on.
void set_limit(call& command) {
  const auto* const limit =
      std::ranges::find_if(named_limits, [&](const named_limit& known) { return command.is(1, known.name); });
  if (limit == std::end(named_limits))
    throw refusal{fmt::format("ERR unknown limit '{}'; TROUPE LIMITS lists them", command[1].substr(0, 128))};
  const auto amount = command.natural(2);
  if (amount < apply_limits::min_value || amount > apply_limits::max_value)
    throw refusal{fmt::format("ERR {} must be between {} and {}", limit->name, apply_limits::min_value,
                              apply_limits::max_value)};
  command.all().limits.*limit->value = amount;
  command.out.ok();
}

/// Whether this command of a transaction produces nothing but a reply.
bool is_pure_read(word_span words) {
  const auto* row = find_command(words);
  if (row && row->name == ".IN" && words.size() > 2)
    row = find_command(words.subspan(2));
  return row && row->access == access::reads;
}

/// Takes words off the front of a transaction.
struct word_reader {
  word_span left;

  std::string_view next() {
    if (left.empty())
      throw refusal{"ERR .transaction ends too early"};
    const auto word = left.front();
    left = left.subspan(1);
    return word;
  }
  std::size_t count() {
    const auto n = parse_integer(next());
    if (!n || *n < 0)
      throw refusal{"ERR .transaction has no number where one is expected"};
    return static_cast<std::size_t>(*n);
  }
  word_span words(std::size_t n) {
    if (n == 0 || n > left.size())
      throw refusal{"ERR .transaction has a command of an impossible length"};
    const auto taken = left.first(n);
    left = left.subspan(n);
    return taken;
  }
};

/// `.transaction WATCHED (DB KEY VERSION)*WATCHED (COUNT WORD*COUNT)*`
void transaction(call& c) {
  word_reader rest{c.from(1)};
  bool is_unchanged = true;
  for (auto watched = rest.count(); watched > 0; --watched) {
    const auto database = rest.count();
    const auto key = rest.next();
    const auto version = rest.count();
    if (database >= databases::count)
      throw refusal{"ERR DB index is out of range"};
    is_unchanged = is_unchanged && c.all().all[database].watch_version(key) == version;
  }
  std::vector<word_span> commands;
  while (!rest.left.empty()) {
    commands.push_back(rest.words(rest.count()));
    if (is_command(commands.back(), ".TRANSACTION"))
      throw refusal{"ERR .transaction can't be in another"};
  }
  check_transaction_oom(c.all(), commands);
  if (!is_unchanged) {
    c.out.null_array();
    return;
  }
  c.out.array(commands.size());
  for (const auto words : commands) {
    if (!is_pure_read(words))
      c.carry_out(words, c.out);
    else if (!c.out.is_discarded())
      carry_out(c.all(), c.database_number(), words, false, c.out);
  }
}

constexpr command_info rows[] = {
    {".AGAIN",
     -2,
     access::frees,
     {},
     "internal",
     "command",
     "Carries out a command for a client that has waited with it.",
     again,
     false,
     false,
     {},
     false,
     2},
    {".IN",
     -3,
     access::reads,
     {},
     "internal",
     "database command",
     "Carries out a command in a database.",
     in},
    since(3, {".LIMITS", 1, access::reads, {}, "internal", "", "Returns the replicated limits.", get_limits}),
    {".LOOK",
     -2,
     access::reads,
     {},
     "internal",
     "command",
     "Says whether a command that waits would find something, and takes nothing.",
     look},
    since(3, {".OOM",
              -2,
              access::frees,
              {},
              "internal",
              "command",
              "Executes a script or transaction that was received beyond maxmemory.",
              oom}),
    since(3, {".SETLIMIT",
              3,
              access::frees,
              {},
              "internal",
              "name value",
              "Changes a replicated limit.",
              set_limit}),
    {".TRANSACTION",
     -2,
     access::writes,
     {},
     "internal",
     "watched [database key version ...] [count word ...]",
     "Carries out all of these commands, or none if a watched key has changed.",
     transaction},
    {".VERSIONS",
     -2,
     access::reads,
     {1, -1, 1},
     "internal",
     "key [key ...]",
     "Returns the version of each key, or 0 if it does not exist.",
     versions},
    since(3, {".WATCH",
              -2,
              access::frees,
              {1, -1, 1},
              "internal",
              "key [key ...]",
              "Returns the version of each key, and assigns one to keys that do not exist.",
              watch}),
};

} // namespace

} // namespace troupe::kv::internal

namespace troupe::kv {
std::span<const command_info> internal_commands() { return internal::rows; }
} // namespace troupe::kv
