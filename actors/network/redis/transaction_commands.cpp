// MULTI, EXEC, DISCARD, WATCH and UNWATCH.

#include "actors/network/redis/connection.hpp"
#include "store/oom.hpp"

namespace troupe::redis {

namespace {

void multi(local_context& ctx) {
  if (ctx.client.transaction().is_open())
    return ctx.reply.error("ERR MULTI calls can not be nested");
  ctx.client.transaction().open();
  ctx.reply.ok();
}

void discard(local_context& ctx) {
  if (!ctx.client.transaction().is_open())
    return ctx.reply.error("ERR DISCARD without MULTI");
  ctx.client.transaction().close();
  ctx.reply.ok();
}

/// Runs the transaction's local commands and merges their replies with the store's. They run last because the
/// store may abort the transaction, in which case its reply is an error or null.
std::string finish_exec(connection& client, server_state& server, const transaction& txn, std::string reply) {
  if (!reply.starts_with('*') || reply.starts_with("*-1"))
    return reply;
  auto rest = std::string_view(reply).substr(reply.find('\n') + 1);
  store::reply merged;
  merged.set_limit(server.max_reply_bytes());
  merged.array(txn.commands().size());
  for (const auto& queued : txn.commands()) {
    if (!is_local(queued.command->info())) {
      merged.append_raw(store::next_reply(rest));
      continue;
    }
    const auto before = merged.begin_command();
    const auto args = queued.args.args();
    local_context ctx{client, server, args, merged};
    queued.command->info().local_handler(ctx);
    merged.end_command(before);
    if (merged.bytes().size() == before) // as with CLIENT REPLY OFF
      merged.ok();
  }
  return merged.take();
}

void exec(local_context& ctx) {
  auto& client = ctx.client;
  if (!client.transaction().is_open())
    return ctx.reply.error("ERR EXEC without MULTI");
  if (client.transaction().is_dirty()) {
    client.transaction().close();
    return ctx.reply.error("EXECABORT Transaction discarded because of previous errors.");
  }
  const auto txn = std::exchange(client.transaction(), {});
  if (ctx.server.is_out_of_memory() &&
      txn.has_denyoom_command()) // memory ran out after the commands were queued
    return ctx.reply.error("EXECABORT Transaction discarded because of: " + std::string(store::oom_error));
  if (!txn.needs_store())
    return ctx.reply.append_raw(finish_exec(client, ctx.server, txn, "*0\r\n"));
  auto entry = txn.make_store_command(client.session().database, ctx.server.is_out_of_memory());
  if (txn.is_store_only())
    return client.submit(std::move(entry), true);
  client.submit(std::move(entry), true, [&client, &server = ctx.server, txn](std::string& reply) {
    reply = finish_exec(client, server, txn, std::move(reply));
  });
}

/// Records the key versions from the store's reply, and replaces that reply with OK.
void record_versions(connection& client, const troupe::command& keys, std::string& reply) {
  if (!reply.starts_with('*'))
    return;
  auto rest = std::string_view(reply).substr(reply.find('\n') + 1);
  for (std::size_t n = 0; n < keys.size() && rest.starts_with(':'); ++n) {
    const auto end = rest.find('\r');
    client.transaction().watch(client.session().database, keys[n], rest.substr(1, end - 1));
    rest.remove_prefix(end + 2);
  }
  reply = "+OK\r\n";
}

/// Reads the version of each key, for EXEC to compare. An absent key needs a write to get a version.
void watch(local_context& ctx) {
  if (ctx.client.transaction().is_open())
    return ctx.reply.error("ERR WATCH inside MULTI is not allowed");
  if (!ctx.client.transaction().can_watch(ctx.args.subspan(1)))
    return ctx.reply.error("ERR Too many keys are watched: the limit is 16 MB");
  const auto database = ctx.client.session().database;
  const troupe::command keys(ctx.args.subspan(1));
  const auto on_read = [&client = ctx.client, database, keys](std::string& reply) {
    const bool has_absent_key = reply.find("\n:0\r") != std::string::npos;
    if (!has_absent_key)
      return record_versions(client, keys, reply);
    const auto on_write = [&client, keys, read_versions = reply](std::string& versions) {
      if (versions.starts_with("-ERR unknown command")) // the cluster's command version is still below 3
        versions = read_versions;
      record_versions(client, keys, versions);
    };
    client.retry_as_write(connection::make_store_command(database, keys.args(), ".watch"), on_write);
  };
  ctx.client.submit(connection::make_store_command(database, keys.args(), ".versions"), false, on_read);
}

void unwatch(local_context& ctx) {
  ctx.client.transaction().unwatch();
  ctx.reply.ok();
}

using enum store::command_flag;
using enum store::key_flag;
using store::keys_from;
using store::no_keys;

constexpr store::command_info table[] = {
    {"DISCARD", 1, discard, noscript | loading | stale | fast | allow_busy | not_queued, no_keys,
     "transactions", "", "Discards a transaction."},
    {"EXEC", 1, exec, may_replicate | noscript | loading | stale | skip_slowlog | not_queued | pausable,
     no_keys, "transactions", "", "Executes all queued commands atomically."},
    {"MULTI", 1, multi, noscript | loading | stale | fast | allow_busy | not_queued, no_keys, "transactions",
     "", "Begins a transaction: commands are queued until EXEC."},
    {"UNWATCH", 1, unwatch, noscript | loading | stale | fast | allow_busy, no_keys, "transactions", "",
     "Forgets the watched keys."},
    {"WATCH", -2, watch, noscript | loading | stale | fast | allow_busy | not_queued | pausable,
     keys_from(1, RO), "transactions", "key [key ...]", "Aborts the next EXEC if any of the keys changes."},
};

} // namespace

std::span<const store::command_info> transaction_commands() { return table; }

} // namespace troupe::redis
