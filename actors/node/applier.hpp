#pragma once
#include "actors/disk/slot_file.hpp"
#include "actors/node/applier/backup.hpp"
#include "actors/node/applier/execution_reporter.hpp"
#include "actors/node/applier/node_state.hpp"
#include "actors/node/applier/reply_quorum.hpp"
#include "actors/node/applier/work_scheduler.hpp"
#include "actors/node/interfaces.hpp"
#include "actors/runtime/actor_base.hpp"
#include "actors/runtime/deadline_timers.hpp"

namespace troupe::actors {

/// The kinds of calls of a state machine that a simulator can make take time.
enum class state_call { apply, read, load, save_part, load_part };

/// The actor that owns a node's replicated state, and runs all code of the state machine. It executes entries
/// and reads, answers its own node's callers, and saves, loads and hashes the state in parts.
///
/// A message only adds to its work. It then works in turns of about a millisecond, and a `work_scheduler`
/// chooses each step.
class applier : public actor_base<applier_actor, node_handles> {
 public:
  struct settings {
    session_id session; ///< of this start
    std::string application;
    snapshot_options snapshots;
    replay_check replay;
    disk::slot_file* notes_file;                          ///< must outlive the actor
    std::function<void(state_call)> after_call = nullptr; ///< for simulators
  };

  /// @param state  in its initial state, with the founders
  applier(caf::actor_config& config, handles_ptr<node_handles> handles, std::unique_ptr<node_state> state,
          settings own, host services);
  const char* name() const override { return "applier"; }
  behavior_type make_behavior() override;

  /// For inspection by tests. Only valid while no actor is running.
  wrapped_state& state() const { return *state_; }

 private:
  struct queued_entry {
    raft::entry_ptr entry;
    bool returns_credit = false;
  };
  struct read_queue {
    std::deque<indexed_read> reads;
    std::size_t finished = 0, finished_bytes = 0; ///< of those that the router has not been told of
  };
  /// This node's write or read, whose reply waits until `last_write` is confirmed.
  struct held_write {
    log_index last_write;
    std::uint64_t number = 0;
    std::size_t bytes = 0; ///< of the command and its reply
    bool is_disputed = false;
  };
  struct held_read {
    log_index last_write;
    submission request;
    reply result;
  };
  /// A snapshot from the leader, which is parsed before it may replace the log.
  struct offered_snapshot {
    snapshot_received offer;
    std::unique_ptr<raft::snapshot_reader> reader = nullptr;
    std::uint64_t offset = 0;
    bool is_accepted = false;
  };
  struct pending_hash {
    request_id comparison;
    std::unique_ptr<snapshot_writer> view;
    stable_hasher hasher{};
  };

  // ---- turns: applier.cpp
  void work();
  work_scheduler::kind_set ready_work(instant at);
  instant take_step(work_kind kind, instant began_at);
  void end_turn();
  void on_progress_tick(progress_tick tick);
  void rest_after(duration busy_time, instant at);
  void publish_progress();
  void after_call(state_call kind) const;

  // ---- entries
  void on_entries(apply_entries& batch);
  /// These two return whether the state machine was called.
  bool apply_next_entry();
  bool apply_write(const raft::entry& entry, const node_request& write);
  void apply_control_entry(const raft::entry& entry);
  void answer_executed_writes(std::uint64_t last_number = UINT64_MAX, bool is_disputed = false);
  void report_session(bool is_answer);
  void publish_members();

  // ---- the hashes of the replies: applier/replies.cpp
  void compare_replies();
  reply_checkpoint applied_checkpoint() const;
  void store_notes();
  bool has_unnoted_writes() const { return noted_.second.last_write < state_->replies().hashes().last_write; }
  void publish_replies(bool is_due);
  bool awaits_confirmation();
  bool needs_confirmed_state(instant at) const;
  bool pauses_entries(instant at) const;
  bool may_write_snapshot() const;
  void release_confirmed();
  void release_write(const held_write& write);
  void run_held_reads_again();
  void on_tie(log_index mark);
  void stop_if_doubt_remains();
  [[noreturn]] void stop_for_replies(index_range differing) const;

  // ---- reads
  bool is_due(const indexed_read& read, instant at) const;
  read_queue* due_reads(instant at);
  void run_next_read(instant at);
  void run_task(const submission& request);
  void count_finished(read_queue& queue, const submission& request);

  // ---- answers
  void answer(request_ticket ticket, caller& waiting, reply result);
  void record_reply(request_ticket ticket, const reply& result);

  // ---- work in parts: applier/parts.cpp
  snapshot_options with_verifier(snapshot_options options) const;
  void begin_load(const install_snapshot& message);
  bool is_checking_offer() const { return offered_ && !offered_->is_accepted; }
  void check_offered_part();
  void load_part();
  void on_snapshot_loaded();
  void begin_snapshot_if_due();
  void write_snapshot_part();
  void on_snapshot_written(const snapshot_written& response);
  void report_snapshot(bool has_failed, bool is_out_of_space);
  void begin_hash(const request_id& comparison);
  void hash_part();

  std::unique_ptr<node_state> state_;
  settings settings_;
  replicated_state progress_;
  work_scheduler scheduler_;
  bool is_turn_pending_ = false; ///< a `next_turn` is on its way
  deadline_timers timers_;
  bool leaves_share_ = false; ///< of its time, to a member that lags
  duration owed_rest_{0};
  instant rests_until_; ///< it applies no entry before then

  std::deque<queued_entry> entries_;
  instant first_entry_since_;         ///< when the first of those became the first
  std::deque<awaited_write> awaited_; ///< in the order of their numbers
  execution_reporter reporter_;
  bool has_new_members_ = false; ///< the supervisor has not got them yet
  read_queue reads_, stale_reads_;

  replay_check replay_;
  reply_quorum quorum_;
  replies_changed published_replies_;
  int idle_ticks_in_doubt_ = 0;
  std::uint64_t ticks_ = 0;
  log_index confirmed_at_tick_;
  std::optional<reply_hashes> asked_;        ///< in the last question since the last tick
  std::pair<log_index, reply_hashes> noted_; ///< in the file: what was confirmed, and what was computed
  bool are_notes_due_ = false;               ///< at the end of this turn
  instant notes_due_at_;                     ///< for the writes that this node has only computed
  std::deque<held_write> held_writes_;
  std::deque<held_read> held_reads_;
  std::size_t held_read_bytes_ = 0;

  std::optional<offered_snapshot> offered_;
  log_index snapshot_write_;           ///< the last write in the last snapshot that this node has begun
  std::uint32_t snapshot_version_ = 0; ///< of a typed state, in the last snapshot that was begun or loaded
  bool load_returns_credit_ = false;
  bool is_load_from_leader_ = false;
  log_index wanted_snapshot_;
  room_level room_ = room_level::ample;
  bool has_snapshot_failed_ = false; ///< as the supervisor was last told
  instant snapshot_retry_at_ = never;
  std::optional<backup_producer> backup_;
  std::optional<pending_hash> hash_;
};

} // namespace troupe::actors
