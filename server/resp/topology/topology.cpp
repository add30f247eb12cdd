#include "server/resp/topology/topology.hpp"

#include "protocol/cluster/host_port.hpp"

#include <fmt/format.h>

namespace troupe::resp {

topology_view::topology_view(topology shape, std::string cluster_name, std::vector<node_endpoint> nodes,
                             std::string_view local_address)
    : topology_(shape), cluster_name_(std::move(cluster_name)), nodes_(std::move(nodes)) {
  if (auto& host = nodes_.front().host; !self().is_advertised && !local_address.empty())
    host = host_part(local_address);
  else if (host.empty())
    host = "127.0.0.1";
  if (shape == topology::standalone || self().is_leader)
    primary_ = 0;
  for (std::size_t n = 1; n < nodes_.size() && !primary_; ++n)
    if (nodes_[n].was_leader)
      primary_ = n;
}

bool topology_view::is_primary_up() const {
  const auto* const node = primary();
  return node && (topology_ == topology::standalone ? node->condition.serves_clients()
                                                    : node->is_leader && node->condition.is_up());
}

std::vector<const node_endpoint*> topology_view::replicas() const {
  std::vector<const node_endpoint*> found;
  for (const auto& node : nodes_)
    if (topology_ != topology::standalone && &node != primary() && node.condition.serves_clients())
      found.push_back(&node);
  return found;
}

std::vector<const node_endpoint*> topology_view::other_sentinels() const {
  std::vector<const node_endpoint*> found;
  for (const auto& node : nodes_)
    if (&node != &self() && node.condition.is_up() && node.sentinel_port != 0)
      found.push_back(&node);
  return found;
}

std::string cluster_node_id(std::string_view cluster_name, std::string_view node) {
  return fmt::format("{:0<24}{:0>16}", cluster_name, node.empty() ? "ffffffffffffffff" : node);
}

} // namespace troupe::resp
