#pragma once
// Replicated cluster metadata: the members and their write sessions (thesis 6.3).

#include "protocol/cluster/member_list.hpp"
#include "protocol/snapshot_format.hpp"
#include "server/cluster/log_payload.hpp"
#include "server/cluster/outcome.hpp"
#include "server/cluster/versions.hpp"

#include <chrono>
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
  std::uint32_t version = 0;       ///< the highest cluster version that the node supports
};

/// The outcome of an administrative operation.
struct admin_result {
  std::string reply{};                ///< RESP; empty if the operation is skipped
  bool is_skipped = false;            ///< an `open_session` named a session that is no longer current
  replica_id transferee = no_replica; ///< set by `request_transfer`
  replica_id replaced = no_replica;   ///< the old id, if `replace_member` created a member
  bool is_checksum_requested = false;
  cluster::outcome outcome{};
};

/// The error for data of a version that `is_outdated`, with the way out.
std::string outdated_data_error(std::uint32_t version);

class cluster_state : public member_list<member> {
 public:
  class parser;

  /// @param initial_members  sorted and not empty
  explicit cluster_state(const std::vector<replica_id>& initial_members);

  /// Returns the member whose current session this is, or null.
  const member* find_by_session(std::string_view session) const;
  /// The member that `replace_member` created for `old_id`, until it opens its first session; otherwise null.
  const member* find_replacement(replica_id old_id) const;
  /// The member that `add_member` created for this directory, until it opens its first session; otherwise
  /// null.
  const member* find_joiner(std::uint64_t directory) const;
  /// Incremented on each change to the members, except for their sessions.
  std::uint64_t membership_revision() const { return membership_revision_; }

  /// The timestamp of the last applied entry.
  wall_time time() const { return time_; }
  /// Unix time minus log time.
  std::chrono::milliseconds unix_offset() const { return unix_offset_; }
  /// The cluster version: the highest one that all members support. Never decreases.
  std::uint32_t version() const { return version_; }
  /// Whether every member last reported this version.
  bool all_members_run(std::uint32_t cluster_version) const;
  /// Whether the write has the same effect here as when it was logged at `version()`.
  bool can_replay(const log_payload& write) const {
    return cluster::can_replay(version_) || !touches_data(write.operation);
  }

  /// Whether the write has its session's next sequence number, and so would be applied.
  bool is_next_in_session(const write_id& id) const;
  /// Records a write in its session. Returns false if it must be skipped.
  bool accept(const write_id& id);
  void advance_time(wall_time timestamp) { time_ = std::max(time_, timestamp); }
  /// Executes an administrative operation. Returns nullopt for an operation on the keyspace.
  std::optional<admin_result> apply(const log_payload& payload);
  /// Keeps only the first member, without its name and address, for a backup.
  void force_new_cluster();

  /// Appends the metadata's part of a snapshot.
  void write_snapshot(std::string& out) const;
  /// Precondition: the parser is complete.
  void load_snapshot(const parser& parsed);

 private:
  cluster_state() = default;

  static bool touches_data(const operation& op);
  admin_result open(const open_session& op, const std::string& session);
  admin_result execute(const found_cluster& op);
  admin_result execute(const add_member& op);
  admin_result execute(const replace_member& op);
  admin_result execute(const update_address& op);
  admin_result execute(const remove_member& op);
  admin_result execute(const request_transfer& op) const;
  admin_result execute(const set_clock_offset& op);
  admin_result execute(const request_checksum& op) const;
  void raise_version();

  wall_time time_; ///< of the last entry
  std::chrono::milliseconds unix_offset_{0};
  std::uint32_t version_ = initial_cluster_version;
  std::uint64_t membership_revision_ = 0;
};

/// Parses the output of `write_snapshot` incrementally.
class cluster_state::parser {
 public:
  /// As `raft::snapshot_reader::read`, but other data may follow the metadata.
  std::optional<std::string> read(std::string_view chunk, bool is_last);
  bool is_complete() const { return has_members_; }
  /// The data that followed the metadata. Precondition: is_complete().
  std::string take_rest() { return in_.take_rest(); }
  /// The log time of the snapshot; 0 if it is not parsed yet.
  wall_time time() const { return state_.time_; }

 private:
  friend cluster_state;

  void read_time();
  void read_members();
  std::uint32_t read_version();
  replica_id read_id();

  snapshot_parser in_;
  bool has_time_ = false;
  bool has_members_ = false;
  cluster_state state_;
};

} // namespace troupe::cluster
