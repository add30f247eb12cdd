// Discovery for Redis Cluster clients. There is a single shard: the leader is the master of all slots, and
// the other nodes are its replicas. No node ever redirects a client.

#include "server/resp/connection/connection.hpp"

#include <boost/crc.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace troupe::redis {

namespace redis_cluster_handlers {
namespace {

constexpr int slot_count = 16'384;

void add(store::reply& reply, std::string_view name, std::string_view value) {
  reply.bulk(name);
  reply.bulk(value);
}
void add(store::reply& reply, std::string_view name, std::int64_t value) {
  reply.bulk(name);
  reply.integer(value);
}

/// The primary, its replicas, and this node even if it is neither.
std::vector<const node_endpoint*> known_nodes(const topology_view& view) {
  auto nodes = view.replicas();
  if (view.primary())
    nodes.insert(nodes.begin(), view.primary());
  if (std::ranges::count(nodes, &view.self()) == 0)
    nodes.push_back(&view.self());
  return nodes;
}

bool has_failed(const topology_view& view, const node_endpoint& node) {
  return &node == view.primary() ? !view.is_primary_up() : !node.is_online;
}

void slots(local_context& ctx, const topology_view& view) {
  if (!view.primary())
    return ctx.reply.array(0);
  auto nodes = view.replicas();
  nodes.insert(nodes.begin(), view.primary());
  ctx.reply.array(1);
  ctx.reply.array(2 + nodes.size());
  ctx.reply.integer(0);
  ctx.reply.integer(slot_count - 1);
  for (const auto* const node : nodes) {
    ctx.reply.array(4);
    ctx.reply.bulk(node->host);
    ctx.reply.integer(node->port);
    ctx.reply.bulk(view.node_id(*node));
    ctx.reply.map(0);
  }
}

void shards(local_context& ctx, const topology_view& view) {
  ctx.reply.array(1);
  ctx.reply.map(2);
  ctx.reply.bulk("slots");
  ctx.reply.array(view.primary() ? 2 : 0);
  if (view.primary()) {
    ctx.reply.integer(0);
    ctx.reply.integer(slot_count - 1);
  }
  ctx.reply.bulk("nodes");
  const auto nodes = known_nodes(view);
  ctx.reply.array(nodes.size());
  for (const auto* const node : nodes) {
    constexpr std::size_t fields = 7;
    ctx.reply.map(fields);
    add(ctx.reply, "id", view.node_id(*node));
    add(ctx.reply, "port", node->port);
    add(ctx.reply, "ip", node->host);
    add(ctx.reply, "endpoint", node->host);
    add(ctx.reply, "role", node == view.primary() ? "master" : "replica");
    add(ctx.reply, "replication-offset", static_cast<std::int64_t>(node->applied_index));
    add(ctx.reply, "health", has_failed(view, *node) ? "fail" : node->is_loading ? "loading" : "online");
  }
}

/// A line of CLUSTER NODES. The peer port serves as the cluster bus port, and the Raft term as the epoch.
std::string describe(const local_context& ctx, const topology_view& view, const node_endpoint& node) {
  const bool is_master = &node == view.primary();
  return fmt::format("{} {}:{}@{} {}{}{} {} 0 0 {} {}{}", view.node_id(node), node.host, node.port,
                     node.peer_port, &node == &view.self() ? "myself," : "", is_master ? "master" : "slave",
                     has_failed(view, node) ? ",fail" : "",
                     is_master || !view.primary() ? "-" : view.node_id(*view.primary()),
                     ctx.server.node().get_cluster_status().term,
                     node.is_online ? "connected" : "disconnected",
                     is_master ? fmt::format(" 0-{}", slot_count - 1) : "");
}

void nodes(local_context& ctx, const topology_view& view) {
  std::string text;
  for (const auto* const node : known_nodes(view))
    (text += describe(ctx, view, *node)) += '\n';
  ctx.reply.verbatim(text);
}

void replicas(local_context& ctx, const topology_view& view) {
  const auto known = known_nodes(view);
  const auto named =
      std::ranges::find_if(known, [&](const auto* node) { return view.node_id(*node) == ctx.args[2]; });
  if (named == known.end())
    return ctx.reply.error(fmt::format("ERR Unknown node {}", ctx.args[2].substr(0, max_name_bytes)));
  if (*named != view.primary())
    return ctx.reply.error("ERR The specified node is not a master");
  ctx.reply.array(known.size() - 1);
  for (const auto* const node : std::span(known).subspan(1))
    ctx.reply.bulk(describe(ctx, view, *node));
}

void cluster_info(local_context& ctx, const topology_view& view) {
  const auto term = ctx.server.node().get_cluster_status().term;
  const int assigned = view.primary() ? slot_count : 0;
  const int served = view.is_primary_up() ? slot_count : 0;
  ctx.reply.verbatim(
      fmt::format("cluster_state:{}\r\ncluster_slots_assigned:{}\r\ncluster_slots_ok:{}\r\n"
                  "cluster_slots_pfail:0\r\ncluster_slots_fail:{}\r\ncluster_known_nodes:{}\r\n"
                  "cluster_size:{}\r\ncluster_current_epoch:{}\r\ncluster_my_epoch:{}\r\n",
                  served > 0 ? "ok" : "fail", assigned, served, assigned - served, known_nodes(view).size(),
                  assigned / slot_count, term, term));
}

void my_id(local_context& ctx, const topology_view& view) { ctx.reply.bulk(view.node_id(view.self())); }
void my_shard_id(local_context& ctx, const topology_view& view) { ctx.reply.bulk(view.cluster_id()); }

/// The CRC-16/XMODEM of the key, or of its hash tag, as in the Redis Cluster specification.
void key_slot(local_context& ctx, const topology_view&) {
  auto key = ctx.args[2];
  const auto open = key.find('{');
  if (const auto close = key.find('}', open); close != std::string_view::npos && close > open + 1)
    key = key.substr(open + 1, close - open - 1);
  boost::crc_optimal<16, 0x1021> crc;
  crc.process_bytes(key.data(), key.size());
  ctx.reply.integer(crc.checksum() % slot_count);
}

void reject_slot_query(local_context& ctx, const topology_view&) {
  ctx.reply.error("ERR Keys are not indexed by hash slot: every node stores all keys.");
}

/// Every node serves writes and linearizable reads, and never redirects.
void asking(local_context& ctx, const topology_view&) { ctx.reply.ok(); }

/// READONLY and READWRITE work in every topology.
template <bool is_readonly>
void set_readonly(local_context& ctx) {
  ctx.client.session().is_readonly = is_readonly;
  ctx.reply.ok();
}

/// Clients use this error to tell a standalone server from a cluster.
template <void (*handler)(local_context&, const topology_view&)>
void if_enabled(local_context& ctx) {
  if (ctx.server.settings().topology != topology::cluster)
    return ctx.reply.error("ERR This instance has cluster support disabled");
  handler(ctx, view_topology(ctx));
}

using enum store::command_flag;
using store::acl;
using store::no_keys;

constexpr std::string_view slots_summary = "Not supported: every node stores all keys.";

constexpr store::command_info table[] = {
    {"ASKING", 1, if_enabled<asking>, fast, no_keys, "cluster", "", "No-op: slots never migrate.",
     acl::connection},
    {"CLUSTER COUNTKEYSINSLOT", 3, if_enabled<reject_slot_query>, stale, no_keys, "cluster", "slot",
     slots_summary},
    {"CLUSTER GETKEYSINSLOT", 4, if_enabled<reject_slot_query>, stale, no_keys, "cluster", "slot count",
     slots_summary},
    {"CLUSTER INFO", 2, if_enabled<cluster_info>, stale | needs_status, no_keys, "cluster", "",
     "Returns the state of the cluster."},
    {"CLUSTER KEYSLOT", 3, if_enabled<key_slot>, stale, no_keys, "cluster", "key",
     "Returns the hash slot of a key."},
    {"CLUSTER MYID", 2, if_enabled<my_id>, stale | needs_status, no_keys, "cluster", "",
     "Returns the id of this node."},
    {"CLUSTER MYSHARDID", 2, if_enabled<my_shard_id>, stale | needs_status, no_keys, "cluster", "",
     "Returns the id of the only shard."},
    {"CLUSTER NODES", 2, if_enabled<nodes>, stale | needs_status, no_keys, "cluster", "",
     "Lists the master and its reachable replicas."},
    {"CLUSTER REPLICAS", 3, if_enabled<replicas>, admin | stale | needs_status, no_keys, "cluster", "node-id",
     "Lists the reachable replicas of the master."},
    {"CLUSTER SHARDS", 2, if_enabled<shards>, stale | needs_status, no_keys, "cluster", "",
     "Returns the mapping of slots to shards."},
    {"CLUSTER SLAVES", 3, if_enabled<replicas>, admin | stale | needs_status, no_keys, "cluster", "node-id",
     "Deprecated alias of REPLICAS."},
    {"CLUSTER SLOTS", 2, if_enabled<slots>, stale | needs_status, no_keys, "cluster", "",
     "Returns the mapping of slots to nodes."},
    {"READONLY", 1, set_readonly<true>, loading | stale | fast, no_keys, "cluster", "",
     "Accepts stale reads on this connection, if stale-reads is yes.", acl::connection},
    {"READWRITE", 1, set_readonly<false>, loading | stale | fast, no_keys, "cluster", "",
     "Makes the reads of this connection linearizable again.", acl::connection},
};

} // namespace
} // namespace redis_cluster_handlers

std::span<const store::command_info> redis_cluster_commands() { return redis_cluster_handlers::table; }

} // namespace troupe::redis
