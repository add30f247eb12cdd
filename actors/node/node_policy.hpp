#pragma once
#include "actors/node/applier/backup.hpp"
#include "actors/node/applier/node_state.hpp"
#include "actors/node/interfaces.hpp"
#include "actors/state/request_policy.hpp"

namespace troupe::actors {

/// The kinds of calls of a state machine that a simulator can make take time.
enum class state_call { apply, read, load };

/// The policy of a node's router. Its clients are the forwarders of all nodes, and it recognizes a duplicate
/// by its number in a session. It executes this node's reads, and tells the other actors about the members,
/// the snapshots and its progress.
class node_policy final : public request_policy {
 public:
  struct settings {
    replica_id self;
    session_id session; ///< of this start
    duration max_call_time;
    std::string application;
    std::function<void(state_call)> after_call = nullptr; ///< for simulators
  };

  /// @param actors  the router keeps them alive for as long as it calls this object
  node_policy(std::unique_ptr<node_state> state, settings own, const node_handles& actors)
      : state_(std::move(state)), settings_(std::move(own)), actors_(actors) {}

  wrapped_state& state() override { return *state_; }
  void apply(const raft::entry& entry, bool should_reply) override;
  client_reply read(const routed_request& request) override;
  bool reply_to_duplicate(const routed_request& write) override;
  std::unique_ptr<raft::snapshot_reader> make_snapshot_verifier() const override;
  void before_snapshot_load() override;
  void on_snapshot_loaded() override;
  void on_snapshot_finished(bool has_failed, bool is_out_of_space) override;
  void on_message(policy_message& message) override;
  void after_entry() override;
  void after_message() override;

 private:
  void on_request(node_request& request);
  void on_open_session(const open_session& request);
  void on_tick();
  bool reply_if_executed(const node_request& write);

  /// Returns the queue whose first read is next, or null if none is due.
  std::deque<indexed_read>* due_reads();
  void run_reads();
  void run_task(state_task& task);
  void advance_backup();

  void apply_write(const raft::entry& entry, const node_request& write, bool should_reply);
  void apply_control_entry(const raft::entry& entry, bool should_reply);
  void on_admin_executed(const node_request& write);

  void after_call(state_call kind) const;
  void report_snapshot(bool has_failed, bool is_out_of_space);
  void publish_members();
  void report_progress();

  std::unique_ptr<node_state> state_;
  settings settings_;
  const node_handles& actors_;
  std::optional<backup_producer> backup_;
  std::deque<indexed_read> reads_, stale_reads_;
  instant reads_due_since_ = never; ///< when the first of those became due, or their last turn ended
  bool is_read_tick_pending_ = false;
  bool has_new_members_ = false;     ///< the network actor has not got them yet
  term_number published_in_;         ///< the term in which Raft has got the current members; 0 if it has not
  instant reported_at_;              ///< the last `raft::apply_progress`
  bool has_snapshot_failed_ = false; ///< as the network actor was last told
  instant snapshot_retry_at_ = never;
};

} // namespace troupe::actors
