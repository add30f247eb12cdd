#pragma once
// How a member answers an empty directory that asks to join. It stores no request: the leader proposes the
// join, every member reports what is committed so far, and the joining node asks again.

#include "actors/node/directory/founding.hpp"
#include "actors/node/network/connection_table.hpp"

#include <map>

namespace troupe::actors {

class admission {
 public:
  /// A member at another address is replaced only after this many checks in which it was not heard.
  static constexpr unsigned min_silent_checks = 5;

  struct verdict {
    frames::bootstrap_reply reply;
    std::optional<admit_member> proposal{};
  };

  /// All arguments must outlive this object.
  admission(const node_identity& identity, const node_members& members, const connection_table& peers)
      : identity_(identity), members_(members), peers_(peers) {}

  /// Call once per second. It counts checks instead of time, so that a pause of this node silences no other.
  void check();
  /// @param own  the cluster and the id of this node
  /// @param leader  `no_replica` if this node knows none
  verdict decide(const endpoint& sender, const cluster::bootstrap_request& request,
                 const cluster::bootstrap_outcome& own, replica_id leader) const;

  /// The members with which this node has working connections in both directions, and itself.
  std::vector<replica_id> reachable_members(replica_id self) const;
  /// Whether it is among those, and has been heard within two seconds.
  bool is_responsive(const node_member& member) const;
  /// Whether the other members that it reaches are a quorum without it.
  bool others_are_quorum(replica_id self) const;
  /// Whether this node has founded its cluster alone, and has never admitted another.
  bool is_lone_founder() const { return !members_.empty() && members_.last_id() == replica_id{0}; }
  /// Says why a lone founder must not serve requests: it lists a node of another cluster, which may be
  /// serving the same application. Empty if it may.
  std::string describe_conflict() const;

 private:
  bool is_running(const node_member& member) const;
  bool is_reachable(const node_member& member) const;
  bool is_quorum(const std::vector<replica_id>& ids) const;
  std::expected<void, std::string> may_admit(const endpoint& sender, cluster::directory_id directory) const;

  const node_identity& identity_;
  const node_members& members_;
  const connection_table& peers_;
  std::map<replica_id, unsigned> silent_checks_;
};

} // namespace troupe::actors
