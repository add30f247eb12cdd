// Generic commands for keys of any type.

#include "server/store/commands/arguments.hpp"
#include "server/store/commands/scan.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/text/numbers.hpp"

namespace troupe::store::keys {

namespace {

void del(command_context& ctx) {
  std::int64_t deleted = 0;
  for (const auto key : ctx.args_from(1)) {
    ctx.meter().poll();
    deleted += ctx.db().erase(key);
  }
  ctx.out.integer(deleted);
}

void exists(command_context& ctx) {
  std::int64_t found = 0;
  for (const auto key : ctx.args_from(1))
    found += ctx.db().find(key).has_value();
  ctx.out.integer(found);
}

void type(command_context& ctx) {
  const auto stored = ctx.db().find(ctx[1]);
  ctx.out.simple(stored ? type_name(stored->value) : "none");
}

void keys(command_context& ctx) {
  std::vector<std::string_view> found;
  for (const auto& entry : ctx.db().items()) {
    if (ctx.db().is_expired(*entry.value)) // some nodes may have removed it already
      continue;
    if (ctx.matches(ctx[1], entry.value.key()))
      found.push_back(entry.value.key());
  }
  ctx.out.array(found.size());
  for (const auto key : found)
    ctx.out.bulk(key);
}

void scan(command_context& ctx) {
  scan_options options(ctx, 1);
  options.parse_options(ctx, 2);
  std::vector<std::string_view> found;
  // Skip expired keys: nodes reclaim them at different times.
  const auto exists = [&ctx](const item_table::entry& entry) { return !ctx.db().is_expired(*entry.value); };
  const auto cursor = store::scan(ctx.db().items(), options, exists, [&](const item_table::entry& entry) {
    if (options.matches(ctx, entry.value.key()) &&
        (!options.type || *options.type == type_name(entry.value->value)))
      found.push_back(entry.value.key());
  });
  reply_scan(ctx, cursor, found);
}

void randomkey(command_context& ctx) {
  const auto& items = ctx.db().items();
  if (ctx.db().size() == 0) {
    ctx.out.null();
    return;
  }
  auto entry = items.iterator_at(ctx.random(items.size()));
  while (ctx.db().is_expired(*entry->value))
    if (++entry == items.end())
      entry = items.begin();
  ctx.out.bulk(entry->value.key());
}

void rename(command_context& ctx) {
  if (!ctx.db().find(ctx[1]))
    throw command_error::no_such_key();
  if (ctx[1] != ctx[2])
    ctx.db().move(ctx[1], ctx.db(), ctx[2]);
  ctx.out.ok();
}

void renamenx(command_context& ctx) {
  if (!ctx.db().find(ctx[1]))
    throw command_error::no_such_key();
  const bool can_rename = !ctx.db().find(ctx[2]);
  if (can_rename)
    ctx.db().move(ctx[1], ctx.db(), ctx[2]);
  ctx.out.integer(can_rename);
}

std::size_t db_index_arg(const command_context& ctx, std::size_t index) {
  const auto db_index = ctx.integer_arg(index);
  if (db_index < 0 || db_index >= std::int64_t{keyspace_state::db_count})
    throw command_error{"ERR DB index is out of range"};
  return static_cast<std::size_t>(db_index);
}

command_error same_key_error() { return {"ERR source and destination objects are the same"}; }

/// A shard stages incoming keys in its other databases.
void refuse_in_shard(const command_context& ctx, const std::string& action) {
  if (ctx.state().shard)
    throw command_error{"ERR " + action + " is not allowed in cluster mode"};
}

void move(command_context& ctx) {
  refuse_in_shard(ctx, "MOVE");
  const auto db_index = db_index_arg(ctx, 2);
  if (db_index == ctx.db_index())
    throw same_key_error();
  auto& target = ctx.state().databases[db_index];
  const bool is_moved = ctx.db().find(ctx[1]) && !target.find(ctx[1]);
  if (is_moved)
    ctx.db().move(ctx[1], target, ctx[1]);
  ctx.out.integer(is_moved);
}

void copy(command_context& ctx) {
  auto db_index = ctx.db_index();
  bool replace = false;
  for (option_cursor args(ctx, 3); !args.at_end();) {
    if (args.accept("DB", 1))
      db_index = db_index_arg(ctx, args.take());
    else if (!args.accept_flag("REPLACE", replace))
      throw command_error::syntax();
  }
  if (db_index != ctx.db_index())
    refuse_in_shard(ctx, "Copying to another database");
  if (db_index == ctx.db_index() && ctx[1] == ctx[2])
    throw same_key_error();
  auto& target = ctx.state().databases[db_index];
  const auto source = ctx.db().find(ctx[1]);
  const bool is_copied = source && (replace || !target.find(ctx[2]));
  if (is_copied) {
    if (const auto text = source->value.as<byte_string>(); text && text->size() > byte_string::page_bytes)
      ctx.meter().allow_long_string(allocation_size(text->size()));
    target.announce_replacement(ctx[2]);
    target.put(ctx[2], source->value.copy(), source->expires_at);
  }
  ctx.out.integer(is_copied);
}

void dbsize(command_context& ctx) { ctx.out.integer(static_cast<std::int64_t>(ctx.db().size())); }

void swapdb(command_context& ctx) {
  refuse_in_shard(ctx, "SWAPDB");
  const auto first = parse_integer(ctx[1]);
  if (!first)
    throw command_error{"ERR invalid first DB index"};
  if (!parse_integer(ctx[2]))
    throw command_error{"ERR invalid second DB index"};
  const auto left = db_index_arg(ctx, 1);
  const auto right = db_index_arg(ctx, 2);
  if (left == right)
    return ctx.out.ok();
  ctx.state().databases[left].swap_with(ctx.state().databases[right]);
  ctx.state().pops.swap_databases(left, right);
  ctx.out.ok();
}

/// SYNC and ASYNC both free memory lazily.
void check_flush_mode(const command_context& ctx) {
  if (ctx.size() > 2 || (ctx.size() == 2 && !ctx.arg_is(1, "SYNC") && !ctx.arg_is(1, "ASYNC")))
    throw command_error::syntax();
}
void flushdb(command_context& ctx) {
  check_flush_mode(ctx);
  ctx.db().clear();
  ctx.state().pops.erase_if([&](const held_pop& pop) { return pop.database == ctx.db_index(); });
  ctx.out.ok();
}
void flushall(command_context& ctx) {
  check_flush_mode(ctx);
  for (std::size_t n = 0; n < ctx.state().client_databases().size(); ++n)
    ctx.state().databases[n].clear();
  ctx.state().pops = {};
  ctx.out.ok();
}

/// The size of an element in a listpack of Valkey. Precondition: it is shorter than 16 KB.
std::size_t listpack_entry_bytes(std::string_view element) {
  if (const auto number = parse_integer(element)) {
    const auto fits = [&](int bits) { return *number >> (bits - 1) == 0 || *number >> (bits - 1) == -1; };
    return *number >= 0 && fits(8) ? 2 : fits(13) ? 3 : fits(16) ? 4 : fits(24) ? 5 : fits(32) ? 6 : 10;
  }
  const auto bytes = element.size() + (element.size() < 64 ? 1 : element.size() < 4'096 ? 2 : 5);
  return bytes + (bytes < 128 ? 1 : 2);
}

/// Valkey converts a list when its listpack and the element that is pushed exceed 8 KB.
std::string_view list_encoding(const list& elements) {
  constexpr std::size_t max_listpack_bytes = 8'192;
  std::size_t bytes = 7; // the header and the terminator
  for (const auto element : elements) {
    if (bytes + element.size() > max_listpack_bytes)
      return "quicklist";
    bytes += listpack_entry_bytes(element);
  }
  return "listpack";
}

/// Valkey 9.1 embeds a string if it fits into 128 bytes, together with its key and expiry time.
std::string_view string_encoding(std::string_view key, std::string_view text, bool has_expiry) {
  if (parse_integer(text))
    return "int";
  const std::size_t overhead_bytes = (key.size() < 32 ? 15U : 17U) + (has_expiry ? 8U : 0U);
  const bool is_hyperloglog = text.starts_with("HYLL");
  return overhead_bytes + key.size() + text.size() <= 128 && !is_hyperloglog ? "embstr" : "raw";
}

/// Strings and lists have one encoding here, so they get the name that Valkey would give their contents.
void object_encoding(command_context& ctx) {
  const auto stored = ctx.db().find(ctx[2]);
  if (!stored)
    return ctx.out.null();
  ctx.out.bulk(stored->value.visit([&]<class T>(const T& typed) -> std::string_view {
    if constexpr (std::is_same_v<T, byte_view>)
      return string_encoding(ctx[2], typed.first_page(), stored->expires_at != max_wall_time);
    else if constexpr (std::is_same_v<T, list>)
      return list_encoding(typed);
    else
      return typed.encoding();
  }));
}

void object_refcount(command_context& ctx) { ctx.db().find(ctx[2]) ? ctx.out.integer(1) : ctx.out.null(); }

/// Reads are not replicated, so no node knows when or how often a key was accessed.
void object_freq(command_context& ctx) {
  if (ctx.db().find(ctx[2]))
    throw command_error{"ERR An LFU maxmemory policy is not selected, access frequency not tracked."};
  ctx.out.null();
}

void object_idletime(command_context& ctx) {
  if (ctx.db().find(ctx[2]))
    throw command_error{"ERR Keys are never evicted, idle time not tracked."};
  ctx.out.null();
}

void memory_usage(command_context& ctx) {
  if (ctx.size() != 3 && !(ctx.size() == 5 && ctx.arg_is(3, "SAMPLES")))
    throw command_error::syntax();
  if (ctx.size() == 5 && ctx.integer_arg(4) < 0)
    throw command_error::syntax();
  if (ctx.db().find(ctx[2]))
    ctx.out.integer(static_cast<std::int64_t>(ctx.db().used_bytes(ctx[2])));
  else
    ctx.out.null();
}

using enum command_flag;
using enum key_flag;

constexpr command_info command_defs[] = {
    {"COPY", -3, copy, write | denyoom, key_at(1, RO | access) + key_at(2, OW | update), "generic",
     "source destination [DB destination-db] [REPLACE]", "Copies a value to another key.", acl::keyspace},
    {"DBSIZE", 1, dbsize, readonly | fast, no_keys, "server", "", "Returns the number of keys.",
     acl::keyspace, cheap()},
    {"DEL", -2, del, write, keys_from(1, RM | delete_), "generic", "key [key ...]", "Deletes keys.",
     acl::keyspace, cheap()},
    {"EXISTS", -2, exists, readonly | fast, keys_from(1, RO), "generic", "key [key ...]",
     "Counts how many of these keys exist.", acl::keyspace, cheap()},
    {"FLUSHALL", -1, flushall, write, no_keys, "server", "[ASYNC | SYNC]",
     "Deletes all keys of all databases.", acl::keyspace | acl::dangerous, cheap()},
    {"FLUSHDB", -1, flushdb, write, no_keys, "server", "[ASYNC | SYNC]", "Deletes all keys of this database.",
     acl::keyspace | acl::dangerous, cheap()},
    {"KEYS", 2, keys, readonly, no_keys, "generic", "pattern", "Returns all keys that match a pattern.",
     acl::keyspace | acl::dangerous},
    {"MEMORY", -2, container_command, container, no_keys, "server", "subcommand", "Inspects memory usage."},
    {"MEMORY USAGE", -3, memory_usage, readonly, key_at(2, RO), "server", "key [SAMPLES count]",
     "Returns the approximate size of a key and its value in bytes."},
    {"MOVE", 3, move, write | fast, key_at(1, RW | access | update), "generic", "key db",
     "Moves a key to another database.", acl::keyspace, cheap()},
    {"OBJECT", -2, container_command, container, no_keys, "generic", "subcommand", "Inspects a key."},
    {"OBJECT ENCODING", 3, object_encoding, readonly, key_at(2, RO), "generic", "key",
     "Returns the encoding of a value.", acl::keyspace},
    {"OBJECT FREQ", 3, object_freq, readonly, key_at(2, RO), "generic", "key",
     "Fails, because accesses are not tracked.", acl::keyspace},
    {"OBJECT IDLETIME", 3, object_idletime, readonly, key_at(2, RO), "generic", "key",
     "Fails, because accesses are not tracked.", acl::keyspace},
    {"OBJECT REFCOUNT", 3, object_refcount, readonly, key_at(2, RO), "generic", "key",
     "Returns 1 if the key exists.", acl::keyspace},
    {"RANDOMKEY", 1, randomkey, readonly, no_keys, "generic", "", "Returns a random key.", acl::keyspace},
    {"RENAME", 3, rename, write | may_grow, key_at(1, RW | access | delete_) + key_at(2, OW | update),
     "generic", "key newkey", "Renames a key.", acl::keyspace, cheap()},
    {"RENAMENX", 3, renamenx, write | may_grow | fast,
     key_at(1, RW | access | delete_) + key_at(2, OW | insert), "generic", "key newkey",
     "Renames a key unless the new name exists.", acl::keyspace, cheap()},
    {"SCAN", -2, scan, readonly, no_keys, "generic", "cursor [MATCH pattern] [COUNT count] [TYPE type]",
     "Scans keys with a cursor.", acl::keyspace},
    {"SWAPDB", 3, swapdb, write | fast, no_keys, "server", "index1 index2", "Swaps two databases.",
     acl::keyspace | acl::dangerous},
    {"TOUCH", -2, exists, readonly | fast, keys_from(1, RO), "generic", "key [key ...]",
     "Counts how many of these keys exist.", acl::keyspace, cheap()},
    {"TYPE", 2, type, readonly | fast, key_at(1, RO), "generic", "key", "Returns the type of a key's value.",
     acl::keyspace, cheap()},
    {"UNLINK", -2, del, write | fast, keys_from(1, RM | delete_), "generic", "key [key ...]", "Deletes keys.",
     acl::keyspace, cheap()},
};

} // namespace

} // namespace troupe::store::keys

namespace troupe::store {
std::span<const command_info> key_commands() { return keys::command_defs; }
} // namespace troupe::store
