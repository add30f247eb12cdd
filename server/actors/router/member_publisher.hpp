#pragma once
// Tells Raft, the peer network actor, the front end and the host who the members in the applied state are.

#include "server/actors/router/router_context.hpp"

namespace troupe::actors {

class member_publisher {
 public:
  explicit member_publisher(const router_context& context) : context_(context) {}

  /// Publishes what has changed since the last call.
  /// @param is_ready_leader  see `leader_service::is_ready`; only such a node changes Raft's configuration
  void update(bool is_ready_leader);
  void on_leader_changed() { known_to_raft_.reset(); }

  output_queue<desired_members, members_changed, status_changed> output;

 private:
  const router_context& context_;
  // These are revisions of the membership.
  std::optional<std::uint64_t> known_to_raft_;
  std::optional<std::uint64_t> known_to_network_;
  std::optional<std::uint64_t> known_to_host_;
};

} // namespace troupe::actors
