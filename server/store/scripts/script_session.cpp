#include "server/store/scripts/script_session.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>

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

void info(script_session& session, arg_span args, reply& out) {
  out.verbatim(session.host().info(args.subspan(1)));
}

/// Replies with the timestamp of the log entry, from which TTLs count. It stands still during a script.
void time(script_session& session, arg_span, reply& out) {
  const auto now = session.unix_time_ms();
  out.array(2);
  out.bulk(std::to_string(now / 1000));
  out.bulk(std::to_string(now % 1000 * 1000));
}

void lastsave(script_session& session, arg_span, reply& out) { out.integer(session.host().last_save_time()); }

/// WAIT and WAITAOF cannot block here, and no node has stored the script's writes yet.
void check_wait_arguments(arg_span args) {
  if (!std::ranges::all_of(args.subspan(1), [](auto arg) { return parse_integer(arg).has_value(); }))
    throw command_error::not_an_integer();
}

void wait(script_session&, arg_span args, reply& out) {
  check_wait_arguments(args);
  out.integer(0);
}

void waitaof(script_session&, arg_span args, reply& out) {
  check_wait_arguments(args);
  out.array(2);
  out.integer(0);
  out.integer(0);
}

/// A local command that scripts can call. It has a second handler here, because it acts on the session.
struct session_command {
  command_info info; ///< its name, arity and ACL categories
  void (*handler)(script_session&, arg_span, reply&);
};

constexpr command_info session_row(std::string_view name, int arity, command_flag flags, acl categories) {
  return {name, arity, nullptr, flags, no_keys, "", "", "", categories};
}

constexpr session_command session_commands[] = {
    {session_row("ECHO", 2, command_flag::fast, acl::connection), echo},
    {session_row("INFO", -1, command_flag::no_flags, acl::dangerous), info},
    {session_row("LASTSAVE", 1, command_flag::fast, acl::admin | acl::dangerous), lastsave},
    {session_row("PING", -1, command_flag::fast, acl::connection), ping},
    {session_row("SELECT", 2, command_flag::fast, acl::connection), select},
    {session_row("TIME", 1, command_flag::fast, acl::none), time},
    {session_row("WAIT", 3, command_flag::blocking, acl::connection), wait},
    {session_row("WAITAOF", 4, command_flag::blocking, acl::connection), waitaof}};

const session_command* find_session_command(std::string_view name) {
  for (const auto& candidate : session_commands)
    if (equals_ignore_case(candidate.info.name, name))
      return &candidate;
  return nullptr;
}

/// Whether Redis reports a local command as forbidden in scripts, rather than unknown. The rows of local
/// commands belong to a higher layer. A conformance test compares this list with those rows.
bool is_noscript_local_command(std::string_view name) {
  std::string_view names =
      "AUTH BGREWRITEAOF BGSAVE CLIENT CONFIG DEBUG DISCARD EXEC FAILOVER HELLO LATENCY MODULE "
      "MONITOR MULTI PSUBSCRIBE PSYNC PUNSUBSCRIBE QUIT REPLCONF REPLICAOF RESET ROLE SAVE SHUTDOWN SLAVEOF "
      "SSUBSCRIBE SUBSCRIBE SUNSUBSCRIBE SYNC TROUPE UNSUBSCRIBE UNWATCH WATCH";
  while (!names.empty())
    if (equals_ignore_case(take_until(names, ' '), name))
      return true;
  return false;
}

command_error not_allowed_error() { return {"ERR This Redis command is not allowed from script"}; }

std::string killed_error(arg_span command) {
  return fmt::format("ERR Script killed by user with {} KILL; this command had no effect",
                     kind_of_script(command) == cluster::script_kind::function ? "FUNCTION" : "SCRIPT");
}

void check_arity(int arity, arg_span args) {
  if (arity > 0 ? args.size() != static_cast<std::size_t>(arity)
                : args.size() < static_cast<std::size_t>(-arity))
    throw command_error{"ERR Wrong number of args calling command from script"};
}

} // namespace

script_session::script_session(const command_context& ctx, script_permissions permissions)
    : state_(ctx.state()), request_(existing(state_.running_request)), command_(ctx.args_from(0)),
      database_(ctx.db_index()), may_write_(permissions.may_write),
      may_cross_slots_(permissions.may_cross_slots),
      denies_growth_(state_.is_out_of_memory && permissions.on_oom != oom_policy::allow) {
  request_.context().restricted_user = state_.replicated.restricted_user;
  state_.meter.pause();
  host().set_in_lua(true);
}

script_session::~script_session() {
  host().set_in_lua(false);
  state_.meter.resume();
}

void script_session::declare_keys(arg_span keys) {
  if (state_.shard && !keys.empty())
    slot_ = cluster::slot_of(keys.front());
}

void script_session::select(std::size_t database) {
  if (state_.shard && database != 0)
    throw command_error{std::string(select_error)};
  database_ = database;
}

const command_info* script_session::find_row(arg_span args) const {
  const auto* const in_store = find_command(args);
  if (in_store && !in_store->has(command_flag::container)) // MEMORY has subcommands in both layers
    return in_store;
  if (const auto* const in_session = find_session_command(args[0]))
    return &in_session->info;
  auto* const frontend = host().frontend();
  const auto* const local =
      frontend && !is_noscript_local_command(args[0]) ? frontend->find_local_command(args) : nullptr;
  const bool is_store_help = in_store && local && local->has(command_flag::shared_row);
  return local && !is_store_help ? local : in_store;
}

void script_session::call(arg_span args, reply& out) {
  try {
    const auto* const info = find_row(args);
    if (!info)
      throw is_noscript_local_command(args[0]) ? not_allowed_error()
                                               : command_error{"ERR Unknown command called from script"};
    check_allowed(*info, args);
    check_argument_bytes(args);
    out.set_limit(memory_limit());
    if (info->handler) {
      request_.report(database_, args, info->has(command_flag::readonly));
      execute_in_store(*info, args, out);
    } else {
      execute_locally(*info, args, out);
      request_.report(database_, args, false);
    }
  } catch (const command_error& error) {
    if (error.is_over_limit)
      abort_error_ = error.message;
    out.truncate(0);
    out.error(error.message);
  }
}

void script_session::check_allowed(const command_info& info, arg_span args) {
  if (info.has(command_flag::noscript))
    throw not_allowed_error();
  check_arity(info.arity, args);
  authorize(info, args);
  if (changes_state(info) && !may_write_)
    throw command_error{"ERR Write commands are not allowed from read-only scripts."};
  if (state_.shard)
    check_slots(info, args);
  if (denies_growth_ && info.has(command_flag::denyoom))
    throw command_error{std::string(oom_error)};
  if (info.has(command_flag::write))
    denies_growth_ = false; // a script must not fail halfway through its writes
}

/// The errors are those of Redis. An unserved slot also aborts the script, as a limit does, because the slot
/// may have left since the client chose this shard.
void script_session::check_slots(const command_info& info, arg_span args) {
  request_slots used;
  used.add_command(info, args);
  if (used.is_crossed)
    throw command_error{
        fmt::format("ERR Command '{}' in script attempted to access keys that don't hash to the same slot",
                    display_name(info))};
  if (const auto unserved = find_misdirection(*state_.shard, used)) {
    if (state_.shard->access(unserved->slot) != cluster::slot_access::foreign)
      request_.misdirect(unserved->slot);
    throw command_error{
        "ERR Script attempted to access a non local key in a cluster node; this command had no effect", true};
  }
  if (!slot_)
    slot_ = used.slot;
  if (used.slot && used.slot != slot_ && !may_cross_slots_)
    throw command_error{"ERR Script attempted to access keys that do not hash to the same slot"};
}

void script_session::authorize(const command_info& info, arg_span args) {
  const auto& user = request_.context().restricted_user;
  if (auto denial = user ? check_permission(*user, info, args) : std::nullopt) {
    denial->context = cluster::denial_context::lua;
    request_.report(*denial);
    throw command_error{denial_error(*denial)};
  }
}

std::optional<bool> script_session::is_permitted(arg_span args) const {
  const auto* const row = find_row(args);
  if (!row && !is_noscript_local_command(args[0]))
    return std::nullopt;
  const auto& user = request_.context().restricted_user;
  return !user || (row && validate_command(row, args).empty() && !check_permission(*user, *row, args));
}

void script_session::check_argument_bytes(arg_span args) const {
  std::size_t argument_bytes = 0; // one Lua string can be passed thousands of times
  for (const auto arg : args)
    argument_bytes += arg.size();
  if (argument_bytes > memory_limit())
    throw_limit_error(state_.limits, script_memory_limit);
}

void script_session::execute_locally(const command_info& info, arg_span args, reply& out) {
  if (const auto* const in_session = find_session_command(args[0]))
    return in_session->handler(*this, args, out);
  const auto begin = out.begin_command();
  existing(host().frontend()).run_local_command(info, args, out);
  if (!out.end_command(begin))
    throw_limit_error(state_.limits, script_memory_limit);
}

void script_session::execute_in_store(const command_info& info, arg_span args, reply& out) {
  const auto exceeded = execute_metered(info, args, out);
  if (exceeded == exceeded_limit::reply_size)
    throw_limit_error(state_.limits, script_memory_limit);
  if (exceeded == exceeded_limit::request) {
    std::string_view error = out.bytes();
    throw command_error{std::string(next_token(error).value().text), true};
  }
}

/// Only the writes add up, because every node repeats them. The script's timeout bounds its reads.
exceeded_limit script_session::execute_metered(const command_info& info, arg_span args, reply& out) {
  /// Leaves Lua for the duration of one command.
  class command_scope {
   public:
    command_scope(script_session& session, bool is_write) : session_(session), meter_(session.state_.meter) {
      if (is_write)
        meter_.resume();
      else
        paused_ = std::exchange(meter_, meter(session.state_.shared.gauges, session.state_.limits));
      polls_before_ = meter_.polls();
      session_.host().set_in_lua(false);
    }
    command_scope(const command_scope&) = delete;
    command_scope& operator=(const command_scope&) = delete;
    ~command_scope() {
      session_.host().set_in_lua(true);
      session_.command_steps_ += element_steps * (1 + meter_.polls() - polls_before_);
      if (paused_)
        meter_ = *paused_;
      else
        meter_.pause();
    }

   private:
    script_session& session_;
    meter& meter_;
    std::optional<meter> paused_;
    std::uint64_t polls_before_ = 0;
  };

  const command_scope scope(*this, changes_state(info));
  if (!changes_state(info))
    return execute(state_, database_, args, false, request_.context(), out);
  const auto exceeded = request_.execute_write(database_, args, out);
  state_.meter.check();
  return exceeded;
}

bool script_session::should_abort(std::uint64_t steps) {
  if (!abort_error_.empty())
    return true;
  const auto& gauges = state_.shared.gauges;
  const auto used = gauges.heap_bytes() - heap_origin_;
  const auto progress = host().poll(command_, steps + std::exchange(command_steps_, 0));
  heap_origin_ = gauges.heap_bytes() - used; // the host may have run other actors
  elapsed_ = progress.elapsed;
  if (progress.is_killed)
    abort_error_ = killed_error(command_);
  else if (progress.elapsed >= std::chrono::milliseconds(state_.limits.script_time_ms))
    abort_error_ = limit_error(state_.limits, script_time_limit);
  else if (used > 0 && exceeds_budget(*gauges.budget, static_cast<std::uint64_t>(used), 0))
    abort_error_ = no_memory_error;
  return !abort_error_.empty();
}

void script_session::check_finished(lua::run_status status) const {
  if (!abort_error_.empty())
    throw command_error{abort_error_, true};
  if (state_.host->end_script())
    throw command_error{killed_error(command_), true};
  if (status != lua::run_status::finished)
    throw_limit_error(state_.limits, script_memory_limit);
}

void check_numkeys(const command_context& ctx) {
  const auto numkeys = ctx.integer_arg(2);
  if (numkeys > static_cast<std::int64_t>(ctx.size()) - 3)
    throw command_error{"ERR Number of keys can't be greater than number of args"};
  if (numkeys < 0)
    throw command_error{"ERR Number of keys can't be negative"};
}

void run_script(command_context& ctx, lua::invocation invocation, script_permissions permissions) {
  if (ctx.state().shard && !permissions.may_run_in_shard)
    throw command_error{"ERR Can not run script on cluster, 'no-cluster' flag is set."};
  if (ctx.state().is_out_of_memory && permissions.on_oom == oom_policy::deny)
    throw command_error{std::string(oom_error)};
  const auto numkeys = static_cast<std::size_t>(ctx.integer_arg(2));
  invocation.keys = ctx.args_from(3).first(numkeys);
  invocation.arguments = ctx.args_from(3 + numkeys);
  script_session session(ctx, permissions);
  session.declare_keys(invocation.keys);
  // An earlier script of the transaction may have used up the time.
  session.check_finished(session.should_abort(0) ? lua::run_status::interrupted
                                                 : ctx.state().engine.run(invocation, session, ctx.out));
}

} // namespace troupe::store
