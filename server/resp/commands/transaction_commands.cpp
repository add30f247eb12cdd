// MULTI, EXEC, DISCARD, WATCH and UNWATCH.

#include "server/resp/commands/config_commands.hpp"
#include "server/resp/connection/connection.hpp"

namespace troupe::redis {

namespace transaction_handlers {
namespace {

void multi(local_context& ctx) {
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
  merged.set_limit(server.settings().limits.reply_bytes);
  merged.array(txn.commands().size());
  std::size_t store_position = 0;
  for (const auto& queued : txn.commands()) {
    if (!is_local(queued.command->info())) {
      merged.append_raw(store::next_reply(rest));
      server.monitors().show(client, queued.command->info(), queued.args.args(), store_position++);
      continue;
    }
    const auto before = merged.begin_command();
    const auto args = queued.args.args();
    local_context ctx{client, server, args, merged, true};
    if (const auto error = client.access().authorize_queued(queued.command->info(), args); !error.empty())
      merged.error(error);
    else
      queued.command->info().local_handler(ctx);
    merged.end_command(before);
    server.monitors().show(client, queued.command->info(), args);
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
  client.output().count_with_next_reply(txn);
  if (!txn.needs_store() && !uses_settings(txn))
    return ctx.reply.append_raw(finish_exec(client, ctx.server, txn, "*0\r\n"));
  auto& tracking = client.session().tracking;
  if (tracking.mode == tracking_mode::opt_in && txn.has(store::command_flag::sets_caching))
    tracking.has_caching_command = true;
  auto operation = txn.make_operation(client.session().database);
  operation.caller = client.access().login().caller();
  operation.settings = replicated_changes(ctx.server.settings(), txn);
  operation.report = client.requests().wanted_report();
  if (txn.is_store_only() && !ctx.!server.monitors().is_empty())
    return client.requests().submit(std::move(operation));
  // If the transaction turns tracking on, its reads come too early to be remembered.
  const bool has_untracked_reads =
      !tracking.tracks_next_command() && txn.has(store::command_flag::sets_tracking);
  const auto finish = [&client, &server = ctx.server, txn, has_untracked_reads](std::string& reply) {
    reply = finish_exec(client, server, txn, std::move(reply));
    if (has_untracked_reads)
      server.tracking().invalidate_all(client);
  };
  client.requests().submit(std::move(operation), finish, txn.has(store::command_flag::needs_status));
}

/// Parses the reply to `watch_keys`. Empty if that is an error.
std::vector<std::uint64_t> parse_versions(std::string_view reply) {
  std::vector<std::uint64_t> versions;
  while (const auto token = store::next_token(reply))
    if (token->kind == ':')
      versions.push_back(static_cast<std::uint64_t>(token->count));
  return versions;
}

/// Records the key versions from the store's reply, and replaces that reply with OK.
void record_versions(connection& client, const troupe::command& keys, std::string& reply) {
  const auto versions = parse_versions(reply);
  if (versions.size() != keys.size())
    return;
  for (std::size_t n = 0; n < keys.size(); ++n)
    client.transaction().watch(client.session().database, keys[n], versions[n]);
  reply = "+OK\r\n";
}

/// Reads the version of each key, for EXEC to compare. An absent key needs a write to get a version.
void watch(local_context& ctx) {
  if (!ctx.client.transaction().can_watch(ctx.args.subspan(1)))
    return ctx.reply.error("ERR Too many keys are watched: the limit is 16 MB");
  const troupe::command keys(ctx.args.subspan(1));
  const auto record = [&client = ctx.client, keys](std::string& reply) {
    record_versions(client, keys, reply);
  };
  ctx.client.requests().submit(
      cluster::watch_keys{keys}, [&client = ctx.client, keys, record](std::string& reply) {
        if (const auto versions = parse_versions(reply); std::ranges::count(versions, 0U) == 0)
          record(reply);
        else
          client.requests().resubmit(cluster::watch_keys{keys, true}, record);
      });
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
    {"EXEC", 1, exec,
     may_replicate | noscript | loading | stale | skip_slowlog | not_queued | runs_transaction, no_keys,
     "transactions", "", "Executes all queued commands atomically."},
    {"MULTI", 1, multi, noscript | loading | stale | fast | allow_busy | no_multi, no_keys, "transactions",
     "", "Begins a transaction: commands are queued until EXEC."},
    {"UNWATCH", 1, unwatch, noscript | loading | stale | fast | allow_busy, no_keys, "transactions", "",
     "Forgets the watched keys."},
    {"WATCH", -2, watch, noscript | loading | stale | fast | allow_busy | no_multi, keys_from(1, RO),
     "transactions", "key [key ...]", "Aborts the next EXEC if any of the keys changes."},
};

} // namespace
} // namespace transaction_handlers

std::span<const store::command_info> transaction_commands() { return transaction_handlers::table; }

} // namespace troupe::redis
