#pragma once
#include "protocol/cluster/messages.hpp"
#include "protocol/ports.hpp"

#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace troupe::nodes {

/// A node's identity and peer address.
struct contact {
  static constexpr std::string_view type_name = "peer_info";
  replica_id id;
  std::string name;
  std::string address; ///< such as `192.168.1.7:16379`; empty if unknown
  bool operator==(const contact&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"id", &contact::id}, field{"name", &contact::name},
                      field{"address", &contact::address}};
  }
};

/// Carries Raft and cluster messages between nodes. Messages to one peer may be lost, but not reordered.
class server_link : public peer_link {
 public:
  using peer_link::send;
  virtual void send(replica_id to, message m) = 0;
  /// Replaces the member list, which includes this node.
  virtual void meet(const std::vector<contact>& all) = 0;
};

} // namespace troupe::nodes
