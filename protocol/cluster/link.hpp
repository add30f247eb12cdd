#pragma once
#include "protocol/cluster/messages.hpp"
#include "protocol/ports.hpp"

#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace troupe::nodes {

/// Where a server can be reached by others.
struct contact {
  static constexpr std::string_view type_name = "contact";
  replica_id id;
  std::string name;
  std::string address; ///< `192.168.1.7:16379`; empty: not known
  bool operator==(const contact&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"id", &contact::id}, field{"name", &contact::name},
                      field{"address", &contact::address}};
  }
};

/// Carries everything that servers say to each other. What one says to another arrives in its order, or is
/// lost.
class server_link : public peer_link {
 public:
  using peer_link::send;
  virtual void send(replica_id to, message m) = 0;
  /// Who takes part from now on, this server included.
  virtual void meet(const std::vector<contact>& all) = 0;
};

} // namespace troupe::nodes
