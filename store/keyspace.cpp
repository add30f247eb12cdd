#include "store/keyspace.hpp"

#include "protocol/stable_hasher.hpp"
#include "store/commands.hpp"
#include "store/numbers.hpp"
#include "store/snapshot_loader.hpp"

#include <algorithm>
#include <utility>

namespace troupe::store {

namespace {

/// Elements freed per command, so that the lazy-free queue keeps up with writes, and per `lazy_free_step`.
constexpr std::size_t frees_per_command = 64;
constexpr std::size_t frees_per_step = 4096;
/// The checksum is computed over the snapshot encoding, in chunks of this size.
constexpr std::size_t checksum_chunk_bytes = 64 << 10;

/// A command with its internal prefix `.in DB`, if any, resolved to a database index.
struct resolved_command {
  const command_info* info; ///< null for an unknown command
  std::size_t database;
  arg_span args;

  explicit resolved_command(arg_span request_args)
      : info(find_command(request_args)), database(0), args(request_args) {
    if (!info || info->name != ".IN" || request_args.size() < 3)
      return;
    const auto index = parse_integer(request_args[1]);
    database = index && *index >= 0 && *index < std::int64_t{keyspace_state::db_count}
                   ? static_cast<std::size_t>(*index)
                   : 0;
    args = request_args.subspan(2);
    info = find_command(args);
  }
};

} // namespace

bool keyspace::is_read(const troupe::command& request) const {
  const auto args = request.args();
  const resolved_command resolved(args);
  return resolved.info && !changes_state(*resolved.info);
}

std::string keyspace::apply(const troupe::command& request, const apply_context& context) {
  advance_time(context.time);
  state_.rng_seed = context.index.value;
  state_.rng_stream = context.term.value;
  return execute_request(request, true, context.needs_reply);
}

std::string keyspace::execute_request(const troupe::command& request, bool may_write, bool needs_reply) {
  state_.replicated.reset(state_.limits);
  state_.local.reset(state_.limits);
  reply out;
  if (!needs_reply)
    out.discard();
  else if (state_.shared.observer)
    out.set_limit(state_.shared.observer->max_reply_bytes());
  execute(state_, 0, request.args(), may_write, out);
  return needs_reply ? out.take() : "_\r\n";
}

std::string keyspace::read(const troupe::command& request, wall_time now) {
  const auto log_time = std::exchange(state_.shared.now, std::max(state_.shared.now, now));
  state_.rng_seed = ++read_count_;
  auto encoded_reply = execute_request(request, false, true);
  state_.shared.now = log_time;
  return encoded_reply;
}

bool keyspace::needs_expiry(const troupe::command& request, wall_time now) const {
  const auto args = request.args();
  const resolved_command resolved(args);
  const auto& database = state_.databases[resolved.database];
  if (!resolved.info || !validate_command(resolved.info, resolved.args).empty() ||
      database.next_expiry() > now)
    return false;
  const auto keys = key_positions(*resolved.info, resolved.args);
  // A command without keys, such as DBSIZE, depends on all keys.
  return keys.empty() || std::any_of(keys.begin(), keys.end(), [&](std::size_t position) {
           const auto* const stored = database.find(resolved.args[position]);
           return stored && stored->expires_at <= now;
         });
}

wall_time keyspace::next_expiry() const {
  auto next = max_wall_time;
  for (const auto& database : state_.databases)
    next = std::min(next, database.next_expiry());
  return next;
}

void keyspace::advance_time(wall_time now) {
  if (now <= state_.shared.now) // the common case: no further keys have expired
    return state_.shared.lazy_free.drain(frees_per_command);
  state_.shared.now = now;
  expire_and_free(frees_per_command);
}

void keyspace::begin_snapshot() {
  release_snapshot();
  serializer_ = std::make_unique<snapshot_serializer>(state_);
}

void keyspace::release_snapshot() {
  if (serializer_)
    serializer_->release(state_.shared.lazy_free);
  serializer_.reset();
}

bool keyspace::write_snapshot_chunk(std::string& out, std::size_t bytes) {
  if (!serializer_->write_chunk(out, bytes))
    return false;
  release_snapshot();
  return true;
}

std::unique_ptr<raft::snapshot_reader> keyspace::make_snapshot_reader() const {
  return std::make_unique<snapshot_loader>();
}

void keyspace::load_snapshot(raft::snapshot_reader& reader) {
  release_snapshot();
  auto& loaded = static_cast<snapshot_loader&>(reader).result();
  state_.shared.now = loaded.shared.now;
  state_.shared.last_version = loaded.shared.last_version;
  state_.shared.earliest_expiry = loaded.shared.earliest_expiry;
  state_.shared.watches = std::move(loaded.shared.watches);
  state_.scripts = std::move(loaded.scripts);
  state_.libraries = std::move(loaded.libraries);
  state_.limits = loaded.limits;
  for (std::size_t n = 0; n < keyspace_state::db_count; ++n) {
    state_.databases[n].clear();
    state_.databases[n].swap(loaded.databases[n]);
  }
  if (state_.shared.observer)
    state_.shared.observer->on_all_keys_changed();
}

void keyspace::lazy_free_step() { expire_and_free(frees_per_step); }

void keyspace::expire_and_free(std::size_t max_count) {
  if (state_.shared.earliest_expiry <= state_.shared.now) {
    state_.shared.earliest_expiry = max_wall_time;
    for (auto& database : state_.databases)
      state_.shared.earliest_expiry =
          std::min(state_.shared.earliest_expiry, database.active_expire(max_count));
  }
  state_.shared.lazy_free.drain(max_count);
}

std::uint64_t keyspace::checksum() const {
  troupe::stable_hasher hasher;
  snapshot_serializer serializer(state_);
  std::string chunk;
  for (bool is_complete = false; !is_complete;) {
    chunk.clear();
    is_complete = serializer.write_chunk(chunk, checksum_chunk_bytes);
    hasher.add(chunk);
  }
  return hasher.value();
}

key_info keyspace::peek(std::size_t database, std::string_view key) const {
  const auto* const stored = state_.databases[database].find(key);
  return stored ? key_info{type_name(stored->value), element_count(stored->value), stored->version}
                : key_info();
}

std::size_t keyspace::used_bytes() const {
  std::size_t sum = state_.scripts.used_bytes() + state_.libraries.used_bytes();
  for (const auto& database : state_.databases)
    sum += database.used_bytes();
  return sum;
}

} // namespace troupe::store
