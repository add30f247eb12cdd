// ROLE, and the commands of the Sentinel port. Each node acts as one Sentinel, and reports the result of the
// Raft election.

#include "server/resp/commands/admin_commands.hpp"
#include "server/resp/commands/reply_fields.hpp"
#include "server/resp/monitoring/info.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace sentinel_handlers {
namespace {

constexpr std::string_view no_primary_error = "IDONTKNOW This node knows of no usable primary";

using field_list = std::vector<std::pair<std::string_view, std::string>>;

void data_role(local_context& ctx) {
  const auto view = ctx.view_topology();
  const auto offset = static_cast<std::int64_t>(view.self().applied_index);
  if (!view.is_primary()) {
    const auto* const primary = view.primary();
    ctx.reply.array(5);
    ctx.reply.bulk("slave");
    ctx.reply.bulk(primary ? primary->host : "?");
    ctx.reply.integer(primary ? primary->port : 0);
    ctx.reply.bulk(!view.is_primary_up() ? "connect" : view.self().is_loading() ? "sync" : "connected");
    return ctx.reply.integer(offset);
  }
  const auto replicas = view.replicas();
  ctx.reply.array(3);
  ctx.reply.bulk("master");
  ctx.reply.integer(offset);
  ctx.reply.array(replicas.size());
  for (const auto* const node : replicas) {
    ctx.reply.array(3);
    ctx.reply.bulk(node->host);
    ctx.reply.bulk(std::to_string(node->port));
    ctx.reply.bulk(std::to_string(node->applied_index));
  }
}

void sentinel_role(local_context& ctx) {
  ctx.reply.array(2);
  ctx.reply.bulk("sentinel");
  ctx.reply.array(1);
  ctx.reply.bulk(sentinel_master_name);
}

void info(local_context& ctx) { ctx.reply.verbatim(format_info(ctx.server, ctx.args.subspan(1))); }

// ---- discovery

/// Some clients read the first five fields by position.
void add_instance(store::reply& reply, std::string_view name, const node_endpoint& node, std::uint16_t port,
                  const std::string& run_id, const field_list& more) {
  const field_list first{
      {"name", std::string(name)}, {"ip", node.host}, {"port", std::to_string(port)}, {"runid", run_id}};
  reply.map(first.size() + more.size());
  for (const auto* const fields : {&first, &more})
    for (const auto& [field_name, text] : *fields)
      add_field(reply, field_name, text);
}

std::size_t quorum(const cluster_status& status) {
  return static_cast<std::size_t>(
             std::ranges::count(status.members, member_role::voter, &cluster_status::member::role)) /
             2 +
         1;
}

void add_primary(local_context& ctx, const topology_view& view, const node_endpoint& node) {
  const auto& status = ctx.server.node().get_cluster_status();
  add_instance(ctx.reply, sentinel_master_name, node, node.port, view.run_id(node),
               {{"flags", view.is_primary_up() ? "master" : "s_down,o_down,master"},
                {"role-reported", "master"},
                {"config-epoch", std::to_string(status.term)},
                {"num-slaves", std::to_string(view.replicas().size())},
                {"num-other-sentinels", std::to_string(view.other_sentinels().size())},
                {"quorum", std::to_string(quorum(status))}});
}

bool check_master_name(local_context& ctx) {
  if (ctx.args[2] == sentinel_master_name)
    return true;
  ctx.reply.error("ERR No such master with that name");
  return false;
}

/// An empty list would say that there is no such master, and after an error redis-py asks no other Sentinel.
/// So a node that knows no primary lists itself, as one that is down.
void masters(local_context& ctx) {
  const auto view = ctx.view_topology();
  ctx.reply.array(1);
  add_primary(ctx, view, view.primary_or_self());
}

void master(local_context& ctx) {
  if (!check_master_name(ctx))
    return;
  const auto view = ctx.view_topology();
  view.primary() ? add_primary(ctx, view, *view.primary()) : ctx.reply.error(no_primary_error);
}

/// Like Sentinel, names the previous primary during a failover: some clients take null for a wrong master
/// name, and give up. IDONTKNOW tells a client to ask the next Sentinel.
void master_address(local_context& ctx) {
  const auto view = ctx.view_topology();
  if (ctx.args[2] != sentinel_master_name)
    return ctx.reply.null_array();
  if (!view.primary() || (view.is_primary() && !view.is_primary_up()))
    return ctx.reply.error(no_primary_error);
  ctx.reply.array(2);
  ctx.reply.bulk(view.primary()->host);
  ctx.reply.bulk(std::to_string(view.primary()->port));
}

void replicas(local_context& ctx) {
  if (!check_master_name(ctx))
    return;
  const auto view = ctx.view_topology();
  const auto* const primary = view.primary();
  const auto nodes = view.replicas();
  ctx.reply.array(nodes.size());
  for (const auto* const node : nodes)
    add_instance(ctx.reply, to_string(host_port{node->host, node->port}), *node, node->port,
                 view.run_id(*node),
                 {{"flags", "slave"},
                  {"role-reported", "slave"},
                  {"master-link-status", view.is_primary_up() ? "ok" : "err"},
                  {"master-host", primary ? primary->host : "?"},
                  {"master-port", std::to_string(primary ? primary->port : 0)},
                  {"slave-repl-offset", std::to_string(node->applied_index)}});
}

void sentinels(local_context& ctx) {
  if (!check_master_name(ctx))
    return;
  const auto view = ctx.view_topology();
  const auto nodes = view.other_sentinels();
  ctx.reply.array(nodes.size());
  for (const auto* const node : nodes)
    add_instance(ctx.reply, view.node_id(*node), *node, node->sentinel_port, view.node_id(*node),
                 {{"flags", "sentinel"}});
}

void my_id(local_context& ctx) {
  const auto view = ctx.view_topology();
  ctx.reply.bulk(view.node_id(view.self()));
}

// ---- failover

bool is_usable_voter(const cluster_status::member& member) {
  return member.role == member_role::voter && member.condition.is_up();
}

void check_quorum(local_context& ctx) {
  if (!check_master_name(ctx))
    return;
  const auto& status = ctx.server.node().get_cluster_status();
  const auto usable = static_cast<std::size_t>(std::ranges::count_if(status.members, is_usable_voter));
  if (usable >= quorum(status))
    return ctx.reply.simple(
        fmt::format("OK {} usable Sentinels. Quorum and failover authorization can be reached", usable));
  ctx.reply.error(fmt::format("NOQUORUM {} usable Sentinels. Not enough available Sentinels to reach the "
                              "majority and authorize a failover",
                              usable));
}

/// Transfers leadership to the follower with the least lag, among the fit ones if there are any.
void failover(local_context& ctx) {
  if (!check_master_name(ctx))
    return;
  auto followers = ctx.server.node().get_cluster_status().members;
  std::erase_if(followers, [](const auto& member) {
    return member.is_leader || !is_usable_voter(member) || !member.condition.serves_clients();
  });
  if (followers.empty() || ctx.server.settings().topology == topology::standalone)
    return ctx.reply.error("NOGOODSLAVE No suitable replica to promote");
  const auto rank = [](const auto& member) { return std::pair(!member.is_fit_to_lead, member.lag); };
  transfer_leadership(ctx, std::ranges::min(followers, {}, rank).name);
}

using enum store::command_flag;
using store::acl;
using store::no_keys;

constexpr auto role_flags = noscript | loading | stale | fast;
constexpr auto discovery_flags = admin | noscript | loading | stale | needs_status;
/// Not `loading`: the voters are unknown until the data is loaded.
constexpr auto failover_flags = admin | noscript | stale | needs_status;

constexpr store::command_info data_table[] = {
    {"ROLE", 1, data_role, role_flags | needs_status, no_keys, "server", "",
     "Returns this node's role in the topology. Every node serves reads and writes.",
     acl::admin | acl::dangerous},
};

constexpr store::command_info sentinel_table[] = {
    {"INFO", -1, info, loading | stale | needs_status, no_keys, "server", "[section [section ...]]",
     "Returns information about this Sentinel.", acl::dangerous},
    {"ROLE", 1, sentinel_role, role_flags, no_keys, "server", "", "Returns `sentinel` and the master name.",
     acl::admin | acl::dangerous},
    {"SENTINEL CKQUORUM", 3, check_quorum, failover_flags, no_keys, "sentinel", "name",
     "Checks that a majority of the voters is reachable."},
    {"SENTINEL FAILOVER", 3, failover, failover_flags, no_keys, "sentinel", "name",
     "Transfers leadership to another node, and waits until it leads."},
    {"SENTINEL GET-MASTER-ADDR-BY-NAME", 3, master_address, discovery_flags, no_keys, "sentinel", "name",
     "Returns the primary's address."},
    {"SENTINEL GET-PRIMARY-ADDR-BY-NAME", 3, master_address, discovery_flags, no_keys, "sentinel", "name",
     "Alias of GET-MASTER-ADDR-BY-NAME."},
    {"SENTINEL MASTER", 3, master, discovery_flags, no_keys, "sentinel", "name",
     "Returns details about the primary."},
    {"SENTINEL MASTERS", 2, masters, discovery_flags, no_keys, "sentinel", "", "Lists the only primary."},
    {"SENTINEL MYID", 2, my_id, discovery_flags, no_keys, "sentinel", "", "Returns the id of this Sentinel."},
    {"SENTINEL PRIMARIES", 2, masters, discovery_flags, no_keys, "sentinel", "", "Alias of MASTERS."},
    {"SENTINEL PRIMARY", 3, master, discovery_flags, no_keys, "sentinel", "name", "Alias of MASTER."},
    {"SENTINEL REPLICAS", 3, replicas, discovery_flags, no_keys, "sentinel", "name",
     "Lists the replicas that serve clients."},
    {"SENTINEL SENTINELS", 3, sentinels, discovery_flags, no_keys, "sentinel", "name",
     "Lists the other Sentinel endpoints."},
    {"SENTINEL SLAVES", 3, replicas, discovery_flags, no_keys, "sentinel", "name",
     "Deprecated alias of REPLICAS."},
};

} // namespace
} // namespace sentinel_handlers

std::span<const store::command_info> role_commands() { return sentinel_handlers::data_table; }
std::span<const store::command_info> sentinel_commands() { return sentinel_handlers::sentinel_table; }

} // namespace troupe::resp
