#include "server/resp/topology/cluster_layout.hpp"

#include "protocol/cluster/host_port.hpp"

#include <algorithm>

namespace troupe::resp {

namespace {

listed_shard list_own_shard(topology shape, const cluster_status& status, std::string_view local_address) {
  const auto view = status.view(shape, local_address);
  // Clients must learn who has the slots of a shard, even while that has no leader: some never ask again
  // after an empty map.
  const auto* const master = &view.primary_or_self();
  auto nodes = view.replicas();
  std::erase(nodes, master);
  nodes.insert(nodes.begin(), master);
  if (std::ranges::count(nodes, &view.self()) == 0)
    nodes.push_back(&view.self());
  listed_shard shard{.name = status.name, .term = status.term};
  for (const auto* const node : nodes)
    shard.nodes.push_back({.id = view.node_id(*node),
                           .host = node->host,
                           .port = node->port,
                           .peer_port = node->peer_port,
                           .applied_index = node->applied_index,
                           .is_self = node == &view.self(),
                           .is_online = node->condition.is_up(),
                           .is_loading = node->is_loading(),
                           .has_failed = node == master ? !view.is_primary_up() : !node->condition.is_up()});
  return shard;
}

listed_node list_other_node(const cluster::reported_node& reported, std::string_view local_address) {
  const auto& node = reported.node;
  const auto peer = parse_host_port(node.peer_address).value_or(host_port{});
  return {.id = node.id,
          .host = !node.host.empty()   ? node.host
                  : !peer.host.empty() ? peer.host
                                       : host_part(local_address),
          .port = node.port,
          .peer_port = peer.port,
          .applied_index = reported.applied.value,
          .is_online = reported.is_online};
}

/// Returns nullopt if no address is known.
std::optional<listed_shard> list_other_shard(const shard_view::shard& other, std::string_view local_address) {
  const auto* const master = preferred_node(other);
  if (master == nullptr)
    return std::nullopt;
  listed_shard shard{.name = other.name, .term = other.status ? other.status->term.value : 0};
  shard.nodes.push_back(list_other_node(*master, local_address));
  shard.nodes.front().has_failed = !other.is_reachable;
  for (const auto& next : other.nodes)
    if (&next != master && next.is_online && !next.is_leader && next.node.port != 0)
      shard.nodes.push_back(list_other_node(next, local_address));
  return shard;
}

} // namespace

std::vector<listed_shard> list_shards(topology shape, const cluster_status& status, const shard_view* shards,
                                      std::string_view local_address) {
  std::vector listed{list_own_shard(shape, status, local_address)};
  if (shape != topology::sharded)
    listed.front().slots = {{0, cluster::slot_count - 1}};
  if (shards == nullptr || !shards->state)
    return listed;
  listed.front().slots = shards->state->table.slots_of(shards->state->name);
  for (std::size_t n = 1; n < shards->shards.size(); ++n) {
    auto other = list_other_shard(shards->shards[n], local_address);
    if (!other)
      continue;
    other->slots = shards->state->table.slots_of(other->name);
    listed.push_back(std::move(*other));
  }
  return listed;
}

std::optional<listed_node> find_master(std::string_view shard, const cluster_status& status,
                                       const shard_view& shards, std::string_view local_address) {
  if (shards.state && shard == shards.state->name)
    return list_own_shard(topology::sharded, status, local_address).nodes.front();
  const auto* const other = shards.find(shard);
  const auto* const master = other ? preferred_node(*other) : nullptr;
  return master ? std::optional(list_other_node(*master, local_address)) : std::nullopt;
}

const cluster::reported_node* preferred_node(const shard_view::shard& shard) {
  const auto rank = [&](const cluster::reported_node& next) {
    if (next.node.port == 0)
      return 0;
    if (next.is_leader)
      return shard.is_reachable && next.is_online ? 4 : 1;
    return next.is_online ? 3 : 2;
  };
  const auto best = std::ranges::max_element(shard.nodes, {}, rank);
  return best == shard.nodes.end() || rank(*best) == 0 ? nullptr : &*best;
}

} // namespace troupe::resp
