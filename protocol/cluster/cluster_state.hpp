#pragma once
// What the servers of a cluster agree on besides the data: who takes part, and which writes of each have
// taken effect.

#include "protocol/state_machine.hpp"

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::nodes {

struct member {
  replica_id id; ///< nobody else's, ever
  std::string name;
  std::string address; ///< where the others hear it; empty: not known
  /// Begins anew with each start of the server: what an earlier one has left on its way takes no effect any
  /// more.
  std::string session;
  std::uint64_t last_write = 0; ///< the number of its last write that took effect in this session
  std::uint32_t version = 0;    ///< the newest version of the commands that it knows
};

/// A state machine around the one that clients see. It takes these commands besides theirs:
///
///   .open ID NAME REPLACED VERSION
///                                member ID begins a session, if REPLACED is its latest
///   .nth NUMBER COMMAND          takes effect if it is its session's next; else the answer is empty
///   .join NAME ADDRESS ID SEEN LAST VERSION
///                                 a server joins, let in by member ID at SEEN; answers with the new
///                                id. If LAST is not the last id that was given, it has to ask again
///   .replace ID ADDRESS          member ID has lost data and gets a new id; idempotent
///   .move ID ADDRESS             the leader hears this member there
///   .remove NAME                 a member is one no longer
///   .lead NAME                   an operator wants this member to lead
///   .clock OFFSET                from this entry on, Unix time is log time plus OFFSET milliseconds
///   .compare                     all are to tell each other what their states behind this entry are like
class cluster_state final : public state_machine {
 public:
  /// @param founders  who takes part before anybody joins, sorted
  cluster_state(std::unique_ptr<state_machine> inner, const std::vector<replica_id>& founders);

  state_machine& inner() const { return *inner_; }

  /// Sorted by id.
  const std::vector<member>& members() const { return members_; }
  /// Null: it has not joined yet, or was removed.
  const member* find(replica_id id) const;
  const member* find(std::string_view name) const;
  /// Of a session that is the latest of its member; null: it is none's.
  const member* find_by_session(std::string_view session) const;
  /// The member that `.replace` created for `old_id`, until it opens its first session; otherwise null.
  const member* find_replacement(replica_id old_id) const;
  /// The old id of the member that the last command replaced; `nobody` after any other command.
  replica_id replaced() const { return replaced_; }
  /// Whether this id was a member's, and is no longer. It may have a vote all the same, for a while.
  bool was_removed(replica_id id) const { return id <= last_id_ && find(id) == nullptr; }
  /// Of all that were ever given.
  replica_id last_id() const { return last_id_; }
  /// Counts up when anything but sessions changes about the members.
  std::uint64_t changes() const { return changes_; }
  /// Whom the last command was to make leader; nobody if it was another one.
  replica_id called_to_lead() const { return called_to_lead_; }
  /// Whether the last command was to compare the servers' states.
  bool is_to_be_compared() const { return is_to_be_compared_; }

  /// Of the last entry.
  wall_time time() const { return time_; }
  /// Unix time minus log time.
  std::chrono::milliseconds unix_offset() const { return unix_offset_; }
  /// Of the commands: the newest that all members know. It never goes back.
  std::uint32_t version() const { return version_; }
  /// This program is older than what the others have agreed on.
  bool is_beyond_us() const { return version_ > inner_->known_version(); }
  /// Whether every member last reported the same version as this program.
  bool all_members_run_this_version() const;

  /// All others are members no longer.
  void leave_alone(replica_id id);

  /// Whether this write, with its number, would take effect now.
  bool is_next(const command& c, const request_id& id) const;

  bool is_read(const command& c) const override { return inner_->is_read(c); }
  std::string apply(const command& c, const occasion& o) override;
  std::string read(const command& c, wall_time now) override { return inner_->read(c, now); }
  bool waits_for_time(const command& c, wall_time now) const override {
    return inner_->waits_for_time(c, now);
  }
  wall_time next_change() const override { return inner_->next_change(); }
  void pass_time(wall_time t) override;
  std::uint32_t known_version() const override { return inner_->known_version(); }
  void use_version(std::uint32_t agreed) override { inner_->use_version(agreed); }
  void set_unix_offset(std::chrono::milliseconds offset) override;
  void begin_saving() override;
  bool save_some(std::string& out, std::size_t bytes) override;
  std::unique_ptr<raft::snapshot_reader> make_reader() const override;
  void install(raft::snapshot_reader& r) override;
  void free_some() override { inner_->free_some(); }
  std::uint64_t digest() const override;

 private:
  class reader;

  std::string open(const command& c, const occasion& o);
  std::string join(const command& c);
  std::string replace(const command& request);
  std::string move(const command& c);
  std::string remove(const command& c);
  std::string call_to_lead(const command& c);
  std::string compare();
  std::string set_clock(std::string_view offset_text);
  void begin_entry(wall_time t);
  std::string carry_out(const command& c, const occasion& o);
  member* change(replica_id id);
  void raise_version();

  std::unique_ptr<state_machine> inner_;
  std::vector<member> members_;
  replica_id last_id_;
  wall_time time_; ///< of the last entry
  std::chrono::milliseconds unix_offset_{0};
  std::uint32_t version_ = 1;
  std::uint64_t changes_ = 0;
  replica_id called_to_lead_ = nobody;
  replica_id replaced_ = nobody;
  bool is_to_be_compared_ = false;
  std::string saved_head_; ///< of a snapshot that was begun; empty: it is written
};

} // namespace troupe::nodes
