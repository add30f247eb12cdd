#include "server/store/keyspace.hpp"

#include "server/store/dispatch/commands.hpp"
#include "server/store/execution/oom.hpp"
#include "server/store/execution/retention_gauge.hpp"
#include "server/store/operations.hpp"
#include "server/store/snapshots/snapshot_loader.hpp"
#include "server/store/snapshots/snapshot_serializer.hpp"

#include <algorithm>
#include <utility>

namespace troupe::store {

namespace {

/// Keys expired and elements freed before and after each entry, so that the lazy-free queue keeps up with
/// writes.
constexpr std::size_t frees_before_entry = 64;
constexpr std::size_t frees_after_entry = 4096;
/// An entry frees one more for each time that it allocates this much. Expired and deleted data does not count
/// towards `maxmemory`, so large writes must not replace it faster than it is freed.
constexpr std::size_t added_bytes_per_free = 16;

/// Expired hash fields that each entry reclaims per database, and the growth for which it reclaims one more.
/// These are part of the log's semantics.
constexpr std::size_t fields_per_entry = 1000;
constexpr std::size_t added_bytes_per_field = 64;

/// What a script has left in the log is not classified.
bool is_cheap(const cluster::operation& op) {
  const auto* const transaction = std::get_if<cluster::run_transaction>(&op);
  const auto is_script = [](const auto& queued) { return queued.evaluated.has_value(); };
  return !std::holds_alternative<cluster::script_effects>(op) &&
         !(transaction && std::ranges::any_of(transaction->commands, is_script)) &&
         !classify_write(op).needs_trial;
}

/// Scripts, and the BY and GET patterns of SORT_RO.
bool reads_undeclared_keys(const command& request) {
  const auto* const info = find_command(request.args());
  return info && info->has(command_flag::runs_lua | command_flag::follows_patterns);
}

} // namespace

result keyspace::apply(const entry_stamp& entry, cluster::database_index database,
                       const cluster::operation& op, const output_options& options) {
  reply out;
  retention_gauge retention(state_, out);
  begin_entry(entry.time, options, out);
  use_stamp(entry);
  make_room_for(op);
  retention.begin_commands();
  const auto bytes_before = state_.allocated_bytes();
  auto outcome = run(database, op, true, options, out);
  const auto growth = std::max(state_.allocated_bytes(), bytes_before) - bytes_before;
  // A write that replaces a large value frees it lazily, so the heap grows although the data does not.
  const auto heap_growth = std::max<std::int64_t>(retention.heap_growth(), 0);
  outcome.events = finish_entry(std::max(growth, static_cast<std::size_t>(heap_growth)));
  outcome.allocated_bytes = std::max(growth, retention.finish(outcome));
  return outcome;
}

/// The first argument of most writes is their key. A wrong guess only wastes a little time.
void keyspace::prefetch(std::span<const cluster::log_payload> writes) const {
  if (writes.size() < 2)
    return;
  const auto database = writes.front().database;
  std::vector<hashed_key_view> keys;
  keys.reserve(writes.size());
  for (const auto& write : writes)
    if (const auto* const single = std::get_if<cluster::run_command>(&write.operation);
        single && single->command.size() > 1 && write.database == database)
      keys.push_back(state_.databases[database].hashed(single->command[1]));
  state_.databases[database].items().prefetch(keys);
}

cluster::operation keyspace::evaluate(const entry_stamp& entry, cluster::database_index database,
                                      cluster::operation op) {
  const reply none;
  retention_gauge retention(state_, none);
  begin_entry(entry.time, {}, none);
  use_stamp(entry);
  make_room_for(op);
  retention.begin_commands();
  auto evaluated = evaluate_operation(state_, database, std::move(op));
  finish_entry();
  return evaluated;
}

std::vector<event> keyspace::advance_time(wall_time now, const output_options& options) {
  const reply none;
  retention_gauge retention(state_, none);
  is_expiry_held_ = options.holds_expiry;
  begin_entry(now, options, none);
  result outcome{.events = finish_entry()};
  is_expiry_held_ = false;
  retention.finish(outcome);
  return std::move(outcome.events);
}

std::vector<event> keyspace::reclaim_expired(const output_options& options) {
  const reply none;
  state_.shared.events.begin(options, none);
  expire_and_free(frees_after_entry);
  return state_.shared.events.finish();
}

result keyspace::read(cluster::database_index database, const cluster::operation& op, wall_time now,
                      const output_options& options) {
  const auto log_time = std::exchange(state_.shared.now, std::max(state_.shared.now, now));
  state_.rng_seed = ++read_count_;
  reply out;
  auto outcome = run(database, op, false, options, out);
  state_.shared.now = log_time;
  if (!state_.shared.events.is_empty()) // the commands of a read-only script
    outcome.events = state_.shared.events.finish();
  return outcome;
}

void keyspace::use_stamp(const entry_stamp& entry) {
  constexpr unsigned offset_shift = 56; // no index gets this large
  state_.rng_seed = entry.index.value ^ (std::uint64_t{entry.offset} << offset_shift);
  state_.rng_stream = entry.term.value;
  state_.entry_index = entry.index;
  state_.entry_session = entry.session;
}

void keyspace::begin_entry(wall_time now, const output_options& options, const reply& out) {
  state_.shared.events.begin(options, out);
  const bool has_time_advanced = now > state_.shared.now;
  if (has_time_advanced && options.wants_modified_keys && state_.shared.earliest_expiry <= now)
    for (const auto& database : state_.client_databases())
      database.report_expiring(now);
  if (has_time_advanced)
    state_.shared.now = now;
  if (expire_fields(fields_per_entry))
    bytes_at_backlog_ = used_bytes();
  if (has_time_advanced)
    expire_and_free(frees_before_entry);
  else // the common case: no further keys have expired
    state_.shared.lazy_free.drain(frees_before_entry);
}

std::vector<event> keyspace::finish_entry(std::size_t added_bytes) {
  if (const auto before = std::exchange(bytes_at_backlog_, std::nullopt))
    expire_fields((std::max(used_bytes(), *before) - *before) / added_bytes_per_field);
  expire_and_free(frees_after_entry + added_bytes / added_bytes_per_free);
  return state_.shared.events.finish();
}

result keyspace::run(cluster::database_index database, const cluster::operation& op, bool may_write,
                     const output_options& options, reply& out) {
  if (!options.needs_reply)
    out.discard();
  auto blocking = execute_operation(state_, database, op, may_write, out);
  auto outcome = out.take_outcome();
  return {.reply = out.take(),
          .outcome = std::move(outcome),
          .status = blocking.status,
          .resolved = std::move(blocking.resolved),
          .denials = std::exchange(state_.denials, {})};
}

bool keyspace::needs_expiry(cluster::database_index database, const cluster::operation& op,
                            wall_time now) const {
  if (state_.shared.earliest_expiry > now || now <= state_.shared.now)
    return false;
  const auto* const single = std::get_if<cluster::run_command>(&op);
  if (single && reads_undeclared_keys(single->command))
    return std::ranges::any_of(state_.client_databases(),
                               [&](const auto& db) { return db.next_expiry() <= now; });
  const auto& db = state_.databases[database];
  if (db.next_expiry() > now)
    return false;
  if (std::holds_alternative<cluster::read_slot>(op))
    return true;
  const auto is_expiring = [&](std::string_view key) {
    const auto stored = db.find(key);
    const auto* const fields = stored ? stored->value.as<hash>() : nullptr;
    return (stored && stored->expires_at <= now) || (fields && fields->next_expiry(state_.shared.now) <= now);
  };
  if (const auto* const watch = std::get_if<cluster::watch_keys>(&op))
    return std::ranges::any_of(watch->keys.args(), is_expiring);
  const auto args = single ? single->command.args() : arg_span();
  const auto* const info = find_command(args);
  if (!info || !validate_command(info, args).empty())
    return false;
  const auto keys = key_positions(*info, args);
  // A command without keys, such as DBSIZE, depends on all keys.
  return keys.empty() ||
         std::ranges::any_of(keys, [&](std::size_t position) { return is_expiring(args[position]); });
}

wall_time keyspace::next_expiry() const {
  auto next = max_wall_time;
  for (const auto& database : state_.databases)
    next = std::min(next, database.next_expiry());
  return next;
}

std::unique_ptr<snapshot_writer> keyspace::take_snapshot() {
  return std::make_unique<snapshot_serializer>(
      state_, std::make_unique<keyspace_view>(state_.databases, &state_.shared));
}

std::unique_ptr<snapshot_writer> keyspace::take_backup() {
  const provisional_return returned(state_);
  // A complete copy is the only one from the release of its slot until the acquisition.
  const bool has_copy = state_.shard && state_.shard->incoming && state_.shard->incoming->is_complete;
  auto keys = has_copy ? std::make_unique<keyspace_view>(state_.databases, &state_.shared) : open_view();
  auto writer = std::make_unique<snapshot_serializer>(state_, std::move(keys));
  writer->isolate_shard();
  return writer;
}

std::unique_ptr<keyspace_view> keyspace::open_view() {
  const provisional_return returned(state_);
  return std::make_unique<keyspace_view>(state_.client_databases(), &state_.shared);
}

std::unique_ptr<raft::snapshot_reader> keyspace::make_snapshot_reader() const {
  return std::make_unique<snapshot_loader>();
}

void keyspace::load_snapshot(raft::snapshot_reader& reader) {
  expects(!state_.shared.undo.is_active());
  auto& loaded = static_cast<snapshot_loader&>(reader).result();
  state_.shared.now = loaded.shared.now;
  state_.shared.last_version = loaded.shared.last_version;
  state_.shared.earliest_expiry = loaded.shared.earliest_expiry;
  state_.shared.watches = std::move(loaded.shared.watches);
  state_.shared.is_sharded = loaded.shared.is_sharded;
  state_.shard = std::move(loaded.shard);
  state_.scripts = std::move(loaded.scripts);
  state_.libraries = std::move(loaded.libraries);
  state_.pops = std::move(loaded.pops);
  state_.users = std::move(loaded.users);
  state_.use_settings(loaded.settings);
  for (std::size_t n = 0; n < keyspace_state::db_count; ++n) {
    state_.databases[n].clear();
    state_.databases[n].swap_contents(loaded.databases[n]);
  }
}

void keyspace::discard_keys() {
  for (auto* const view : state_.shared.views)
    view->drop();
  state_.scripts = {};
  state_.libraries = {};
  state_.pops = {};
  for (auto& database : state_.databases)
    database.clear();
}

bool keyspace::free_step() {
  const bool has_work = !state_.shared.lazy_free.empty();
  const reply none;
  retention_gauge retention(state_, none);
  state_.shared.lazy_free.drain(frees_after_entry);
  retention.finish();
  return has_work;
}

/// Deleted and expired data does not count towards `maxmemory`, but keeps its memory until it is freed. A
/// write that is not cheap may use all the room below `maxmemory` at once, and `max-request-memory` besides,
/// so it cannot wait for that.
void keyspace::make_room_for(const cluster::operation& op) {
  const auto& queue = state_.shared.lazy_free;
  if ((queue.empty() && !can_reclaim_expired()) || is_cheap(op))
    return;
  const auto maxmemory = state_.limits.maxmemory;
  const auto room = maxmemory - std::min<std::uint64_t>(maxmemory, used_bytes());
  while (state_.shared.gauges.budget->level_after(room + state_.limits.memory_bytes) != memory_level::ok) {
    const auto bytes_before = state_.allocated_bytes();
    expire_and_free(frees_after_entry);
    if (queue.empty() && state_.allocated_bytes() == bytes_before)
      return;
  }
}

/// Expired keys are invisible, so reclaiming them under a savepoint would be wasted work.
bool keyspace::can_reclaim_expired() const {
  return state_.shared.earliest_expiry <= state_.shared.now && !state_.shared.undo.is_active() &&
         !is_expiry_held_;
}

void keyspace::expire_and_free(std::size_t max_count) {
  if (can_reclaim_expired()) {
    state_.shared.earliest_expiry = max_wall_time;
    for (auto& database : state_.databases)
      state_.shared.earliest_expiry =
          std::min(state_.shared.earliest_expiry, database.active_expire(max_count));
  }
  state_.shared.lazy_free.drain(max_count);
}

bool keyspace::expire_fields(std::size_t max_fields) {
  if (state_.shared.earliest_expiry > state_.shared.now)
    return false;
  bool has_backlog = false;
  for (auto& database : state_.databases) {
    database.expire_fields(max_fields);
    has_backlog |= database.has_overdue_fields(state_.shared.now);
  }
  return has_backlog;
}

key_info keyspace::peek(std::size_t database, std::string_view key) const {
  const auto stored = state_.databases[database].find(key);
  return stored ? key_info{type_name(stored->value), element_count(stored->value), stored->version}
                : key_info();
}

std::size_t keyspace::used_bytes() const { return store::used_bytes(state_); }

keyspace_data::keyspace_data() {
  for (std::size_t n = 0; n < db_count; ++n)
    databases.emplace_back(shared, n);
}

keyspace_data::~keyspace_data() = default;

std::size_t keyspace_data::allocated_bytes() const {
  auto sum = pops.used_bytes();
  for (const auto& database : databases)
    sum += database.allocated_bytes();
  return sum;
}

keyspace::keyspace(std::uint32_t max_version) : max_version_(max_version) { use_version(max_version); }

std::unique_ptr<slot_exporter> keyspace::export_slot(cluster::hash_slot slot, std::size_t chunk_bytes) {
  return std::make_unique<slot_exporter>(state_, slot, chunk_bytes);
}

} // namespace troupe::store
