#include "store/script_session.hpp"
#include "store/commands/blocking.hpp"

#include "store/commands.hpp"
#include "store/lua/step_budget.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

namespace troupe::store {

namespace {

// ---- Connection commands. Each script run acts as a separate connection.

void ping(script_session&, arg_span args, reply& out) {
  if (args.size() > 2)
    throw command_error::wrong_arity("ping");
  args.size() == 1 ? out.simple("PONG") : out.bulk(args[1]);
}

void echo(script_session&, arg_span args, reply& out) { out.bulk(args[1]); }

void select(script_session& session, arg_span args, reply& out) {
  const auto database = parse_integer(args[1]);
  if (!database)
    throw command_error::not_an_integer();
  if (*database < 0 || *database >= std::int64_t{keyspace_state::db_count})
    throw command_error{"ERR DB index is out of range"};
  session.select(static_cast<std::size_t>(*database));
  out.ok();
}

/// Replies with the timestamp of the log entry, so that all nodes agree.
void time(script_session& session, arg_span, reply& out) {
  const auto now = session.unix_time_ms();
  out.array(2);
  out.bulk(std::to_string(now / 1000));
  out.bulk(std::to_string(now % 1000 * 1000));
}

/// A local command that scripts can call. It has a second handler here, because it acts on the session.
struct session_command {
  std::string_view name;
  int arity;
  void (*handler)(script_session&, arg_span, reply&);
};

constexpr session_command session_commands[] = {
    {"ECHO", 2, echo}, {"PING", -1, ping}, {"SELECT", 2, select}, {"TIME", 1, time}};

const session_command* find_session_command(std::string_view name) {
  for (const auto& candidate : session_commands)
    if (equals_ignore_case(candidate.name, name))
      return &candidate;
  return nullptr;
}

/// Whether Redis reports a local command as forbidden in scripts, rather than unknown. The store cannot
/// consult the rows of local commands: a script sees the error, so it must be the same wherever the log is
/// applied, also without a Redis protocol layer. A conformance test compares this list with those rows.
bool is_noscript_local_command(std::string_view name) {
  std::string_view names =
      "ACL AUTH BGREWRITEAOF BGSAVE CLIENT CLUSTER CONFIG DEBUG DISCARD EXEC FAILOVER HELLO LATENCY MODULE "
      "MONITOR MULTI PSUBSCRIBE PSYNC PUNSUBSCRIBE QUIT REPLICAOF RESET ROLE SAVE SHUTDOWN SLAVEOF "
      "SSUBSCRIBE SUBSCRIBE SUNSUBSCRIBE SYNC TROUPE UNSUBSCRIBE UNWATCH WAIT WATCH";
  while (!names.empty())
    if (equals_ignore_case(take_until(names, ' '), name))
      return true;
  return false;
}

command_error unknown_command_error() { return {"ERR Unknown Redis command called from script"}; }
command_error not_allowed_error() { return {"ERR This Redis command is not allowed from script"}; }

} // namespace

script_session::~script_session() {
  for (auto& database : rollback_state_)
    database.release();
}

std::uint64_t script_session::call(arg_span args, reply& out) {
  const auto* const info = find_command(args);
  const auto* const connection_info = info ? nullptr : find_session_command(args[0]);
  try {
    if (info ? info->has(command_flag::noscript) : is_noscript_local_command(args[0]))
      throw not_allowed_error();
    if (!info && !connection_info)
      throw unknown_command_error();
    const auto arity = info ? info->arity : connection_info->arity;
    if (arity > 0 ? args.size() != static_cast<std::size_t>(arity)
                  : args.size() < static_cast<std::size_t>(-arity))
      throw command_error{"ERR Wrong number of args calling Redis command from script"};
    if (connection_info) {
      connection_info->handler(*this, args, out);
      return 0;
    }
    if (info->has(command_flag::block_option) && can_block(*info, args))
      throw command_error{
          fmt::format("ERR {} command is not allowed with BLOCK option from scripts", args[0])};
    if (changes_state(*info) && !may_write_)
      throw command_error{"ERR Write commands are not allowed from read-only scripts."};
    if (denies_growth_ && info->has(command_flag::denyoom))
      throw command_error{std::string(oom_error)};
    if (info->has(command_flag::write))
      denies_growth_ = false; // a script must not fail halfway through its writes
  } catch (const command_error& error) {
    out.error(error.message);
    return 0;
  }
  const auto cost = linear_cost_steps(*info, args);
  try {
    changes_state(*info) ? execute_write(*info, args, out) : execute_checked(args, out);
  } catch (const command_error& error) {
    limit_error_ = error.message;
    lua::current_budget->exhaust();
  }
  return cost;
}

void script_session::execute_checked(arg_span args, reply& out) {
  std::size_t argument_bytes = 0; // one Lua string can be passed thousands of times
  for (const auto arg : args)
    argument_bytes += arg.size();
  if (argument_bytes > state_.limits.script_buffer_bytes)
    budget_.reject(script_buffer_limit);
  out.set_limit(state_.limits.script_buffer_bytes);
  const auto result = store::execute(state_, database_, args, is_replicated_, out);
  if (result == exceeded_limit::reply_limit)
    budget_.reject(script_buffer_limit);
  if (result == exceeded_limit::budget) {
    std::string_view error = out.bytes();
    throw command_error{std::string(next_token(error).value().text), true};
  }
}

void script_session::execute_write(const command_info& info, arg_span args, reply& out) {
  save_rollback_state();
  const auto stored_before = state_.shared.net_stored_bytes;
  const auto budget_before = budget_.bytes_left();
  const auto undo_bytes = args.size() > 1 ? unmodified_string_bytes(args[1]) : 0;
  if (info.has(command_flag::grows_in_place))
    budget_.require_memory(undo_bytes); // checked early: growing the copy needs three times its size
  execute_checked(args, out);
  // A script can store more data than its request contains. Charge the growth that the command has not
  // already charged.
  const auto growth = std::max<std::int64_t>(state_.shared.net_stored_bytes - stored_before, 0);
  budget_.grow(budget_before - budget_.bytes_left(), static_cast<std::size_t>(growth));
  // The first write to a string copies it, for `rollback`.
  if (undo_bytes > 0 && unmodified_string_bytes(args[1]) == 0) {
    budget_.charge_elements(0, undo_bytes);
    if (const auto* const changed = state_.databases[database_].find(args[1]))
      budget_.allocate(std::min(undo_bytes, value_bytes(changed->value)));
    else if (info.has(command_flag::moves_value))
      budget_.allocate(undo_bytes);
  }
}

std::uint64_t script_session::linear_cost_steps(const command_info& info, arg_span args) const {
  if (!info.has(command_flag::linear_cost))
    return 0;
  const auto& database = state_.databases[database_];
  std::uint64_t steps = 0;
  for (const auto position : key_positions(info, args))
    if (const auto* const stored = database.find(args[position]))
      steps += lua::step_budget::entry_cost * element_count(stored->value) + value_bytes(stored->value) / 8;
  return steps;
}

/// Returns the heap size of the key's string, or 0 if it is not a string or this script has already written
/// it.
std::size_t script_session::unmodified_string_bytes(std::string_view key) const {
  const auto* const found = state_.databases[database_].find(key);
  return found && found->version <= initial_version_ && found->value.as<std::string>()
             ? value_bytes(found->value)
             : 0;
}

void script_session::save_rollback_state() {
  if (rollback_state_.empty())
    rollback_state_ = state_.databases;
}

void script_session::rollback() {
  for (std::size_t n = 0; n < rollback_state_.size(); ++n)
    state_.databases[n].swap(rollback_state_[n]);
  state_.shared.events.roll_back(initial_events_);
}

void check_numkeys(const command_context& ctx) {
  const auto numkeys = ctx.integer_arg(2);
  if (numkeys > static_cast<std::int64_t>(ctx.size()) - 3)
    throw command_error{"ERR Number of keys can't be greater than number of args"};
  if (numkeys < 0)
    throw command_error{"ERR Number of keys can't be negative"};
}

void run_script(command_context& ctx, lua::invocation invocation, bool may_write, oom_policy policy) {
  if (ctx.state().is_out_of_memory && policy == oom_policy::deny)
    throw command_error{std::string(oom_error)};
  script_session session(ctx, may_write, policy);
  const auto numkeys = static_cast<std::size_t>(ctx.integer_arg(2));
  invocation.keys = ctx.args_from(3).first(numkeys);
  invocation.arguments = ctx.args_from(3 + numkeys);
  invocation.seed = ctx.state().rng_seed ^ std::rotl(ctx.state().rng_stream, 32) ^
                    std::rotl(ctx.context().scripts_started++, 48);
  invocation.call = [&](arg_span args, reply& out) { return session.call(args, out); };
  if (ctx.state().engine.run(invocation, ctx.out) == lua::engine::run_status::aborted)
    session.rollback();
  if (!session.limit_error().empty())
    throw command_error{session.limit_error(), true};
}

} // namespace troupe::store
