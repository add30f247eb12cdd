#include "store/script_call.hpp"
#include "store/commands/waiting.hpp"

#include "store/commands.hpp"
#include "store/lua/meter.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

namespace troupe::kv {

namespace {

// ---- Connection commands. Each script run acts as a separate connection.

void ping(script_call&, word_span words, reply& out) {
  if (words.size() > 2)
    throw refusal::wrong_arity("ping");
  words.size() == 1 ? out.simple("PONG") : out.text(words[1]);
}

void echo(script_call&, word_span words, reply& out) { out.text(words[1]); }

void select(script_call& script, word_span words, reply& out) {
  const auto database = parse_integer(words[1]);
  if (!database)
    throw refusal::no_integer();
  if (*database < 0 || *database >= std::int64_t{databases::count})
    throw refusal{"ERR DB index is out of range"};
  script.select(static_cast<std::size_t>(*database));
  out.ok();
}

/// Replies with the timestamp of the log entry, so that all nodes agree.
void time(script_call& script, word_span, reply& out) {
  const auto now = script.unix_time_ms();
  out.array(2);
  out.text(std::to_string(now / 1000));
  out.text(std::to_string(now % 1000 * 1000));
}

struct connection_command {
  std::string_view name;
  int arity = 0;
  void (*run)(script_call&, word_span, reply&) = nullptr; ///< null if not allowed in scripts
};

constexpr connection_command connection_commands[] = {{"ECHO", 2, echo},
                                                      {"PING", -1, ping},
                                                      {"SELECT", 2, select},
                                                      {"TIME", 1, time},
                                                      {"ACL"},
                                                      {"AUTH"},
                                                      {"BLMOVE"},
                                                      {"BLPOP"},
                                                      {"BRPOP"},
                                                      {"BRPOPLPUSH"},
                                                      {"BZPOPMAX"},
                                                      {"BZPOPMIN"},
                                                      {"CLIENT"},
                                                      {"CLUSTER"},
                                                      {"CONFIG"},
                                                      {"DEBUG"},
                                                      {"DISCARD"},
                                                      {"EXEC"},
                                                      {"HELLO"},
                                                      {"MONITOR"},
                                                      {"MULTI"},
                                                      {"PSUBSCRIBE"},
                                                      {"PUNSUBSCRIBE"},
                                                      {"QUIT"},
                                                      {"REPLICAOF"},
                                                      {"RESET"},
                                                      {"ROLE"},
                                                      {"SAVE"},
                                                      {"SHUTDOWN"},
                                                      {"SSUBSCRIBE"},
                                                      {"SUBSCRIBE"},
                                                      {"SUNSUBSCRIBE"},
                                                      {"UNSUBSCRIBE"},
                                                      {"UNWATCH"},
                                                      {"WAIT"},
                                                      {"WATCH"}};

const connection_command* find_connection_command(std::string_view name) {
  const auto* const found = std::find_if(std::begin(connection_commands), std::end(connection_commands),
                                         [&](const auto& c) { return is_same_word(c.name, name); });
  return found == std::end(connection_commands) ? nullptr : found;
}

refusal unknown() { return {"ERR Unknown Redis command called from script"}; }
refusal not_allowed() { return {"ERR This Redis command is not allowed from script"}; }

} // namespace

script_call::~script_call() {
  for (auto& database : before_)
    database.let_go();
}

std::uint64_t script_call::carry_out(word_span words, reply& out) {
  const auto* const row = find_command(words);
  const bool is_plain = row && row->waits_for.empty();
  const auto* const other = is_plain ? nullptr : find_connection_command(words[0]);
  try {
    if (other && !other->run)
      throw not_allowed();
    if ((!row && !other) || (row && row->group == "internal"))
      throw unknown();
    if (row && row->group == "scripting")
      throw not_allowed();
    const auto arity = row ? row->arity : other->arity;
    if (arity > 0 ? words.size() != static_cast<std::size_t>(arity)
                  : words.size() < static_cast<std::size_t>(-arity))
      throw refusal{"ERR Wrong number of args calling Redis command from script"};
    if (other) {
      other->run(*this, words, out);
      return 0;
    }
    if (row->has_keys_behind_streams && can_wait(*row, words))
      throw refusal{fmt::format("ERR {} command is not allowed with BLOCK option from scripts", words[0])};
    if (changes_state(row->access) && !may_write_)
      throw refusal{"ERR Write commands are not allowed from read-only scripts."};
    if (denies_growth_ && row->access == access::writes)
      throw refusal{std::string(oom_error)};
    if (changes_state(row->access) && row->group != "pubsub")
      denies_growth_ = false; // a script must not fail halfway through its writes
  } catch (const refusal& r) {
    out.error(r.line);
    return 0;
  }
  const auto cost = cost_of_values(*row, words);
  try {
    changes_state(row->access) ? execute_write(*row, words, out) : execute(words, out);
  } catch (const refusal& error) {
    limit_error_ = error.line;
    script::running_meter->use_up();
  }
  return cost;
}

void script_call::execute(word_span words, reply& out) {
  std::size_t argument_bytes = 0; // one Lua string can be passed thousands of times
  for (const auto word : words)
    argument_bytes += word.size();
  if (argument_bytes > all_.limits.script_buffer_bytes)
    budget_.reject(script_buffer_limit);
  out.set_limit(all_.limits.script_buffer_bytes);
  const auto result = kv::carry_out(all_, database_, words, is_replicated_, out);
  if (result == exceeded::reply_limit)
    budget_.reject(script_buffer_limit);
  if (result == exceeded::budget) {
    std::string_view error = out.bytes();
    throw refusal{std::string(next_piece(error).value().text), true};
  }
}

void script_call::execute_write(const command_info& row, word_span words, reply& out) {
  remember();
  const auto stored_before = all_.around.net_stored_bytes;
  const auto budget_before = budget_.bytes_left();
  const auto undo_bytes = words.size() > 1 ? unmodified_string_bytes(words[1]) : 0;
  if (row.name == "APPEND" || row.name == "SETRANGE" || row.name == "SETBIT")
    budget_.require_memory(undo_bytes); // checked early: growing the copy needs three times its size
  execute(words, out);
  if (row.group == "pubsub") { // the subscriber count differs between nodes
    out.cut(0);
    out.integer(0);
  }
  // What a script stores is not bounded by the size of its request. The command may have charged a part.
  const auto growth = std::max<std::int64_t>(all_.around.net_stored_bytes - stored_before, 0);
  budget_.grow(budget_before - budget_.bytes_left(), static_cast<std::size_t>(growth));
  // The first write to a string copies it, for `rollback`.
  if (undo_bytes > 0 && unmodified_string_bytes(words[1]) == 0) {
    budget_.visit(0, undo_bytes);
    if (const auto* const changed = all_.all[database_].find(words[1]))
      budget_.allocate(std::min(undo_bytes, bytes_of(changed->value)));
    else if (row.name.starts_with("RENAME") || row.name == "MOVE")
      budget_.allocate(undo_bytes);
  }
}

std::uint64_t script_call::cost_of_values(const command_info& row, word_span words) const {
  if (!row.goes_through_values)
    return 0;
  const auto& database = all_.all[database_];
  std::uint64_t steps = 0;
  for (const auto n : keys_of(row, words))
    if (const auto* const i = database.find(words[n]))
      steps += script::meter::for_entry * elements_of(i->value) + bytes_of(i->value) / 8;
  return steps;
}

/// 0 if the key holds no string, or this script has written it.
std::size_t script_call::unmodified_string_bytes(std::string_view key) const {
  const auto* const found = all_.all[database_].find(key);
  return found && found->version <= initial_version_ && found->value.as<std::string>()
             ? bytes_of(found->value)
             : 0;
}

void script_call::remember() {
  if (before_.empty())
    before_ = all_.all;
}

void script_call::undo() {
  for (std::size_t n = 0; n < before_.size(); ++n)
    all_.all[n].swap(before_[n]);
}

void check_number_of_keys(const call& c) {
  const auto keys = c.integer(2);
  if (keys > static_cast<std::int64_t>(c.size()) - 3)
    throw refusal{"ERR Number of keys can't be greater than number of args"};
  if (keys < 0)
    throw refusal{"ERR Number of keys can't be negative"};
}

void run_script(call& c, script::job what, bool may_write, oom_policy policy) {
  if (c.all().is_out_of_memory && policy == oom_policy::deny)
    throw refusal{std::string(oom_error)};
  script_call commands(c, may_write, policy);
  const auto keys = static_cast<std::size_t>(c.integer(2));
  what.keys = c.from(3).first(keys);
  what.arguments = c.from(3 + keys);
  what.seed = c.all().seed ^ std::rotl(c.all().stream, 32) ^ std::rotl(c.context().scripts_started++, 48);
  what.call = [&](word_span words, reply& answer) { return commands.carry_out(words, answer); };
  if (c.all().engine.run(what, c.out) == script::engine::ending::stopped)
    commands.undo();
  if (!commands.limit_error().empty())
    throw refusal{commands.limit_error(), true};
}

} // namespace troupe::kv
