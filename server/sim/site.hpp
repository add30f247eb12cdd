#pragma once
// The names and addresses of simulated servers.

#include "protocol/types.hpp"

#include <fmt/format.h>

#include <optional>
#include <string>

namespace troupe::testkit {

/// Where a cluster runs. The nodes of different shards have different names and addresses.
struct site {
  static constexpr std::uint16_t client_port = 6379, peer_port = 16'379;

  std::optional<std::size_t> shard{}; ///< empty for a cluster that is simulated alone

  /// Begins the name of every node.
  std::string prefix() const { return shard ? fmt::format("shard{}-", *shard) : std::string(); }
  /// The name with which a node first starts.
  std::string name_of(replica_id node) const { return fmt::format("{}server-{}", prefix(), node.value); }
  /// Begins the IP address of every node.
  std::string subnet() const { return fmt::format("10.{}.0.", shard ? *shard + 1 : 0); }
  std::string host_of(replica_id node) const { return subnet() + std::to_string(node.value + 1); }
  std::string client_address(replica_id node) const {
    return fmt::format("{}:{}", host_of(node), client_port);
  }
  std::string peer_address(replica_id node) const { return fmt::format("{}:{}", host_of(node), peer_port); }
};

} // namespace troupe::testkit
