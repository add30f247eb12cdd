#pragma once
// The rules for the replicated list of a cluster's members, which the server and the node share.
// docs/design/cluster.md explains them.

#include "protocol/types.hpp"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe::cluster {

/// The members that a cluster should have. Raft's configuration follows it, one change at a time.
/// @tparam Member  has an `id`, a `name`, and a `session` that changes whenever that member starts
template <class Member>
class member_list {
 public:
  /// Sorted by id.
  const std::vector<Member>& members() const { return members_; }
  /// Sorted.
  std::vector<replica_id> member_ids() const {
    std::vector<replica_id> ids;
    ids.reserve(members_.size());
    for (const auto& node : members_)
      ids.push_back(node.id);
    return ids;
  }
  /// Returns null if the node has not joined yet or was removed.
  const Member* find(replica_id id) const {
    return find_if([=](const Member& node) { return node.id == id; });
  }
  const Member* find(std::string_view name) const {
    return find_if([=](const Member& node) { return node.name == name; });
  }
  /// Whether the id belongs to a former member. It may remain a Raft voter until the configuration catches
  /// up.
  bool was_removed(replica_id id) const { return id <= last_id_ && find(id) == nullptr; }
  /// The highest id assigned so far.
  replica_id last_id() const { return last_id_; }

 protected:
  const Member* find_if(const auto& matches) const {
    const auto found = std::find_if(members_.begin(), members_.end(), matches);
    return found == members_.end() ? nullptr : &*found;
  }
  Member* find_mutable(replica_id id) { return const_cast<Member*>(find(id)); }

  /// Whether nothing has changed since a join was proposed. Otherwise a delayed entry could evict a node that
  /// has joined or restarted meanwhile.
  /// @param join  has the `name` of the node, the `last_id`, and the session that it `replaces`
  bool is_current(const auto& join) const {
    const auto* const namesake = find(join.name);
    return join.last_id == last_id_ && (namesake == nullptr || namesake->session == join.replaces);
  }
  /// Gives the node the next id, and removes any member of its name. A node that has lost its disk has also
  /// lost its votes and the entries that it has acknowledged, so no id is used twice.
  void add(Member joiner) {
    std::erase_if(members_, [&](const Member& node) { return node.name == joiner.name; });
    joiner.id = {++last_id_.value};
    members_.push_back(std::move(joiner));
  }
  void erase(const Member& node) { members_.erase(members_.begin() + (&node - members_.data())); }

  std::vector<Member> members_;
  replica_id last_id_;
};

} // namespace troupe::cluster
