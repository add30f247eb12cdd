#pragma once
// The replicated state of a node: the application's state machine, the sessions, the table of members, the
// hashes of the replies, and the cluster's version.

#include "actors/node/applier/node_members.hpp"
#include "actors/node/applier/node_sessions.hpp"
#include "actors/node/applier/reply_ledger.hpp"
#include "actors/node/types.hpp"
#include "actors/state/wrapped_state.hpp"

namespace troupe::actors {

/// If the state machine throws while it applies, saves or loads, this throws a `state_machine_error`.
class node_state final : public wrapped_state {
 public:
  /// @param program_version  an entry or a snapshot of a later version makes it throw `std::runtime_error`
  explicit node_state(state_machine_factory make_state, std::uint32_t program_version = UINT32_MAX)
      : wrapped_state(std::move(make_state)), program_version_(program_version) {}

  /// Call before the first entry of the log.
  void set_founders(const std::vector<cluster::initial_member>& founders);
  /// Makes this the state of a new cluster, whose only member is `founder`.
  void restore(const cluster::initial_member& founder, loaded_state loaded) {
    set_founders({founder});
    members_.mark_restored();
    replace_inner(std::move(loaded.state));
    time_ = loaded.time;
  }
  /// Executes the write in an entry if it is the next of its session. `sessions` then has its reply.
  /// Precondition: it has a sequence.
  node_sessions::verdict apply_write(const node_request& write, const raft::entry& entry);
  /// Applies an entry that is no request: a session, a join, a configuration or an `upgrade_entry`. If it is
  /// a record that differs from this state's hash, returns the entries that it covers.
  std::optional<index_range> apply_control_entry(const raft::entry& entry);

  /// Decodes the reply that `sessions` holds for an administrative operation.
  static admin_result admin_result_of(const node_sessions::held_reply& held);

  node_sessions& sessions() { return sessions_; }
  const node_members& members() const { return members_; }
  const reply_ledger& replies() const { return replies_; }
  /// The cluster's version.
  std::uint32_t version() const { return version_; }

  /// What the state machine says about an entry that it could not read, on one line. It does not throw.
  std::string unreadable_entry() const;

  std::unique_ptr<snapshot_writer> take_snapshot() override;
  /// Like `take_snapshot`, for only the state machine.
  std::unique_ptr<snapshot_writer> take_inner_snapshot() const;
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override;
  /// Creates a parser that checks all but the state machine's part, and so runs none of the application's
  /// code. Its result cannot be loaded.
  static std::unique_ptr<raft::snapshot_reader> make_header_reader();
  void load_snapshot(raft::snapshot_reader& source) override;

 private:
  std::string apply_command(const node_request& write, const raft::entry& entry);
  std::string apply_admin(const admin_operation& operation, const raft::entry& entry);
  std::optional<index_range> apply_upgrade_entry(const upgrade_entry& upgrade, const raft::entry& entry);

  std::uint32_t program_version_;
  node_sessions sessions_;
  node_members members_;
  reply_ledger replies_;
  std::uint32_t version_ = 1;
};

} // namespace troupe::actors
