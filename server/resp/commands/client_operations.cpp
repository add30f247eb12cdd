#include "server/resp/commands/client_operations.hpp"

#include "protocol/overloaded.hpp"
#include "server/resp/dispatch/client_access.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

namespace troupe::resp {

namespace {

cluster::client_type type_of(const connection& client) {
  return client.subscriptions.is_empty() ? cluster::client_type::normal : cluster::client_type::pubsub;
}

std::vector<connection*> select_clients(server_state& server, const cluster::client_filter& filter) {
  std::vector<connection*> selected;
  if (filter.ids.empty())
    for (const auto& [id, client] : server.connections())
      selected.push_back(client.get());
  for (const auto id : filter.ids)
    if (auto* const client = server.clients().find(id))
      selected.push_back(client);
  const auto differs = [](const auto& wanted, const auto& actual) { return wanted && *wanted != actual; };
  std::erase_if(selected, [&](const connection* client) {
    return client->id() == filter.skipped_id || differs(filter.type, type_of(*client)) ||
           differs(filter.address, client->address()) ||
           differs(filter.local_address, client->local_address()) ||
           differs(filter.user, client->login.user().name) ||
           (server.now() - client->usage.connected_at) / std::chrono::seconds(1) < filter.min_age_s;
  });
  return selected;
}

cluster::client_result list_local_clients(server_state& server, const cluster::client_filter& filter) {
  constexpr std::size_t max_list_bytes = 2 * max_command_bytes; // fits in a peer message
  const auto selected = select_clients(server, filter);
  cluster::client_result result{.count = selected.size()};
  std::size_t bytes = 0;
  for (const auto* const client : selected) {
    auto text = describe_client(*client, server.now());
    bytes += text.size();
    if (bytes > max_list_bytes)
      return {.count = selected.size()};
    result.lines.push_back({client->id(), std::move(text)});
  }
  return result;
}

cluster::client_result kill_local_clients(server_state& server, const cluster::client_filter& filter,
                                          const connection* caller) {
  cluster::client_result result;
  for (auto* const client : select_clients(server, filter)) {
    if (client->is_finished())
      continue;
    if (client == caller) {
      client->close_after_reply();
    } else {
      server.clients().close(*client);
      server.unsubscribe_all(*client); // the caller's next command must not count it
    }
    ++result.count;
  }
  return result;
}

cluster::client_result unblock_local_client(server_state& server, const cluster::unblock_client& request) {
  auto* const client = server.clients().find(request.id);
  if (client == nullptr || !client->requests.is_blocked())
    return {};
  server.clients().unblock(*client, request.with_error);
  return {.count = 1};
}

} // namespace

cluster::client_result run_client_operation(server_state& server, const cluster::client_operation& operation,
                                            connection* caller) {
  const overloaded run{
      [&](const cluster::list_clients& list) { return list_local_clients(server, list.filter); },
      [&](const cluster::kill_clients& kill) { return kill_local_clients(server, kill.filter, caller); },
      [&](const cluster::unblock_client& unblock) { return unblock_local_client(server, unblock); },
      [&](const cluster::pause_clients& pause) {
        const std::chrono::milliseconds length(std::clamp<std::int64_t>(pause.length_ms, 0, max_pause_ms));
        server.pause(server.now() + length, pause.writes_only);
        return cluster::client_result{};
      },
      [&](const cluster::read_acl_log&) {
        const auto& entries = server.acl_log().entries();
        return cluster::client_result{.acl_log = {entries.begin(), entries.end()}};
      },
      [&](const cluster::reset_acl_log&) {
        server.acl_log().clear();
        return cluster::client_result{};
      },
      [&](const cluster::unpause_clients&) {
        server.unpause();
        return cluster::client_result{};
      }};
  return std::visit(run, operation);
}

namespace {

void reply_confirmation(store::reply& out, const cluster::client_result& missed) {
  if (missed.lines.empty())
    return out.ok();
  out.error(
      fmt::format("ERR No confirmation from {}. The command has taken effect on the other nodes. Repeat "
                  "it when all nodes are reachable.",
                  fmt::join(missed.lines | std::views::transform(&cluster::client_line::text), ", ")));
}

/// @param needs_all  the formatter gets the members that have not answered; see `peer_clients::query`
void run_and_query(local_context& ctx, cluster::client_operation operation, result_formatter format,
                   bool needs_all) {
  if (ctx.client.is_closed()) // evicted for the results of earlier commands in its transaction
    return;
  const bool may_ask_peers = may_act_beyond_node(ctx.server.node(), ctx.client);
  const bool only_reads = std::holds_alternative<cluster::list_clients>(operation) ||
                          std::holds_alternative<cluster::read_acl_log>(operation);
  if (!may_ask_peers && !only_reads)
    return ctx.reply.error(outdated_users_error(ctx.server.node()));
  auto local = run_client_operation(ctx.server, operation, &ctx.client);
  auto& peers = ctx.server.peers();
  if (!may_ask_peers || !(needs_all ? peers.has_other_member() : peers.has_peer_to_query()))
    return format(ctx.reply, local);
  ctx.client.requests.partial_reply.add_gap(ctx.reply, ctx.position, std::move(local), std::move(format));
  ctx.server.clients().report_memory(ctx.client);
  peers.query(ctx.client.id(), std::move(operation), needs_all);
}

} // namespace

void run_on_all_nodes(local_context& ctx, cluster::client_operation operation, result_formatter format) {
  run_and_query(ctx, std::move(operation), std::move(format), false);
}

void confirm_on_all_nodes(local_context& ctx, cluster::client_operation operation) {
  run_and_query(ctx, std::move(operation), reply_confirmation, true);
}

} // namespace troupe::resp
