#pragma once
// Puts new peer certificates into effect, also for the peers that are connected.

#include "actors/net/tls.hpp"

#include <set>
#include <vector>

namespace troupe::net {

struct known_member {
  std::string name;
  std::string address; ///< HOST:PORT of its peer port; empty if unknown
  bool is_voter = false;
};

/// Belongs to the thread that reloads the certificates. Each list of members includes this node, or is empty.
class peer_trust {
 public:
  explicit peer_trust(std::string own_name) : own_name_(std::move(own_name)) {}

  /// Replaces the context, which disconnects the peers whose CA `next` does not trust. Before that, it may
  /// block for two seconds to learn whether they have got other certificates since they connected.
  /// @throws tls_error, and changes nothing, if this node would lose its quorum
  void replace(asio::ssl::context& tls, asio::ssl::context next, const tls_files& files,
               const std::vector<known_member>& members);
  /// Names the members that `replace` has shut out, until they are back or have left. Empty if there are
  /// none.
  std::string problem(const asio::ssl::context& tls, const std::vector<known_member>& members);

 private:
  std::string own_name_;
  std::set<std::string> shut_out_;
};

} // namespace troupe::net
