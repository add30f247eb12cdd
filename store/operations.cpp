#include "store/operations.hpp"

#include "store/commands.hpp"
#include "store/oom.hpp"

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

/// Throws `command_error` before it modifies anything.
struct operation_executor {
  keyspace_state& state;
  std::size_t db_index;
  bool may_write;
  reply& out;

  void operator()(const cluster::run_command& op) const {
    const auto args = op.command.args();
    if (op.phase != blocking_phase::non_blocking)
      if (const auto* const info = find_command(args); info && !info->blocks_on.empty())
        state.blocking.phase = op.phase;
    state.is_out_of_memory = op.is_out_of_memory;
    execute(state, db_index, args, may_write && op.phase != blocking_phase::probe, out);
  }

  void operator()(const cluster::run_transaction& op) const {
    require_write();
    state.is_out_of_memory = op.is_out_of_memory;
    for (const auto& queued : op.commands)
      check_queued_command_oom(state, queued.command.args());
    const bool is_unchanged = std::ranges::all_of(op.watched, [this](const auto& watched) {
      return state.databases[watched.database].watch_version(watched.key) == watched.version;
    });
    if (!is_unchanged)
      return out.null_array();
    out.array(op.commands.size());
    for (const auto& queued : op.commands) {
      const bool is_read = is_read_command(queued.command);
      if (!is_read || !out.is_discarded()) // only the client's node executes the reads
        execute(state, queued.database, queued.command.args(), !is_read, out);
    }
  }

  void operator()(const cluster::watch_keys& op) const {
    if (op.assigns_versions)
      return assign_versions(op.keys.args());
    const auto& db = state.databases[db_index];
    out.array(op.keys.size());
    for (const auto key : op.keys.args())
      out.integer(db.find(key) ? static_cast<std::int64_t>(db.watch_version(key)) : 0);
  }

  void operator()(const cluster::get_limits&) const {
    out.map(std::size(named_limits));
    for (const auto& limit : named_limits) {
      out.bulk(limit.name);
      out.integer(static_cast<std::int64_t>(state.limits.*limit.value));
    }
  }

  void operator()(const cluster::set_limit& op) const {
    require_write();
    const auto* const limit = std::ranges::find_if(
        named_limits, [&](const named_limit& known) { return equals_ignore_case(op.name, known.name); });
    if (limit == std::end(named_limits))
      throw command_error{
          fmt::format("ERR unknown limit '{}'; TROUPE LIMITS lists them", op.name.substr(0, 128))};
    if (op.value < apply_limits::min_value || op.value > apply_limits::max_value)
      throw command_error{fmt::format("ERR {} must be between {} and {}", limit->name,
                                      apply_limits::min_value, apply_limits::max_value)};
    state.limits.*limit->value = op.value;
    out.ok();
  }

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
    out.array(keys.size());
    for (const auto key : keys)
      out.integer(static_cast<std::int64_t>(db.watch(key)));
  }
};

} // namespace

bool is_read_only(const cluster::operation& op) {
  if (const auto* const single = std::get_if<cluster::run_command>(&op))
    return single->phase == blocking_phase::probe || is_read_command(single->command);
  if (const auto* const watch = std::get_if<cluster::watch_keys>(&op))
    return !watch->assigns_versions;
  return std::holds_alternative<cluster::get_limits>(op);
}

blocking_state execute_operation(keyspace_state& state, cluster::database_index database,
                                 const cluster::operation& op, bool may_write, reply& out) {
  state.replicated.reset(state.limits);
  state.local.reset(state.limits);
  try {
    std::visit(operation_executor{state, database, may_write, out}, op);
  } catch (const command_error& error) {
    out.error(error.message);
  }
  state.is_out_of_memory = false;
  return std::exchange(state.blocking, {});
}

bool reads_expiring_key(const database& db, const cluster::operation& op, wall_time now) {
  if (db.next_expiry() > now)
    return false;
  const auto is_expiring = [&](std::string_view key) {
    const auto* const stored = db.find(key);
    return stored && stored->expires_at <= now;
  };
  if (const auto* const watch = std::get_if<cluster::watch_keys>(&op))
    return std::ranges::any_of(watch->keys.args(), is_expiring);
  const auto* const single = std::get_if<cluster::run_command>(&op);
  const auto args = single ? single->command.args() : arg_span();
  const auto* const info = find_command(args);
  if (!info || !validate_command(info, args).empty())
    return false;
  const auto keys = key_positions(*info, args);
  // A command without keys, such as DBSIZE, depends on all keys.
  return keys.empty() ||
         std::ranges::any_of(keys, [&](std::size_t position) { return is_expiring(args[position]); });
}

} // namespace troupe::store
