#include "server/resp/dispatch/dispatcher.hpp"

#include "server/resp/dispatch/client_access.hpp"
#include "server/resp/dispatch/gates.hpp"
#include "server/resp/dispatch/pacing.hpp"
#include "server/resp/dispatch/pending_requests.hpp"
#include "server/resp/text.hpp"
#include "server/store/execution/redelivery.hpp"

#include <fmt/format.h>

namespace troupe::resp {

namespace {

bool uses_data(const store::command_info& command) {
  using enum store::command_flag;
  return command.has(write | readonly | may_replicate | calls_script) && !command.has(admin);
}

/// Resets the state that applies to one command.
/// @param command  null if it was not executed
void end_command(connection& client, const registered_command* command) {
  auto& progress = client.input.progress;
  progress.has_memory_flag = false;
  progress.are_scripts_read_only.reset();
  progress.has_slot_table = false;
  progress.move_deadline.reset();
  progress.cost = {};
  auto& tracking = client.session.tracking;
  if (tracking.has_caching_command && !client.transaction.is_open())
    tracking.has_caching_command =
        command != nullptr && command->info().has(store::command_flag::keeps_caching);
}

/// @param command  null if it is unknown
void reject_command(client_list& clients, connection& client, registered_command* command,
                    std::string_view error) {
  client.transaction.flag_dirty();
  end_command(client, nullptr);
  if (command != nullptr)
    ++command->statistics.rejected;
  if (command == nullptr || !command->info().has(store::command_flag::runs_transaction))
    return clients.add_error(client, error);
  if (constexpr std::string_view generic_code = "ERR "; error.starts_with(generic_code))
    error.remove_prefix(generic_code.size());
  clients.add_error(client, fmt::format("EXECABORT Transaction discarded because of: {}", error));
  client.transaction.close();
}

/// Closes the connection on cross-protocol scripting, where a web page makes a browser POST commands to a
/// local server.
verdict reject_unknown(client_list& clients, connection& client, arg_span args, std::string_view error) {
  if (equals_ignore_case(args[0], "post") || equals_ignore_case(args[0], "host:"))
    clients.close(client);
  else
    reject_command(clients, client, nullptr, error);
  return verdict::reject;
}

/// Answers a command whose arguments the parser has not kept.
void reject_skipped(server_state& server, connection& client, std::string_view name, std::string_view error) {
  auto* const command = server.commands().find(name);
  if (command != nullptr && command->info().has(store::command_flag::guards_transaction))
    client.transaction.flag_unguarded();
  client.output.begin_command();
  reject_command(server.clients(), client, command, error);
}

void postpone_command(connection& client, wait_reason reason) {
  client.input.wait = reason == wait_reason::query ? wait_reason::none : reason;
  client.input.is_repeated = true;
  client.output.undo_begin_command();
}

void queue_command(client_list& clients, connection& client, registered_command& command, arg_span args) {
  if (!client.transaction.add(command, args))
    return reject_command(
        clients, client, &command,
        "ERR The transaction is too long: the limit is 16 MB. Split it, or pipeline without MULTI.");
  end_command(client, nullptr);
  clients.complete(client, clients.add_pending(client), {"+QUEUED\r\n"});
}

/// Sends the reply of a local command, as soon as it has no gap for the results of other nodes.
void finish_local(client_list& clients, connection& client, registered_command& command, arg_span args,
                  store::reply& out) {
  if (client.requests.partial_reply.is_waiting()) {
    client.requests.partial_reply.set_reply(out.take_typed());
    clients.add_pending(client, &command, troupe::command(args));
    client.requests.last = request_state::exclusive;
  } else {
    auto& pending = clients.add_pending(client, &command, troupe::command(args));
    pending.is_suppressed |= out.bytes().empty(); // SUBSCRIBE, for example, has no reply, but is counted
    clients.complete(client, pending, {out.bytes(), out.take_outcome()});
  }
}

void run_local(server_state& server, connection& client, registered_command& command, arg_span args) {
  auto& replies = client.output.replies;
  const auto ticket_before = replies.last_ticket();
  auto& out = client.output.scratch;
  out.truncate(0);
  local_context ctx{client, server, command.info(), args, out};
  // A low limit must not lock an operator out of INFO and CONFIG. EXEC applies the limit per command.
  out.set_limit(std::max(server.settings().limits.reply_bytes, store::reply::default_limit));
  if (!command.info().has(store::command_flag::not_queued))
    out.begin_command();
  command.info().local_handler(ctx);
  out.end_command(0);
  if (replies.last_ticket() == ticket_before) // otherwise the command replies asynchronously
    finish_local(server.clients(), client, command, args, out);
  if (server.monitors().is_empty())
    return;
  const auto* const deferred = replies.find(ticket_before + 1);
  if (deferred == nullptr || deferred->command == nullptr) // otherwise it is shown with its reply
    server.monitors().show(client, command.info(), args);
}

/// Whether the command has no effect but its reply, if that cannot be delivered. A blocking command still
/// decides whether the pipeline goes on.
bool is_futile(const settings& config, const store::command_info& command, arg_span args) {
  return !command.has(store::command_flag::blocking) &&
         (command.has(store::command_flag::readonly) ||
          store::is_always_held(command, args, config.redelivered_keys));
}

void run_command(server_state& server, connection& client, registered_command& command, arg_span args) {
  client.usage.last_command = &command;
  if (is_local(command.info()))
    run_local(server, client, command, args);
  else if (client.input.ends_at_pop && store::is_holdable_pop(command.info()))
    client.close_after_reply();
  else if (!client.output.is_undeliverable || !is_futile(server.settings(), command.info(), args))
    submit_command(server, client, command, args);
  end_command(client, &command);
}

/// After `verdict::wait`, the next call must pass the same command again.
verdict dispatch(server_state& server, connection& client, arg_span args) {
  auto& progress = client.input.progress;
  if (!std::exchange(client.input.is_repeated, false) && std::exchange(progress.has_new_input, false))
    progress.users_barrier = 0;
  client.output.begin_command();
  std::string error;
  auto* const command = server.commands().find(args, error);
  if (command == nullptr)
    return reject_unknown(server.clients(), client, args, error);
  command_attempt attempt{client, server, *command, args};
  client.usage.has_used_data |= uses_data(command->info());
  const bool is_queued = client.transaction.is_open() && !attempt.has(store::command_flag::not_queued);
  const auto result = is_queued ? pass_gates_to_queue(attempt) : pass_gates_to_run(attempt);
  progress.has_status = false;
  if (result == verdict::reject && attempt.has(store::command_flag::guards_transaction) && args.size() > 1)
    client.transaction.flag_unguarded();
  if (result == verdict::wait)
    postpone_command(client, attempt.reason);
  else if (result == verdict::reject)
    reject_command(server.clients(), client, command, attempt.error);
  else if (is_queued)
    queue_command(server.clients(), client, *command, attempt.args);
  else
    run_command(server, client, *command, attempt.args);
  return result;
}

void process_input(server_state& server, connection& client) {
  auto& parser = client.input.parser;
  parser.set_max_bulk_bytes(server.settings().max_bulk_bytes);
  while (client.input.has_unparsed && client.can_process_input()) {
    const auto command = parser.next(!client.login.must_log_in());
    if (!command)
      client.input.has_unparsed = false;
    else if (const auto refusal = parser.take_refusal(); !refusal.empty())
      reject_skipped(server, client, command->front(), refusal);
    else if (dispatch(server, client, *command) == verdict::wait)
      parser.put_back();
  }
  if (!parser.error().empty() && client.phase < connection_phase::closing) {
    if (parser.is_over_limit())
      server.clients().record_disconnection(client, client_limit::request_size);
    client.output.begin_command();
    server.clients().refuse(client, "ERR Protocol error: " + parser.error());
  }
  parser.buffer_remaining();
  if (client.output.scratch.bytes().capacity() > retained_buffer_bytes)
    client.output.scratch.take();
}

void resume(server_state& server, connection& client) {
  if (client.input.is_postponed())
    client.input.wait = wait_reason::none;
  if (client.input.has_unparsed)
    process_input(server, client);
  server.clients().report_memory(client);
}

void resume_all(server_state& server, const std::vector<client_id>& ids) {
  for (const auto id : ids)
    if (auto* const client = server.clients().find(id)) {
      resume(server, *client);
      server.node().wake(id);
    }
}

} // namespace

void receive(server_state& server, connection& client, std::string_view bytes) {
  server.statistics().input_bytes += bytes.size();
  client.usage.input_bytes += bytes.size();
  client.usage.last_used_at = server.now();
  if (!client.is_open())
    return;
  auto& input = client.input;
  input.progress.has_read_barrier = false; // an earlier barrier does not cover the new commands
  input.progress.has_new_input = true;
  input.parser.feed(bytes);
  input.has_unparsed = true;
  process_input(server, client);
  if (input.parser.buffered_bytes() + client.transaction.bytes() > server.settings().max_query_buffer_bytes)
    server.clients().disconnect(client, client_limit::query_buffer);
  server.clients().report_memory(client);
}

void next_output(server_state& server, connection& client, output_chunk& chunk) {
  server.clients().take_output(client, chunk);
  if (client.requests.last == request_state::export_output && !client.output.has_output()) {
    client.requests.last = request_state::export_chunk;
    server.node().submit(continue_export{client.last_key()});
  }
  if (client.input.has_unparsed)
    process_input(server, client);
  server.clients().report_memory(client);
}

void on_status_ready(server_state& server, connection& client) {
  if (client.input.wait != wait_reason::status)
    return;
  client.input.wait = wait_reason::none;
  client.input.progress.has_status = true;
  resume(server, client);
}

void run_deferred(server_state& server) {
  if (!server.awaited_effects().empty())
    check_awaited_effects(server);
  server.barrier_waiters().release();
  server.clients().check_budget();
  // The turn comes first, and then those that have waited, or the busiest clients would take all the room.
  server.backpressure().advance();
  resume_all(server, server.backpressure().take_resumable());
  while (const auto next = server.write_window().take_turn())
    if (auto* const client = server.clients().find(*next); client && end_window_wait(*client))
      resume_all(server, {*next});
  resume_all(server, server.clients().take_resumable());
  server.tracking().advance();
  if (server.node().barriers().start(server.now()))
    server.node().submit(read_barrier_request{});
}

} // namespace troupe::resp
