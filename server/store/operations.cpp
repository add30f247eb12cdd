#include "server/store/operations.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/execution/authorization.hpp"
#include "server/store/execution/oom.hpp"
#include "server/store/execution/redelivery.hpp"
#include "server/store/execution/savepoint.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/scripts/script_effects.hpp"
#include "server/store/slots/ownership.hpp"
#include "server/store/slots/shard_operations.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::store {

namespace {

static_assert(cluster::database_count == keyspace_state::db_count);

bool is_read_command(const command& request) {
  const auto* const info = find_command(request.args());
  return info && !changes_state(*info);
}

bool runs_lua(const command& request) {
  const auto* const info = find_command(request.args());
  return info && info->has(command_flag::runs_lua);
}

bool are_watched_keys_unchanged(const keyspace_state& state, const cluster::run_transaction& op) {
  return std::ranges::all_of(op.watched, [&](const auto& watched) {
    return state.databases[watched.database].watch_version(watched.key) == watched.version;
  });
}

/// As in Redis, one denied command aborts a transaction before it starts.
bool is_transaction_denied(const keyspace_state& state, const cluster::run_transaction& op) {
  return std::ranges::any_of(
      op.commands, [&](const auto& queued) { return is_denied_for_memory(state, queued.command.args()); });
}

std::string transaction_oom_error() {
  return fmt::format("EXECABORT Transaction discarded because of: {}", oom_error);
}

/// Returns the outcome of a command that would run Lua, if `check` throws.
/// @param check  gets the steps for matching patterns. Applying the entry does not repeat the check, so these
///   are not the replicated ones.
template <class Check>
std::optional<cluster::script_effects> deny_script(keyspace_state& state, const Check& check) {
  state.denials.clear();
  try {
    check(state.local.acl_steps_left);
    return std::nullopt;
  } catch (const command_error& error) {
    auto outcome = script_error(error.message);
    outcome.effects.assign(state.denials.begin(), state.denials.end());
    return outcome;
  }
}

/// Replies with the error if it returns false.
bool admit_queued(keyspace_state& state, cluster::user_id user, arg_span args, reply& out) {
  try {
    authorize_queued(state, user, args, state.replicated.acl_steps_left);
    return true;
  } catch (const command_error& error) {
    const auto begin = out.begin_command();
    out.error(error.message);
    out.end_command(begin);
    return false;
  }
}

void execute_queued(keyspace_state& state, const cluster::run_transaction& op, std::size_t position,
                    reply& out) {
  const auto& queued = op.commands[position];
  state.shared.events.set_position(position);
  if (queued.evaluated) {
    apply_effects(state, *queued.evaluated, out, position);
  } else if (!admit_queued(state, op.caller.user, queued.command.args(), out)) {
    return;
  } else if (!is_read_command(queued.command)) {
    execute(state, queued.database, queued.command.args(), true, state.replicated, out);
  } else if (!out.is_discarded()) { // only the client's node executes the reads
    execute(state, queued.database, queued.command.args(), false, state.local, out);
    if (op.report != cluster::command_report::none)
      state.shared.events.report({queued.database, queued.command, false, position});
  }
}

/// Returns the settings after the changes. Throws `command_error` if one is invalid.
settings_ptr changed_settings(const keyspace_state& state, std::span<const cluster::setting> changes,
                              bool only_if_unset = false) {
  if (changes.empty())
    return state.settings;
  auto changed = std::make_shared<replicated_settings>(*state.settings);
  for (const auto& [name, text] : changes)
    if (!(only_if_unset && changed->values().contains(name)) && !changed->set(name, text))
      throw command_error{fmt::format("ERR invalid value for the setting '{}'", name.substr(0, 128))};
  return changed;
}

/// Throws `command_error` if the request that is being tried has exceeded a limit.
void check_trial(keyspace_state& state, const reply& out) {
  state.meter.check();
  if (out.has_lost_output())
    throw_limit_error(state.limits, reply_limit);
}

/// Replaces each script with its effects. The other commands stay, and run again when the entry is applied.
cluster::operation evaluate_transaction(keyspace_state& state, cluster::run_transaction op, reply& out) {
  if (is_transaction_denied(state, op))
    return script_error(transaction_oom_error());
  std::size_t plain_bytes = 0;
  for (const auto& queued : op.commands)
    plain_bytes += runs_lua(queued.command) ? 0 : queued.command.total_bytes();
  if (!are_watched_keys_unchanged(state, op))
    return cluster::script_effects{{}, "*-1\r\n", cluster::reply_status::transaction_aborted};
  savepoint before(state);
  script_request scripts(state, op.report, plain_bytes);
  for (std::size_t position = 0; position < op.commands.size(); ++position) {
    if (auto& queued = op.commands[position]; runs_lua(queued.command)) {
      queued.evaluated = deny_script(state, [&](std::uint64_t& steps) {
        authorize_queued(state, op.caller.user, queued.command.args(), steps);
      });
      if (!queued.evaluated)
        queued.evaluated = scripts.evaluate(queued.database, queued.command.args());
      if (misdirection_of(*queued.evaluated))
        return std::move(*queued.evaluated);
      queued.command = {queued.command[0]};
      append_script_reply(*queued.evaluated, out);
    } else {
      execute_queued(state, op, position, out);
    }
    check_trial(state, out);
  }
  // The errors of aborted scripts and the framing are not counted above. They must not overflow an entry.
  constexpr std::size_t max_uncounted_bytes = 4 << 20;
  cluster::operation evaluated = std::move(op);
  if (cluster::size_of(evaluated) > script_effects_limit.max_value + max_uncounted_bytes)
    return script_error(limit_error(state.limits, script_effects_limit));
  before.release();
  return evaluated;
}

cluster::script_effects evaluate_script(keyspace_state& state, cluster::database_index database,
                                        const cluster::run_command& op) {
  const auto args = op.command.args();
  // Scripts check their own flags, after their arguments.
  if (!find_command(args)->has(command_flag::calls_script) && is_denied_for_memory(state, args))
    return script_error(oom_error);
  return script_request(state, op.report).evaluate(database, args);
}

/// Whether the command would return a stored string that is longer than `max-reply-size`. A cheap write has
/// no trial to find that out. The limit is replicated, so every node refuses it alike.
bool returns_long_string(const keyspace_state& state, std::size_t database, arg_span args) {
  const auto* const info = find_command(args);
  if (!info || info->group != "string" || info->version > state.version ||
      !validate_command(info, args).empty() ||
      (info->cost.counter ? info->cost.counter(args) : info->cost.elements) != one_string)
    return false;
  const auto stored = state.databases[database].find(args[1]);
  const auto text = stored ? stored->value.as<byte_string>() : std::nullopt;
  return text && text->size() > state.limits.reply_bytes;
}

enum class execution : unsigned char {
  read,  ///< on one node, under the limits
  trial, ///< on the leader, under the limits and a savepoint
  apply  ///< on every node, without limits
};

void start_read_limits(keyspace_state& state, reply& out) {
  state.meter = meter(state.shared.gauges, state.limits);
  out.set_limit(state.limits.reply_bytes);
  out.set_budget(*state.shared.gauges.budget);
}

/// Outside a trial, throws `command_error` only if it has modified nothing.
struct operation_executor {
  keyspace_state& state;
  cluster::database_index db_index;
  execution mode;
  reply& out;
  bool may_write = mode != execution::read;

  void run(const cluster::operation& op) const {
    authorize(state, op, state.replicated.acl_steps_left);
    if (state.shard)
      if (const auto misdirected = find_misdirection(state, db_index, op))
        return reply_misdirected(out, *misdirected);
    std::visit(*this, op);
  }

  void operator()(const cluster::run_command& op) const {
    const auto args = op.command.args();
    if (op.phase != blocking_phase::non_blocking)
      if (const auto* const info = find_command(args); info && !info->blocks_on.empty())
        state.blocking.phase = op.phase;
    const bool is_write = may_write && op.phase != blocking_phase::probe;
    if (!may_write && runs_lua(op.command))
      return run_read_only_script(op);
    if (is_write && is_denied_for_memory(state, args))
      throw command_error{std::string(oom_error)};
    if (is_write && returns_long_string(state, db_index, args))
      throw_limit_error(state.limits, reply_limit);
    state.may_hold_pop = is_write;
    execute(state, db_index, args, is_write, is_write ? state.replicated : state.local, out);
  }

  void run_read_only_script(const cluster::run_command& op) const {
    script_request script(state, op.report);
    execute(state, db_index, op.command.args(), false, state.local, out);
    if (const auto misdirected = script.misdirected()) {
      out.truncate(0);
      return reply_misdirected(out, *misdirected);
    }
    script.emit_reports();
  }

  void operator()(const cluster::run_transaction& op) const {
    require_write();
    // The leader has checked a transaction that it has evaluated.
    const bool is_evaluated =
        std::ranges::any_of(op.commands, [](const auto& queued) { return queued.evaluated.has_value(); });
    if (!is_evaluated && state.is_out_of_memory && is_transaction_denied(state, op))
      throw command_error{transaction_oom_error()};
    if (!are_watched_keys_unchanged(state, op)) {
      out.set_outcome(cluster::outcomes::transaction_aborted{});
      return out.null_array();
    }
    auto settings = changed_settings(state, op.settings);
    const bool has_writes =
        is_evaluated || !std::ranges::all_of(op.commands, is_read_command,
                                             &cluster::run_transaction::queued_command::command);
    const auto is_too_long = [&](const auto& queued) {
      return has_writes && !is_evaluated &&
             returns_long_string(state, queued.database, queued.command.args());
    };
    if (std::ranges::any_of(op.commands, is_too_long))
      throw_limit_error(state.limits, reply_limit);
    if (!has_writes && !out.is_discarded()) // it has had no trial, but nothing is lost if a read fails
      start_read_limits(state, out);
    out.array(op.commands.size());
    cluster::outcomes::transaction_executed executed;
    for (std::size_t position = 0; position < op.commands.size(); ++position) {
      const auto begin = out.bytes().size();
      if (!is_too_long(op.commands[position]))
        execute_queued(state, op, position, out);
      else if (mode == execution::trial)
        throw_limit_error(state.limits, reply_limit);
      else // an earlier command has renamed or extended the string
        out.error(limit_error(state.limits, reply_limit));
      if (mode == execution::trial)
        check_trial(state, out);
      else if (auto failure = out.failure_at(begin))
        executed.failures.emplace(position, std::move(*failure));
    }
    out.set_outcome(std::move(executed));
    if (!op.settings.empty() && may_change_settings(state, op.caller.user))
      state.use_settings(std::move(settings));
  }

  void operator()(const cluster::script_effects& op) const {
    require_write();
    apply_effects(state, op, out);
  }

  void operator()(const cluster::read_barrier&) const { out.ok(); }

  void operator()(const cluster::check_no_writes& op) const {
    const bool are_read_only = std::ranges::all_of(op.scripts, [this](const command& script) {
      return script.size() > 1 && has_no_writes_flag(state, script.args());
    });
    out.integer(are_read_only);
    out.set_outcome(cluster::outcomes::scripts_checked{are_read_only});
  }

  void operator()(const cluster::watch_keys& op) const {
    if (op.assigns_versions)
      return assign_versions(op.keys.args());
    const auto& db = state.databases[db_index];
    reply_with_versions(op.keys.args(),
                        [&](std::string_view key) { return db.find(key) ? db.watch_version(key) : 0; });
  }

  void operator()(const cluster::get_settings&) const {
    out.set_limit(reply::default_limit); // a low limit must not lock an operator out of CONFIG
    const auto values = state.settings->effective_values();
    out.map(values.size());
    for (const auto& [name, text] : values) {
      out.bulk(name);
      out.bulk(text);
    }
  }

  void operator()(const cluster::change_settings& op) const {
    require_write();
    auto changes = op.settings;
    const auto password = std::ranges::find(op.settings, default_password_setting, &cluster::setting::name);
    std::erase_if(changes, [](const auto& change) { return change.name == default_password_setting; });
    auto settings = changed_settings(state, changes, op.only_if_unset);
    if (password != op.settings.end())
      set_default_password(state, password->value);
    state.use_settings(std::move(settings));
    out.ok();
  }

  void operator()(const cluster::change_shard& op) const {
    require_write();
    apply_shard_change(state, op.change);
    out.ok();
  }

  void operator()(const cluster::relay_publication& op) const {
    require_write();
    const reply no_client;
    state.shared.events.publish(op.channel, op.message, false, no_client);
    out.ok();
  }

  void operator()(const cluster::settle_pops& op) const {
    require_write();
    settle(state, op);
    out.ok();
  }

  void operator()(const cluster::read_slot& op) const { reply_with_slot(state, op, out); }

  template <class Operation>
  void operator()(const Operation&) const {
    static_assert(cluster::is_administrative<Operation>);
    throw command_error{fmt::format("ERR {} is not a keyspace operation", Operation::type_name)};
  }

  void require_write() const {
    if (!may_write)
      throw command_error{"ERR this operation is not a read"};
  }

  /// See watch_table.hpp.
  void assign_versions(arg_span keys) const {
    require_write();
    auto& db = state.databases[db_index];
    const auto absent = std::ranges::count_if(keys, [&](auto key) { return !db.find(key); });
    if (static_cast<std::size_t>(absent) > watch_table::capacity)
      throw command_error{
          fmt::format("ERR WATCH takes at most {} keys that do not exist", watch_table::capacity)};
    reply_with_versions(keys, [&](std::string_view key) { return db.watch(key); });
  }

  /// The versions are also in the bytes, so that a trace shows them.
  template <class VersionOf>
  void reply_with_versions(arg_span keys, VersionOf version_of) const {
    cluster::outcomes::key_versions found;
    out.array(keys.size());
    for (const auto key : keys)
      out.integer(static_cast<std::int64_t>(found.versions.emplace_back(version_of(key))));
    out.set_outcome(std::move(found));
  }
};

void begin_request(keyspace_state& state, bool may_write) {
  state.replicated.reset();
  state.local.reset();
  state.is_read = !may_write;
  state.is_out_of_memory = may_write && exceeds_maxmemory(state);
}

/// Returns the outcome of a blocking command.
blocking_state end_request(keyspace_state& state) {
  state.meter = {};
  state.may_hold_pop = false;
  return std::exchange(state.blocking, {});
}

bool has_scripts(const cluster::operation& op) {
  if (const auto* const single = std::get_if<cluster::run_command>(&op))
    return runs_lua(single->command);
  const auto* const transaction = std::get_if<cluster::run_transaction>(&op);
  return transaction && std::ranges::any_of(transaction->commands, runs_lua,
                                            &cluster::run_transaction::queued_command::command);
}

/// Executes a write, and replaces its scripts with their effects.
void try_write(keyspace_state& state, cluster::database_index database, cluster::operation& op, reply& out) {
  if (!has_scripts(op)) {
    try {
      operation_executor{state, database, execution::trial, out}.run(op);
    } catch (const command_error& error) {
      if (error.is_over_limit) // any other error recurs when the entry is applied
        throw;
    }
  } else if (auto denied = deny_script(state, [&](std::uint64_t& steps) { authorize(state, op, steps); })) {
    op = std::move(*denied);
  } else if (const auto misdirected = state.shard ? find_misdirection(state, database, op) : std::nullopt) {
    op = misdirected_script(*misdirected);
  } else if (const auto* const single = std::get_if<cluster::run_command>(&op)) {
    auto script = evaluate_script(state, database, *single);
    append_script_reply(script, out);
    op = std::move(script);
  } else {
    auto& transaction = std::get<cluster::run_transaction>(op);
    auto settings = changed_settings(state, transaction.settings);
    op = evaluate_transaction(state, std::move(transaction), out);
    if (const auto* const evaluated = std::get_if<cluster::run_transaction>(&op); // it was not aborted
        evaluated && may_change_settings(state, evaluated->caller.user))
      state.use_settings(std::move(settings));
  }
}

} // namespace

bool is_read_only(const cluster::operation& op) {
  if (const auto* const single = std::get_if<cluster::run_command>(&op))
    return single->phase == blocking_phase::probe || is_read_command(single->command);
  if (const auto* const watch = std::get_if<cluster::watch_keys>(&op))
    return !watch->assigns_versions;
  if (std::holds_alternative<cluster::read_barrier>(op) ||
      std::holds_alternative<cluster::check_no_writes>(op))
    return true;
  return std::holds_alternative<cluster::get_settings>(op) || std::holds_alternative<cluster::read_slot>(op);
}

cluster::operation evaluate_operation(keyspace_state& state, cluster::database_index database,
                                      cluster::operation op) {
  begin_request(state, true);
  const auto limits = state.limits; // a transaction can change them, for the requests after it
  const std::uint64_t bytes_before = used_bytes(state);
  const auto held_before = state.pops.used_bytes();
  savepoint before(state);
  state.meter =
      meter(state.shared.gauges, limits, limits.maxmemory - std::min(limits.maxmemory, bytes_before));
  reply out;
  out.set_limit(limits.reply_bytes);
  try {
    state.meter.check(); // starts its clock
    try_write(state, database, op, out);
    check_trial(state, out);
    // Held elements are on their way out, and a full store must let its queues drain.
    if (const std::uint64_t bytes = used_bytes(state) - state.pops.used_bytes() + held_before;
        bytes > bytes_before) {
      state.meter.check_data_growth(bytes - bytes_before);
      if (limits.maxmemory > 0 && bytes > limits.maxmemory + limits.memory_bytes)
        throw command_error{std::string(hard_limit_error)};
    }
    before.release();
  } catch (const command_error& error) {
    op = script_error(error.message);
  }
  end_request(state);
  state.denials.clear(); // they are reported when the entry is applied
  return op;
}

blocking_state execute_operation(keyspace_state& state, cluster::database_index database,
                                 const cluster::operation& op, bool may_write, reply& out) {
  begin_request(state, may_write);
  if (may_write)
    out.set_limit(SIZE_MAX); // the write is cheap, or its trial has built this reply
  else
    start_read_limits(state, out);
  try {
    operation_executor{state, database, may_write ? execution::apply : execution::read, out}.run(op);
  } catch (const command_error& error) {
    out.error(error.message);
  }
  return end_request(state);
}

} // namespace troupe::store
