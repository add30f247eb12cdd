#include "server/resp/dispatch/pacing.hpp"

namespace troupe::resp {

namespace {

bool is_paced(const store::command_info& command) {
  return changes_state(command) && !command.has(store::command_flag::admin);
}

void add_cost(write_cost& cost, const store::command_info& command, arg_span args) {
  constexpr std::size_t element_cost = 64, max_elements = 64;
  const auto stored_elements = command.has(store::command_flag::runs_lua) ? max_elements
                               : command.cost.counter                     ? command.cost.counter(args)
                                                                          : command.cost.elements;
  cost.of_stored_data += element_cost * std::min(stored_elements, max_elements);
  for (const auto arg : args)
    cost.of_arguments += element_cost + arg.size();
}

/// The cost of the command, or of the transaction that it runs; 0 if that is not paced.
write_cost cost_of(const command_attempt& attempt) {
  write_cost cost;
  if (!attempt.has(store::command_flag::runs_transaction)) {
    if (is_paced(attempt.info()))
      add_cost(cost, attempt.info(), attempt.args);
    return cost;
  }
  const auto& queue = attempt.client.transaction.commands();
  if (std::ranges::any_of(queue, [](const auto& queued) { return is_paced(queued.command->info()); }))
    for (const auto& [command, args] : queue)
      add_cost(cost, command->info(), args.args());
  return cost;
}

/// Whether the command is one of those that the router would have had, and failed, without the window.
bool take_overdue(command_attempt& attempt, std::size_t cost) {
  constexpr auto min_cost = max_pending_bytes / max_pending_commands; // so that both limits hold
  auto& overdue = attempt.client.input.overdue;
  if (attempt.server.now() >= overdue.until)
    overdue = {};
  if (overdue.cost == 0 || (cost == 0 && is_local(attempt.info())))
    return false;
  overdue.cost -= std::min(overdue.cost, std::max(cost, min_cost));
  return true;
}

} // namespace

verdict pace(command_attempt& attempt) {
  auto& client = attempt.client;
  auto& server = attempt.server;
  const auto cost = cost_of(attempt);
  if (client.input.overdue.cost > 0 && take_overdue(attempt, cost.of_arguments)) {
    const auto own_error = server.node().condition().error();
    return attempt.reject(own_error.empty() ? cluster_down_error : own_error);
  }
  if (cost.of_arguments == 0)
    return verdict::run;
  if (!server.backpressure().cannot_wait(client) &&
      !server.write_window().admit(client.id(), client.output.replies.used_allowance() + cost.of_arguments))
    return attempt.wait_for(wait_reason::window);
  attempt.progress.cost = cost;
  return verdict::run;
}

void charge_write(server_state& server, connection& client, pending_reply& pending) {
  const auto cost = std::exchange(client.input.progress.cost, {});
  if (cost.of_arguments == 0)
    return;
  auto& replies = client.output.replies;
  if (server.write_window().fits_allowance(client.id(), replies.used_allowance() + cost.of_arguments))
    replies.use_allowance(pending, cost.of_arguments);
  else
    server.write_window().count(client.last_key(), cost.of_arguments + cost.of_stored_data);
}

bool end_window_wait(connection& client) {
  if (client.input.wait != wait_reason::window)
    return false;
  client.input.wait = wait_reason::none;
  return true;
}

void on_requests_timed_out(server_state& server) {
  constexpr std::chrono::milliseconds time_to_read(200); // what has waited in the socket
  for (const auto id : server.write_window().take_waiting())
    if (auto* const client = server.clients().find(id); client && end_window_wait(*client)) {
      client->input.overdue = {max_pending_bytes, server.now() + time_to_read};
      server.clients().resume_later(*client);
    }
}

} // namespace troupe::resp
