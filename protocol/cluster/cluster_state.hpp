#pragma once
// Replicated cluster metadata: the members and their write sessions (thesis 6.3).

#include "protocol/state_machine.hpp"

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::cluster {

struct member {
  replica_id id; ///< never reused
  std::string name;
  std::string address; ///< peer address; empty if unknown
  /// Changes each time the node starts, which fences off writes of its earlier incarnations.
  std::string session;
  std::uint64_t last_sequence = 0; ///< of the last write applied in this session
  std::uint32_t version = 0;       ///< the highest command version that the node supports
};

/// Wraps the application's state machine, and adds these internal commands:
///
///   .open ID NAME REPLACED VERSION
///                         opens a session for member ID, if its current session is REPLACED
///   .nth SEQUENCE COMMAND applies COMMAND if it is next in its session; otherwise the reply is empty
///   .join NAME ADDRESS ID SEEN LAST VERSION
///                         adds a node that reached member ID at address SEEN, and replies with its id;
///                         fails with TRYAGAIN unless LAST is the last assigned id
///   .replace ID ADDRESS   assigns a new id to a member that has lost data; idempotent
///   .move ID ADDRESS      updates a member's peer address
///   .remove NAME          removes a member
///   .lead NAME            requests a leadership transfer to a member
///   .clock OFFSET         sets Unix time to log time plus OFFSET milliseconds
///   .compare              makes all nodes exchange state checksums as of this entry
class cluster_state final : public state_machine {
 public:
  /// @param initial_members  sorted and not empty
  cluster_state(std::unique_ptr<state_machine> inner, const std::vector<replica_id>& initial_members);

  state_machine& inner() const { return *inner_; }

  /// Sorted by id.
  const std::vector<member>& members() const { return members_; }
  /// Returns null if the node has not joined yet or was removed.
  const member* find(replica_id id) const;
  const member* find(std::string_view name) const;
  /// Returns the member whose current session this is, or null.
  const member* find_by_session(std::string_view session) const;
  /// The member that `.replace` created for `old_id`, until it opens its first session; otherwise null.
  const member* find_replacement(replica_id old_id) const;
  /// The old id of the member that the last command replaced; `no_replica` after any other command.
  replica_id replaced() const { return replaced_; }
  /// Whether the id belongs to a former member. It may remain a Raft voter until the configuration catches
  /// up.
  bool was_removed(replica_id id) const { return id <= last_id_ && find(id) == nullptr; }
  /// The highest id assigned so far.
  replica_id last_id() const { return last_id_; }
  /// Incremented on each change to the members, except for their sessions.
  std::uint64_t membership_revision() const { return membership_revision_; }
  /// The target of the last command if that was `.lead`; otherwise `no_replica`.
  replica_id requested_transferee() const { return requested_transferee_; }
  /// Whether the last command was `.compare`.
  bool checksum_requested() const { return checksum_requested_; }

  /// The timestamp of the last applied entry.
  wall_time time() const { return time_; }
  /// Unix time minus log time.
  std::chrono::milliseconds unix_offset() const { return unix_offset_; }
  /// The cluster version: the highest command version that all members support. Never decreases.
  std::uint32_t version() const { return version_; }
  /// Whether this binary is too old for the cluster version.
  bool is_version_unsupported() const { return version_ > inner_->supported_version(); }
  /// Whether every member last reported the same version as this binary.
  bool all_members_run_this_version() const;

  /// Removes all members except `id`, for recovery from quorum loss.
  void force_new_cluster(replica_id id);

  /// Whether the write has its session's next sequence number, and so would be applied.
  bool is_next_in_session(const command& cmd, const request_id& id) const;

  bool is_read(const command& cmd) const override { return inner_->is_read(cmd); }
  std::string apply(const command& cmd, const apply_context& ctx) override;
  std::string read(const command& cmd, wall_time now) override { return inner_->read(cmd, now); }
  bool needs_expiry(const command& cmd, wall_time now) const override {
    return inner_->needs_expiry(cmd, now);
  }
  wall_time next_expiry() const override { return inner_->next_expiry(); }
  void advance_time(wall_time timestamp) override;
  std::uint32_t supported_version() const override { return inner_->supported_version(); }
  void use_version(std::uint32_t cluster_version) override { inner_->use_version(cluster_version); }
  void set_unix_offset(std::chrono::milliseconds offset) override;
  void begin_snapshot() override;
  bool write_snapshot_chunk(std::string& out, std::size_t bytes) override;
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override;
  void load_snapshot(raft::snapshot_reader& parsed) override;
  void lazy_free_step() override { inner_->lazy_free_step(); }
  std::uint64_t checksum() const override;

 private:
  class reader;

  std::string open_session(const command& cmd, const apply_context& ctx);
  std::string join(const command& cmd);
  std::string replace(const command& request);
  std::string update_address(const command& cmd);
  std::string remove(const command& cmd);
  std::string request_transfer(const command& cmd);
  std::string request_checksum();
  std::string set_clock(std::string_view offset_text);
  void begin_entry(wall_time timestamp);
  std::string dispatch(const command& cmd, const apply_context& ctx);
  member* find_mutable(replica_id id);
  void raise_version();

  std::unique_ptr<state_machine> inner_;
  std::vector<member> members_;
  replica_id last_id_;
  wall_time time_; ///< of the last entry
  std::chrono::milliseconds unix_offset_{0};
  std::uint32_t version_ = 1;
  std::uint64_t membership_revision_ = 0;
  replica_id requested_transferee_ = no_replica;
  replica_id replaced_ = no_replica;
  bool checksum_requested_ = false;
  std::string pending_header_; ///< the header of the snapshot in progress, until it is written
};

} // namespace troupe::cluster
