// Discovery for Redis Cluster clients. The leader of each shard is a master, and its other nodes are the
// replicas.

#include "server/resp/commands/reply_fields.hpp"
#include "server/resp/dispatch/context.hpp"
#include "server/resp/monitoring/shard_summary.hpp"
#include "server/resp/topology/cluster_layout.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace redis_cluster_handlers {
namespace {

std::vector<listed_shard> list(const local_context& ctx) {
  auto& node = ctx.server.node();
  return list_shards(ctx.server.settings().topology, node.get_cluster_status(), node.shards().get(),
                     ctx.client.local_address());
}

/// False if the slots that the list lacks may have an owner: this node has restarted, and has not applied its
/// log yet, or it knows no address of their shard.
bool is_complete(const local_context& ctx, const std::vector<listed_shard>& all) {
  std::size_t listed = 0;
  for (const auto& shard : all)
    listed += count_slots(shard.slots);
  auto& node = ctx.server.node();
  const auto& state = own_shard_state(node.shards().get());
  return listed == cluster::slot_count ||
         (node.get_cluster_status().has_caught_up && !state.name.empty() &&
          listed + count_slots(state.table.slots_of({})) == cluster::slot_count);
}

template <void (*handler)(local_context&, const std::vector<listed_shard>&)>
void with_owners(local_context& ctx) {
  const auto all = list(ctx);
  if (!is_complete(ctx, all))
    return ctx.reply.error("CLUSTERDOWN This node does not know the owners of the slots yet");
  handler(ctx, all);
}

void add_slot_range(store::reply& reply, cluster::slot_range range, const listed_shard& owner) {
  std::vector<const listed_node*> nodes;
  for (const auto& node : owner.nodes)
    if (nodes.empty() || (node.is_online && !node.is_loading))
      nodes.push_back(&node);
  reply.array(2 + nodes.size());
  reply.integer(range.first);
  reply.integer(range.last);
  for (const auto* const node : nodes) {
    reply.array(4);
    reply.bulk(node->host);
    reply.integer(node->port);
    reply.bulk(node->id);
    reply.map(0);
  }
}

void slots(local_context& ctx, const std::vector<listed_shard>& all) {
  std::vector<std::pair<cluster::slot_range, const listed_shard*>> ranges;
  for (const auto& shard : all)
    for (const auto range : shard.slots)
      ranges.emplace_back(range, &shard);
  std::ranges::sort(ranges, {}, [](const auto& entry) { return entry.first.first; });
  ctx.reply.array(ranges.size());
  for (const auto& [range, owner] : ranges)
    add_slot_range(ctx.reply, range, *owner);
}

bool is_master(const listed_shard& shard, const listed_node& node) { return &node == &shard.nodes.front(); }

void add_shard(store::reply& reply, const listed_shard& shard) {
  reply.map(2);
  reply.bulk("slots");
  reply.array(2 * shard.slots.size());
  for (const auto range : shard.slots) {
    reply.integer(range.first);
    reply.integer(range.last);
  }
  reply.bulk("nodes");
  reply.array(shard.nodes.size());
  for (const auto& node : shard.nodes) {
    constexpr std::size_t fields = 7;
    reply.map(fields);
    add_field(reply, "id", node.id);
    add_field(reply, "port", node.port);
    add_field(reply, "ip", node.host);
    add_field(reply, "endpoint", node.host);
    add_field(reply, "role", is_master(shard, node) ? "master" : "replica");
    add_field(reply, "replication-offset", node.applied_index);
    add_field(reply, "health", node.has_failed ? "fail" : node.is_loading ? "loading" : "online");
  }
}

void shards(local_context& ctx, const std::vector<listed_shard>& all) {
  ctx.reply.array(all.size());
  for (const auto& shard : all)
    add_shard(ctx.reply, shard);
}

/// A line of CLUSTER NODES. The peer port serves as the cluster bus port, and the Raft term as the epoch.
std::string describe(const listed_shard& shard, const listed_node& node) {
  const bool has_slots = is_master(shard, node) && !shard.slots.empty();
  return fmt::format("{} {}:{}@{} {}{}{} {} 0 0 {} {}{}", node.id, node.host, node.port, node.peer_port,
                     node.is_self ? "myself," : "", is_master(shard, node) ? "master" : "slave",
                     node.has_failed ? ",fail" : "", is_master(shard, node) ? "-" : shard.nodes.front().id,
                     shard.term, node.is_online ? "connected" : "disconnected",
                     has_slots ? " " + cluster::to_string(shard.slots) : "");
}

/// How Redis marks a slot that is migrating; empty if this shard moves none.
std::string describe_move(const local_context& ctx, const std::vector<listed_shard>& all) {
  const auto& view = ctx.server.node().shards();
  if (!view || !view->state || !view->state->outgoing)
    return {};
  const auto& move = *view->state->outgoing;
  const auto target = std::ranges::find(all, move.target, &listed_shard::name);
  return target == all.end() ? "" : fmt::format(" [{}->-{}]", move.slot, target->nodes.front().id);
}

void nodes(local_context& ctx, const std::vector<listed_shard>& all) {
  std::string text;
  for (const auto& shard : all)
    for (const auto& node : shard.nodes)
      text += describe(shard, node) + (text.empty() ? describe_move(ctx, all) : "") + '\n';
  ctx.reply.verbatim(text);
}

void replicas(local_context& ctx) {
  for (const auto& shard : list(ctx)) {
    const auto named = std::ranges::find(shard.nodes, ctx.args[2], &listed_node::id);
    if (named == shard.nodes.end())
      continue;
    if (!is_master(shard, *named))
      return ctx.reply.error("ERR The specified node is not a master");
    ctx.reply.array(shard.nodes.size() - 1);
    for (const auto& node : std::span(shard.nodes).subspan(1))
      ctx.reply.bulk(describe(shard, node));
    return;
  }
  ctx.reply.error(fmt::format("ERR Unknown node {}", ctx.args[2].substr(0, max_name_bytes)));
}

/// The state is that of this node's shard, as in Redis without `cluster-require-full-coverage`.
void cluster_info(local_context& ctx) {
  const auto all = list(ctx);
  if (!is_complete(ctx, all))
    return ctx.reply.verbatim("cluster_state:fail\r\n");
  std::size_t assigned = 0, served = 0, known_nodes = 0, owners = 0;
  std::uint64_t epoch = 0;
  for (const auto& shard : all) {
    assigned += count_slots(shard.slots);
    served += shard.is_up() ? count_slots(shard.slots) : 0;
    known_nodes += shard.nodes.size();
    owners += shard.slots.empty() ? 0 : 1;
    epoch = std::max(epoch, shard.term);
  }
  const bool is_serving = ctx.server.settings().topology != topology::sharded ||
                          serves_clients(own_shard_state(ctx.server.node().shards().get()));
  ctx.reply.verbatim(
      fmt::format("cluster_state:{}\r\ncluster_slots_assigned:{}\r\ncluster_slots_ok:{}\r\n"
                  "cluster_slots_pfail:0\r\ncluster_slots_fail:{}\r\ncluster_known_nodes:{}\r\n"
                  "cluster_size:{}\r\ncluster_current_epoch:{}\r\ncluster_my_epoch:{}\r\n",
                  is_serving && all.front().is_up() ? "ok" : "fail", assigned, served, assigned - served,
                  known_nodes, owners, epoch, all.front().term));
}

void my_id(local_context& ctx) {
  const auto view = ctx.view_topology();
  ctx.reply.bulk(view.node_id(view.self()));
}

void my_shard_id(local_context& ctx) { ctx.reply.bulk(ctx.view_topology().cluster_id()); }
void key_slot(local_context& ctx) { ctx.reply.integer(cluster::slot_of(ctx.args[2])); }

/// A slot is never split between two shards, so no node replies ASK.
void asking(local_context& ctx) { ctx.reply.ok(); }

/// READONLY and READWRITE work in every topology.
template <bool is_readonly>
void set_readonly(local_context& ctx) {
  ctx.client.session.is_readonly = is_readonly;
  ctx.reply.ok();
}

template <void (*handler)(local_context&)>
void if_enabled(local_context& ctx) {
  if (!is_redis_cluster(ctx.server.settings().topology))
    return ctx.reply.error(cluster_disabled_error);
  handler(ctx);
}

using enum store::command_flag;
using store::acl;
using store::no_keys;

constexpr store::command_info table[] = {
    {"ASKING", 1, if_enabled<asking>, fast, no_keys, "cluster", "", "No-op: no node replies ASK.",
     acl::connection},
    {"CLUSTER INFO", 2, if_enabled<cluster_info>, stale | needs_status, no_keys, "cluster", "",
     "Returns the state of the cluster."},
    {"CLUSTER KEYSLOT", 3, if_enabled<key_slot>, stale, no_keys, "cluster", "key",
     "Returns the hash slot of a key."},
    {"CLUSTER MYID", 2, if_enabled<my_id>, stale | needs_status, no_keys, "cluster", "",
     "Returns the id of this node."},
    {"CLUSTER MYSHARDID", 2, if_enabled<my_shard_id>, stale | needs_status, no_keys, "cluster", "",
     "Returns the id of this node's shard."},
    {"CLUSTER NODES", 2, if_enabled<with_owners<nodes>>, stale | needs_status | lists_owners, no_keys,
     "cluster", "", "Lists the masters and their reachable replicas."},
    {"CLUSTER REPLICAS", 3, if_enabled<replicas>, admin | stale | needs_status, no_keys, "cluster", "node-id",
     "Lists the reachable replicas of a master."},
    {"CLUSTER SHARDS", 2, if_enabled<with_owners<shards>>, stale | needs_status, no_keys, "cluster", "",
     "Returns the mapping of slots to shards."},
    {"CLUSTER SLAVES", 3, if_enabled<replicas>, admin | stale | needs_status, no_keys, "cluster", "node-id",
     "Deprecated alias of REPLICAS."},
    {"CLUSTER SLOTS", 2, if_enabled<with_owners<slots>>, stale | needs_status, no_keys, "cluster", "",
     "Returns the mapping of slots to nodes."},
    {"READONLY", 1, set_readonly<true>, loading | stale | fast, no_keys, "cluster", "",
     "Accepts stale reads on this connection, if stale-reads is yes.", acl::connection},
    {"READWRITE", 1, set_readonly<false>, loading | stale | fast, no_keys, "cluster", "",
     "Makes the reads of this connection linearizable again.", acl::connection},
};

} // namespace
} // namespace redis_cluster_handlers

std::span<const store::command_info> redis_cluster_commands() { return redis_cluster_handlers::table; }

} // namespace troupe::resp
