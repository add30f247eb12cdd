// Topology discovery for Redis Cluster and Redis Sentinel clients. Every node serves every command, so both
// report a single shard: the leader is the master of all slots, and the other nodes are its replicas.

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/node_endpoint.hpp"
#include "actors/network/redis/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace troupe::redis {

namespace redis_cluster_handlers {
namespace {

constexpr int last_slot = 16'383;

std::string id_of(const cluster_status& status, std::string_view node_id) {
  return fmt::format("{:0>40}", status.name + std::string(node_id));
}

void add(store::reply& reply, std::string_view name, std::string_view value) {
  reply.bulk(name);
  reply.bulk(value);
}
void add(store::reply& reply, std::string_view name, std::int64_t value) {
  reply.bulk(name);
  reply.integer(value);
}

// ---- CLUSTER

void slots(local_context& ctx) {
  const auto endpoints = reachable_nodes(ctx);
  ctx.reply.array(1);
  ctx.reply.array(2 + endpoints.size());
  ctx.reply.integer(0);
  ctx.reply.integer(last_slot);
  for (const auto& node : endpoints) {
    ctx.reply.array(4);
    ctx.reply.bulk(node.host);
    ctx.reply.integer(node.port);
    ctx.reply.bulk(node.id);
    ctx.reply.array(0);
  }
}

void shards(local_context& ctx) {
  const auto endpoints = reachable_nodes(ctx);
  ctx.reply.array(1);
  ctx.reply.map(2);
  ctx.reply.bulk("slots");
  ctx.reply.array(2);
  ctx.reply.integer(0);
  ctx.reply.integer(last_slot);
  ctx.reply.bulk("nodes");
  ctx.reply.array(endpoints.size());
  for (const auto& node : endpoints) {
    constexpr std::size_t fields = 7;
    ctx.reply.map(fields);
    add(ctx.reply, "id", node.id);
    add(ctx.reply, "port", node.port);
    add(ctx.reply, "ip", node.host);
    add(ctx.reply, "endpoint", node.host);
    add(ctx.reply, "role", &node == endpoints.data() ? "master" : "replica");
    add(ctx.reply, "replication-offset", 0);
    add(ctx.reply, "health", "online");
  }
}

void nodes(local_context& ctx) {
  const auto endpoints = reachable_nodes(ctx);
  std::string text;
  for (const auto& node : endpoints) {
    const bool is_master = &node == endpoints.data();
    fmt::format_to(std::back_inserter(text), "{} {}:{}@{} {}{} {} 0 0 1 connected{}\n", node.id, node.host,
                   node.port, node.port, node.is_self ? "myself," : "", is_master ? "master" : "slave",
                   is_master ? "-" : endpoints.front().id, is_master ? fmt::format(" 0-{}", last_slot) : "");
  }
  ctx.reply.verbatim(text);
}

void cluster_info(local_context& ctx) {
  const auto cluster = ctx.server.node().get_cluster_status();
  const bool has_leader = std::any_of(cluster.members.begin(), cluster.members.end(),
                                      [](const auto& member) { return member.is_leader; });
  ctx.reply.verbatim(fmt::format("cluster_state:{}\r\ncluster_slots_assigned:{}\r\ncluster_slots_ok:{}\r\n"
                                 "cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:{}\r\n"
                                 "cluster_size:1\r\ncluster_current_epoch:{}\r\ncluster_my_epoch:{}\r\n",
                                 has_leader ? "ok" : "fail", last_slot + 1, last_slot + 1,
                                 cluster.members.size(), cluster.term, cluster.term));
}

void my_id(local_context& ctx) {
  for (const auto& node : reachable_nodes(ctx))
    if (node.is_self)
      ctx.reply.bulk(node.id);
}

/// READONLY and READWRITE are no-ops: every node serves writes and linearizable reads.
void ok(local_context& ctx) { ctx.reply.ok(); }

// ---- SENTINEL

/// The master name used in most Sentinel examples.
constexpr std::string_view master_name = "mymaster";

/// @param role  `master`, `slave` or `sentinel`
void describe(const node_endpoint& node, std::string_view role, std::size_t peer_count, store::reply& reply) {
  constexpr std::size_t fields = 8;
  reply.map(fields);
  add(reply, "name",
      role == "master" ? std::string(master_name) : fmt::format("{}:{}", node.host, node.port));
  add(reply, "ip", node.host);
  add(reply, "port", std::to_string(node.port));
  add(reply, "runid", node.id);
  add(reply, "flags", role);
  add(reply, "num-slaves", std::to_string(peer_count));
  add(reply, "num-other-sentinels", std::to_string(peer_count));
  add(reply, "quorum", std::to_string(peer_count / 2 + 1));
}

bool check_master_name(local_context& ctx) {
  if (ctx.args[2] == master_name)
    return true;
  ctx.reply.error(fmt::format("ERR No such master with that name: use {}", master_name));
  return false;
}

void masters(local_context& ctx) {
  const auto endpoints = reachable_nodes(ctx);
  ctx.reply.array(1);
  describe(endpoints.front(), "master", endpoints.size() - 1, ctx.reply);
}

void master(local_context& ctx) {
  const auto endpoints = reachable_nodes(ctx);
  if (check_master_name(ctx))
    describe(endpoints.front(), "master", endpoints.size() - 1, ctx.reply);
}

void master_address(local_context& ctx) {
  if (ctx.args[2] != master_name)
    return ctx.reply.null_array();
  const auto master_node = reachable_nodes(ctx).front();
  ctx.reply.array(2);
  ctx.reply.bulk(master_node.host);
  ctx.reply.bulk(std::to_string(master_node.port));
}

void replicas(local_context& ctx) {
  if (!check_master_name(ctx))
    return;
  const auto endpoints = reachable_nodes(ctx);
  ctx.reply.array(endpoints.size() - 1);
  for (auto node = std::next(endpoints.begin()); node != endpoints.end(); ++node)
    describe(*node, "slave", endpoints.size() - 1, ctx.reply);
}

void sentinels(local_context& ctx) {
  if (!check_master_name(ctx))
    return;
  auto endpoints = reachable_nodes(ctx);
  std::erase_if(endpoints, [](const auto& node) { return node.is_self || node.sentinel_port == 0; });
  ctx.reply.array(endpoints.size());
  for (auto& node : endpoints) {
    node.port = node.sentinel_port;
    describe(node, "sentinel", endpoints.size(), ctx.reply);
  }
}

using enum store::command_flag;
using store::acl;
using store::no_keys;

constexpr store::command_info cluster_table[] = {
    {"CLUSTER INFO", 2, cluster_info, stale | needs_status, no_keys, "cluster", "",
     "Returns the state of the cluster."},
    {"CLUSTER MYID", 2, my_id, stale | needs_status, no_keys, "cluster", "", "Returns the id of this node."},
    {"CLUSTER NODES", 2, nodes, stale | needs_status, no_keys, "cluster", "", "Lists the reachable nodes."},
    {"CLUSTER SHARDS", 2, shards, stale | needs_status, no_keys, "cluster", "",
     "Returns the mapping of slots to shards."},
    {"CLUSTER SLOTS", 2, slots, stale | needs_status, no_keys, "cluster", "",
     "Returns the mapping of slots to nodes."},
    {"READONLY", 1, ok, loading | stale | fast, no_keys, "cluster", "", "No-op: every node serves reads.",
     acl::connection},
    {"READWRITE", 1, ok, loading | stale | fast, no_keys, "cluster", "",
     "No-op: every node serves reads and writes.", acl::connection},
};

constexpr auto admin_flags = admin | noscript | loading | stale;

constexpr store::command_info sentinel_table[] = {
    {"SENTINEL GET-MASTER-ADDR-BY-NAME", 3, master_address, admin_flags | needs_status, no_keys, "sentinel",
     "name", "Returns the leader's address."},
    {"SENTINEL MASTER", 3, master, admin_flags | needs_status, no_keys, "sentinel", "name",
     "Returns details about the leader."},
    {"SENTINEL MASTERS", 2, masters, admin_flags | needs_status, no_keys, "sentinel", "",
     "Lists the leader as the only master."},
    {"SENTINEL REPLICAS", 3, replicas, admin_flags | needs_status, no_keys, "sentinel", "name",
     "Lists the other nodes."},
    {"SENTINEL SENTINELS", 3, sentinels, admin_flags | needs_status, no_keys, "sentinel", "name",
     "Lists the other Sentinel endpoints."},
    {"SENTINEL SLAVES", 3, replicas, admin_flags | needs_status, no_keys, "sentinel", "name",
     "Deprecated alias of REPLICAS."},
};

} // namespace
} // namespace redis_cluster_handlers

std::vector<node_endpoint> reachable_nodes(const local_context& ctx) {
  using redis_cluster_handlers::id_of;
  const auto cluster = ctx.server.node().get_cluster_status();
  const auto& local_address = ctx.client.local_address();
  std::vector<node_endpoint> endpoints{{.id = id_of(cluster, cluster.id),
                                        .host = local_address.substr(0, local_address.rfind(':')),
                                        .port = ctx.server.settings().port,
                                        .sentinel_port = 0,
                                        .is_self = true,
                                        .is_leader = false}};
  for (const auto& member : cluster.members) {
    if (member.id == cluster.id)
      endpoints.front().is_leader = member.is_leader;
    else if (member.is_reachable && !member.is_stalled && member.last_report.client_port != 0)
      endpoints.push_back({.id = id_of(cluster, member.id),
                           .host = member.host,
                           .port = member.last_report.client_port,
                           .sentinel_port = member.last_report.sentinel_port,
                           .is_self = false,
                           .is_leader = member.is_leader});
  }
  for (auto& node : endpoints)
    if (node.host.starts_with('['))
      node.host = node.host.substr(1, node.host.size() - 2);
  const auto leader =
      std::find_if(endpoints.begin(), endpoints.end(), [](const auto& node) { return node.is_leader; });
  if (leader != endpoints.end())
    std::iter_swap(endpoints.begin(), leader);
  return endpoints;
}

std::span<const store::command_info> redis_cluster_commands() {
  return redis_cluster_handlers::cluster_table;
}
std::span<const store::command_info> sentinel_commands() { return redis_cluster_handlers::sentinel_table; }

} // namespace troupe::redis
