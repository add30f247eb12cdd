#pragma once
#include "protocol/cluster/messages.hpp"
#include "protocol/ports.hpp"

#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace troupe::cluster {

/// A node's identity and peer address.
struct peer_info {
  static constexpr std::string_view type_name = "peer_info";
  replica_id id;
  std::string name;
  std::string address; ///< such as `192.168.1.7:16379`; empty if unknown
  bool operator==(const peer_info&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"id", &peer_info::id}, field{"name", &peer_info::name},
                      field{"address", &peer_info::address}};
  }
};

/// Carries Raft and cluster messages between nodes. Messages to one peer may be lost, but not reordered.
class cluster_link : public peer_link {
 public:
  using peer_link::send;
  virtual void send(replica_id to, message message) = 0;
  /// Replaces the member list, which includes this node.
  virtual void set_peers(const std::vector<peer_info>& peers) = 0;
};

} // namespace troupe::cluster
