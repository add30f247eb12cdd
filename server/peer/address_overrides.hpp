#pragma once
// See server/docs/design/membership.md.

#include "protocol/added_field.hpp"
#include "protocol/cluster/bootstrap_messages.hpp"

#include <string>
#include <utility>
#include <vector>

namespace troupe::peer {

/// Decides whether the list or the log is right where they have different addresses for a member. If this
/// node is a copy, the log's address leads to the original cluster, and must be abandoned. If the member has
/// moved, the list's entry is merely outdated.
class address_overrides {
 public:
  /// The decisions, which must outlast a restart.
  struct record {
    std::vector<std::string> abandoned;
    encoding::added<1, std::vector<cluster::listed_member>> outdated{};
    bool operator==(const record&) const = default;
    TROUPE_FIELDS("abandoned-addresses", abandoned, outdated);
  };
  /// The addresses of one other member.
  struct listed_peer {
    cluster::listed_member entry;
    std::string logged;
    std::string announced{}; ///< empty until it has connected to this process
  };
  struct own_state {
    bool has_met_majority = false;
    bool has_new_address = false; ///< the log has another one for this node
  };

  address_overrides() = default;
  explicit address_overrides(record saved) : record_(std::move(saved)) {}

  /// Forgets the entries that the operator has changed since they were outdated.
  void set_list(const std::vector<cluster::listed_member>& list);
  /// Call when one of the arguments has changed. Returns whether the record has changed.
  bool update(const std::vector<listed_peer>& peers, own_state self);

  bool is_abandoned(const std::string& address) const;
  bool is_outdated(const cluster::listed_member& entry) const;
  const record& decisions() const { return record_; }

 private:
  void decide(const listed_peer& peer, bool has_met_majority);

  record record_;
  std::vector<cluster::listed_member> agreed_; ///< the entries that the log has had since the start
};

} // namespace troupe::peer
