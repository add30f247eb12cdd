#include "server/resp/dispatch/pending_requests.hpp"

#include "protocol/invariant.hpp"
#include "server/resp/dispatch/client_access.hpp"
#include "server/resp/dispatch/pacing.hpp"
#include "server/resp/topology/slot_router.hpp"
#include "server/store/commands/blocking.hpp"
#include "server/store/execution/authorization.hpp"

namespace troupe::resp {

namespace {

/// Names the client and its current command in the operation, for the store to check.
void attribute(cluster::operation& operation, const connection& client) {
  store::attribute(operation, client.login.caller(), client.usage.last_command->info());
}

/// A read after WATCH must be current, or a transaction could commit what it has derived from an older value.
bool accepts_stale_reply(const settings& config, const connection& client, const store::command_info& info) {
  return client.session.is_readonly && config.allows_stale_reads && !changes_state(info) &&
         !info.has(store::command_flag::admin) && client.transaction.watched_count() == 0;
}

/// Whether the reply can contain stored data.
bool may_return_data(const store::command_info& info, arg_span args) {
  return info.has(store::command_flag::readonly) ||
         (info.cost.counter ? info.cost.counter(args) : info.cost.elements) > 0;
}

/// @param pending  that of the client's latest command
void send_to_store(backend& node, const connection& client, pending_reply& pending,
                   cluster::operation&& operation, bool needs_status = false) {
  pending.is_in_router = true;
  const auto database = static_cast<cluster::database_index>(client.session.database);
  node.submit(cluster::store_request{client.last_key(), database, std::move(operation), needs_status,
                                     pending.may_be_stale, pending.is_suppressed});
}

/// As in Redis, the command counts as rejected, and MONITOR does not show it.
void redirect(const backend& node, const connection& client, pending_reply& pending,
              cluster::typed_reply& reply) {
  const auto [slot, retries_here] = std::get<cluster::outcomes::misdirected>(reply.outcome);
  reply = cluster::typed_reply::error(redirection(slot, node.shards().get(), node.get_cluster_status(),
                                                  client.local_address(), retries_here));
  pending.tracks_reads = false;
  if (pending.command != nullptr)
    ++std::exchange(pending.command, nullptr)->statistics.rejected;
}

/// Returns whether the reply is final.
bool run_hook(connection& client, pending_reply& pending, cluster::typed_reply& reply) {
  std::exchange(pending.hook, nullptr)(reply);
  if (pending.hook) // another reply follows, as after `resubmit`
    return false;
  pending.is_suppressed = client.is_reply_suppressed() || reply.bytes.empty();
  pending.protocol = client.session.protocol;
  if (!client.requests.partial_reply.is_waiting())
    return true;
  client.requests.partial_reply.set_reply(std::move(reply));
  return false;
}

void show_once(monitor_feed& monitors, const connection& client, pending_reply& pending) {
  if (!std::exchange(pending.is_monitored, true) && pending.command != nullptr)
    monitors.show(client, pending.command->info(), pending.args.args());
}

void add_awaited_effect(server_state& server, const connection& client, effect_check check) {
  const auto timeout = std::chrono::duration_cast<monotonic_micros>(server.node().request_timeout());
  server.awaited_effects().push_back({client.last_key(), std::move(check), server.now() + timeout});
}

/// A session applies its writes in order, so once one has succeeded, no earlier one is still on its way.
void track_timeouts(connection& client, const pending_reply& pending, const cluster::typed_reply& reply) {
  auto& has_timed_out = client.requests.has_timed_out_write;
  if (const auto* const failure = cluster::failure_of(reply.outcome))
    has_timed_out |= failure->code == "TIMEOUT";
  else if (has_timed_out && pending.command != nullptr)
    has_timed_out = !changes_state(pending.command->info()) &&
                    !pending.command->info().has(store::command_flag::runs_transaction);
}

} // namespace

// ---- requests

cluster::command_report wanted_report(server_state& server, const connection& client) {
  if (!server.monitors().is_empty())
    return cluster::command_report::all;
  return client.session.tracking.tracks_next_command() ? cluster::command_report::reads
                                                       : cluster::command_report::none;
}

void submit_command(server_state& server, connection& client, registered_command& command, arg_span args) {
  const auto& info = command.info();
  cluster::operation operation =
      cluster::run_command{.command = troupe::command(args), .caller = client.login.caller()};
  auto& run = std::get<cluster::run_command>(operation);
  if (info.has(store::command_flag::calls_script))
    run.report = wanted_report(server, client);
  if (info.has(store::command_flag::admin)) // the next command must see the new users
    client.requests.last = request_state::exclusive;
  const bool can_block = store::can_block(info, args);
  if (can_block) {
    run.phase = cluster::blocking_phase::first_attempt;
    client.requests.last = request_state::may_block;
  }
  auto& pending =
      server.clients().add_pending(client, &command, run.command, can_block ? blocking_memory(args) : 0);
  pending.tracks_reads = client.session.tracking.tracks_next_command();
  auto& reads = client.requests.reads_in_a_row;
  reads = info.has(store::command_flag::readonly) ? reads + 1 : 0;
  if (may_return_data(info, args))
    client.output.replies.expect_data(pending);
  pending.may_be_stale = run.phase == cluster::blocking_phase::non_blocking &&
                         accepts_stale_reply(server.settings(), client, info);
  charge_write(server, client, pending);
  send_to_store(server.node(), client, pending, std::move(operation));
}

void submit(local_context& ctx, cluster::operation operation, reply_hook hook, bool needs_status) {
  auto& client = ctx.client;
  attribute(operation, client);
  if (hook)
    client.requests.last = request_state::exclusive;
  auto& pending = ctx.server.clients().add_pending(client, client.usage.last_command,
                                                   troupe::command(ctx.args), operation_memory(operation));
  pending.tracks_reads = client.session.tracking.tracks_next_command();
  pending.hook = std::move(hook);
  client.requests.reads_in_a_row = 0;
  client.output.replies.expect_data(pending);
  charge_write(ctx.server, client, pending);
  send_to_store(ctx.server.node(), client, pending, std::move(operation), needs_status);
}

void resubmit(backend& node, connection& client, cluster::operation operation, reply_hook hook) {
  attribute(operation, client);
  auto& pending = *client.output.replies.find(client.last_key().ticket);
  pending.hook = std::move(hook);
  send_to_store(node, client, pending, std::move(operation));
}

verdict submit_query(command_attempt& attempt, cluster::operation read, reply_hook hook) {
  attempt.client.requests.last = request_state::exclusive;
  auto& pending = attempt.server.clients().add_pending(attempt.client);
  pending.hook = [hook = std::move(hook)](cluster::typed_reply& reply) {
    hook(reply);
    reply = {};
  };
  send_to_store(attempt.server.node(), attempt.client, pending, std::move(read));
  return attempt.wait_for(wait_reason::query);
}

cluster::request_key defer_reply(local_context& ctx) {
  ctx.server.clients().add_pending(ctx.client);
  return ctx.client.last_key();
}

void await_effect(local_context& ctx, effect_check check) {
  ctx.client.requests.last = request_state::exclusive;
  ctx.server.clients().add_pending(ctx.client, ctx.client.usage.last_command, troupe::command(ctx.args));
  add_awaited_effect(ctx.server, ctx.client, std::move(check));
}

void submit_and_await(local_context& ctx, cluster::operation operation, effect_check check) {
  auto on_accepted = [&server = ctx.server, &client = ctx.client,
                      check = std::move(check)](cluster::typed_reply& reply) {
    if (reply.has_failed())
      return;
    // Another hook tells `run_hook` that this reply is not final.
    client.output.replies.find(client.last_key().ticket)->hook = [](cluster::typed_reply&) {};
    add_awaited_effect(server, client, check);
  };
  submit(ctx, std::move(operation), std::move(on_accepted), true);
}

void submit_shard_command(local_context& ctx, decltype(shard_request::command) command) {
  ctx.client.requests.last = request_state::exclusive;
  ctx.server.clients().add_pending(ctx.client, ctx.client.usage.last_command, troupe::command(ctx.args));
  ctx.server.node().submit(shard_request{ctx.client.last_key(), std::move(command)});
}

void begin_export(local_context& ctx, export_request wanted) {
  wanted.key = defer_reply(ctx);
  ctx.client.requests.last = request_state::export_chunk;
  ctx.server.node().submit(wanted);
}

// ---- events

void on_reply(server_state& server, connection& client, std::uint64_t ticket, cluster::typed_reply reply) {
  if (client.is_closed())
    return;
  auto& requests = client.requests;
  auto* const pending = client.output.replies.find(ticket);
  require(pending != nullptr, "client {} has no pending reply with ticket {}", client.id(), ticket);
  pending->is_in_router = false;
  if (std::holds_alternative<cluster::outcomes::misdirected>(reply.outcome))
    redirect(server.node(), client, *pending, reply);
  track_timeouts(client, *pending, reply);
  confirm_login(server.node(), client, ticket, *pending, reply);
  client.output.on_executed(ticket);
  if (pending->tracks_reads)
    server.tracking().remember_reads(client, pending->args.args());
  if (pending->hook && !run_hook(client, *pending, reply))
    return;
  if (requests.holds_input() && ticket == client.output.replies.last_ticket()) {
    if (requests.last == request_state::blocked || requests.last == request_state::unblocked)
      pending->started_at = server.now(); // time spent blocked does not count as latency
    requests.last = request_state::pipelined;
  }
  if (!server.monitors().is_empty())
    show_once(server.monitors(), client, *pending);
  if (!requests.script_calls.empty())
    requests.script_calls = std::vector<store::command_executed>();
  if (client.is_closed()) // it was a monitor, and has exceeded a limit
    return;
  client.output.replies.observe_reply_size(reply.bytes.size());
  server.clients().complete(client, *pending, std::move(reply));
  if (client.input.has_unparsed)
    server.clients().resume_later(client);
  server.clients().report_memory(client);
}

void on_activity(server_state& server, connection& client, std::uint64_t ticket,
                 const std::vector<store::event>& events) {
  client.output.on_executed(ticket);
  const auto* const pending = client.output.replies.find(ticket);
  server.tracking().on_activity(events, &client, pending != nullptr && pending->tracks_reads);
  if (server.monitors().is_empty())
    return;
  for (const auto& event : events)
    if (const auto* const call = std::get_if<store::command_executed>(&event); call && call->is_from_script)
      client.requests.script_calls.push_back(*call);
}

void on_blocked(server_state& server, connection& client) {
  if (client.requests.last == request_state::may_block) {
    client.requests.last = request_state::blocked;
    show_once(server.monitors(), client, *client.output.replies.find(client.last_key().ticket));
  }
  if (!client.is_open() || client.output.is_undeliverable) // it was still buffered when the client left
    server.clients().end_input(client);
  server.clients().report_memory(client);
}

void on_abandoned(connection& client, std::uint64_t ticket, bool runs_rest) {
  if (runs_rest) // after a half-close, the client would take the next reply for this one
    client.output.is_undeliverable = true;
  else
    client.close_after_reply();
  client.output.replies.find(ticket)->is_suppressed = true;
}

void on_export_chunk(server_state& server, connection& client, const export_chunk& chunk) {
  if (client.is_closed())
    return;
  client.output.buffer.append_encoded(chunk.bytes);
  client.requests.last = request_state::export_output;
  if (!chunk.is_last)
    return server.clients().report_memory(client);
  client.close_after_reply();
  client.output.replies.find(chunk.key.ticket)->is_suppressed = true; // the chunks were the reply
  on_reply(server, client, chunk.key.ticket, {});
}

void check_awaited_effects(server_state& server) {
  for (auto& awaited : std::exchange(server.awaited_effects(), {})) {
    auto* const client = server.clients().find(awaited.key.client);
    if (client == nullptr)
      continue;
    if (auto reply = awaited.check(server.node(), server.now() >= awaited.deadline)) {
      on_reply(server, *client, awaited.key.ticket, std::move(*reply));
      server.node().wake(client->id());
    } else {
      server.awaited_effects().push_back(std::move(awaited));
    }
  }
}

void on_peer_result(server_state& server, connection& client, cluster::client_result result) {
  if (client.is_closed())
    return;
  auto& reply = client.requests.partial_reply;
  reply.fill(std::move(result), std::max(server.settings().limits.reply_bytes, store::reply::default_limit));
  if (!reply.is_waiting())
    on_reply(server, client, client.last_key().ticket, reply.take());
  server.clients().report_memory(client);
}

} // namespace troupe::resp
