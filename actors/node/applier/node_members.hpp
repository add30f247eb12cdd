#pragma once
// The replicated table of a node's members. Raft knows only their ids. docs/design/node.md explains how the
// table changes.

#include "protocol/added_field.hpp"
#include "protocol/cluster/member_list.hpp"
#include "protocol/node_messages.hpp"
#include "protocol/raft/entry.hpp"

#include <expected>
#include <optional>

namespace troupe::actors {

struct node_member {
  replica_id id;
  std::string name;
  std::string address;
  cluster::directory_id directory = 0; ///< with which it has joined; 0 for a founder
  session_id session = {};             ///< of its last start
  cluster::listed_member endpoint() const { return {name, address}; }
  TROUPE_FIELDS("node_member", id, name, address, directory, session);
};

/// It is empty until the node belongs to a cluster.
class node_members : public cluster::member_list<node_member> {
 public:
  static constexpr std::size_t max_members = 21;
  /// Traces use the later ids for clients.
  static constexpr replica_id max_id{0xBFFF};

  node_members() = default;
  /// @param founders  with the ids from 0; not empty
  explicit node_members(const std::vector<cluster::initial_member>& founders);

  bool empty() const { return members_.empty(); }
  /// The members that have been removed or replaced, but that Raft's configuration still has.
  const std::vector<node_member>& leaving() const { return leaving_; }
  const raft::configuration& configuration() const { return configuration_; }
  /// Whether the cluster has no further use for this former member.
  bool has_left(replica_id id) const;
  /// Finds a member, also one that is leaving.
  const node_member* find_any(replica_id id) const;
  /// The member that this directory has become, until that first starts. Afterwards, an empty directory with
  /// the same id is an old copy.
  const node_member* find_joiner(cluster::directory_id directory, const cluster::listed_member& sender) const;
  std::expected<void, std::string_view> may_join(std::string_view name) const;
  /// Whether any member has ever been removed or replaced.
  bool has_lost_member() const { return last_id_.value >= members_.size(); }
  /// Whether the cluster was restored, and has neither had a second voter since, nor become a pair by a
  /// removal.
  bool is_newly_restored() const { return is_newly_restored_.value; }
  void mark_restored() { is_newly_restored_ = {true}; }

  // ---- committed entries

  void on_configuration(const raft::configuration& committed);
  void on_session(replica_id node, session_id current);
  void on_join(const admit_member& join);
  admin_result on_removal(const remove_member& removal);

  std::string save() const;
  /// Parses the result of `save`. Returns nullopt if the bytes are invalid.
  static std::optional<node_members> load(std::string_view bytes);

  template <class Self, class Visit>
  static constexpr void fields(Visit&& visit) {
    visit("members", static_cast<std::vector<node_member> Self::*>(&Self::members_));
    visit("last_id", static_cast<replica_id Self::*>(&Self::last_id_));
    visit("leaving", &Self::leaving_);
    visit("configuration", &Self::configuration_);
    visit("is_newly_restored", &Self::is_newly_restored_);
  }
  static constexpr std::string_view type_name = "node_members";

 private:
  bool is_configured(replica_id id) const;
  std::expected<void, std::string> may_remove(const node_member& removed, const remove_member& removal) const;
  void begin_leaving(const node_member& former);

  std::vector<node_member> leaving_;
  raft::configuration configuration_;
  encoding::added<1, bool> is_newly_restored_;
};

/// Returns a line for each member that has joined, has changed its role, or has left.
std::vector<std::string> describe_changes(const node_members& before, const node_members& after);

} // namespace troupe::actors
