// MULTI, EXEC, DISCARD, WATCH and UNWATCH.

#include "server/resp/commands/config_commands.hpp"
#include "server/resp/dispatch/client_access.hpp"
#include "server/resp/dispatch/pending_requests.hpp"
#include "server/resp/topology/slot_router.hpp"

namespace troupe::resp {

namespace transaction_handlers {
namespace {

void multi(local_context& ctx) {
  ctx.client.transaction.open();
  ctx.reply.ok();
}

void discard(local_context& ctx) {
  if (!ctx.client.transaction.is_open())
    return ctx.reply.error("ERR DISCARD without MULTI");
  ctx.client.transaction.close();
  ctx.reply.ok();
}

/// Runs a local command of a transaction, and returns its failure, if any.
std::optional<cluster::outcomes::failed> run_queued(local_context ctx) {
  const auto& info = ctx.command;
  const auto before = ctx.reply.begin_command();
  if (authorize_queued(ctx))
    info.local_handler(ctx);
  ctx.reply.end_command(before);
  ctx.server.monitors().show(ctx.client, info, ctx.args);
  if (ctx.reply.bytes().size() == before) // as with CLIENT REPLY OFF
    ctx.reply.ok();
  return ctx.reply.failure_at(before);
}

/// Runs the transaction's local commands and merges their replies with the store's. They run last because the
/// store may abort the transaction.
void finish_exec(connection& client, server_state& server, const transaction& txn,
                 cluster::typed_reply& reply) {
  auto* const in_store = std::get_if<cluster::outcomes::transaction_executed>(&reply.outcome);
  if (in_store == nullptr)
    return;
  std::string_view elements = reply.bytes;
  store::next_token(elements); // skips the array's header
  store::reply merged;
  merged.set_limit(server.settings().limits.reply_bytes);
  merged.array(txn.commands().size());
  cluster::outcomes::transaction_executed all;
  for (std::size_t position = 0, store_position = 0; position < txn.commands().size(); ++position) {
    const auto& [command, args] = txn.commands()[position];
    if (is_local(command->info())) {
      if (auto failure = run_queued({client, server, command->info(), args.args(), merged, true, position}))
        all.failures.emplace(position, std::move(*failure));
      continue;
    }
    merged.append_raw(store::next_reply(elements));
    if (const auto failure = in_store->failures.extract(store_position))
      all.failures.emplace(position, std::move(failure.mapped()));
    server.monitors().show(client, command->info(), args.args(), store_position++);
  }
  reply = {merged.take(), std::move(all)};
}

/// Whether WATCH was redirected for a key that this shard has now, as after a cancelled move. The client may
/// then have read that key here, without watching it.
bool has_unwatched_key(const transaction& txn, const shard_view* view) {
  return std::ranges::any_of(txn.redirected_keys(), [view](std::string_view key) {
    return !view || !view->state || keeps_slot(*view->state, cluster::slot_of(key));
  });
}

void exec(local_context& ctx) {
  auto& client = ctx.client;
  if (!client.transaction.is_open())
    return ctx.reply.error("ERR EXEC without MULTI");
  if (client.transaction.is_dirty()) {
    client.transaction.close();
    return ctx.reply.error("EXECABORT Transaction discarded because of previous errors.");
  }
  const auto txn = std::exchange(client.transaction, {});
  if (txn.is_unguarded() || has_unwatched_key(txn, ctx.server.node().shards().get()))
    return ctx.reply.append({"*-1\r\n", cluster::outcomes::transaction_aborted{}});
  for (const auto& queued : txn.commands())
    client.output.executed.push_back(queued.command);
  if (!txn.needs_store() && !uses_settings(txn)) {
    cluster::typed_reply reply{"*0\r\n", cluster::outcomes::transaction_executed{}};
    finish_exec(client, ctx.server, txn, reply);
    return ctx.reply.append(std::move(reply));
  }
  auto& tracking = client.session.tracking;
  if (tracking.mode == tracking_mode::opt_in && txn.has(store::command_flag::sets_caching))
    tracking.has_caching_command = true;
  auto operation = txn.make_operation(client.session.database);
  operation.settings = replicated_changes(ctx.server.settings(), txn);
  operation.report = wanted_report(ctx.server, client);
  if (txn.is_store_only() && ctx.server.monitors().is_empty())
    return submit(ctx, std::move(operation));
  // If the transaction turns tracking on, its reads come too early to be remembered.
  const bool has_untracked_reads =
      !tracking.tracks_next_command() && txn.has(store::command_flag::sets_tracking);
  const auto finish = [&client, &server = ctx.server, txn, has_untracked_reads](cluster::typed_reply& reply) {
    finish_exec(client, server, txn, reply);
    if (has_untracked_reads)
      server.tracking().invalidate_all(client);
  };
  submit(ctx, std::move(operation), finish, txn.has(store::command_flag::needs_status));
}

/// Records the key versions from the store's reply, and replaces that reply with OK.
void record_versions(connection& client, const troupe::command& keys, cluster::typed_reply& reply) {
  const auto* const found = std::get_if<cluster::outcomes::key_versions>(&reply.outcome);
  if (found == nullptr) {
    const auto* const failure = cluster::failure_of(reply.outcome);
    return failure != nullptr && failure->code == "MOVED"
               ? client.transaction.on_watch_redirected(keys.args())
               : client.transaction.flag_unguarded();
  }
  for (std::size_t n = 0; n < keys.size(); ++n)
    client.transaction.watch(client.session.database, keys[n], found->versions.at(n));
  reply = cluster::typed_reply::ok();
}

bool lacks_versions(const cluster::typed_reply& reply) {
  const auto* const found = std::get_if<cluster::outcomes::key_versions>(&reply.outcome);
  return found != nullptr && std::ranges::count(found->versions, 0U) > 0;
}

/// Reads the version of each key, for EXEC to compare. An absent key needs a write to get a version.
void watch(local_context& ctx) {
  if (!ctx.client.transaction.can_watch(ctx.args.subspan(1))) {
    ctx.client.transaction.flag_unguarded();
    return ctx.reply.error("ERR Too many keys are watched: the limit is 16 MB");
  }
  const troupe::command keys(ctx.args.subspan(1));
  const auto record = [&client = ctx.client, keys](cluster::typed_reply& reply) {
    record_versions(client, keys, reply);
  };
  submit(ctx, cluster::watch_keys{keys},
         [&node = ctx.server.node(), &client = ctx.client, keys, record](cluster::typed_reply& reply) {
           if (!lacks_versions(reply))
             record(reply);
           else
             resubmit(node, client, cluster::watch_keys{keys, true}, record);
         });
}

void unwatch(local_context& ctx) {
  ctx.client.transaction.unwatch();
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
    {"WATCH", -2, watch, noscript | loading | stale | fast | allow_busy | no_multi | guards_transaction,
     keys_from(1, RO), "transactions", "key [key ...]", "Aborts the next EXEC if any of the keys changes."},
};

} // namespace
} // namespace transaction_handlers

std::span<const store::command_info> transaction_commands() { return transaction_handlers::table; }

} // namespace troupe::resp
