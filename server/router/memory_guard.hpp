#pragma once

// Delays the committed entries that would exhaust this node's memory. See server/docs/design/exhaustion.md.

#include "server/router/clients/client_service.hpp"
#include "server/router/memory_decision.hpp"
#include "server/router/snapshot_scheduler.hpp"

namespace troupe::router {

/// The last resort, for entries that take more memory than the leader has admitted them for: deletions that
/// fragment the heap, or a replay that builds another heap. Carries out a `memory_decision`. If the heap is
/// fragmented, the node reloads: it writes a snapshot, frees its keys, and loads that snapshot. If the data
/// does not fit, or other processes hold the memory, the node halts: it keeps storing and voting, but applies
/// nothing.
///
/// A reload skips no entry, so clients, subscriptions and pending requests all stay.
class memory_guard {
 public:
  memory_guard(const context& node, state_machine& state, snapshot_scheduler& snapshots,
               client_service& clients, const replication::timekeeper& time, member_table& members)
      : context_(node), state_(state), snapshots_(snapshots), clients_(clients), time_(time),
        members_(members) {}

  memory_pause pause() const { return pause_; }
  bool is_paused() const { return pause_ != memory_pause::none; }
  /// Ends any pause. Call when a snapshot arrives, and when one has been loaded: it replaces the state that
  /// the pause was about.
  void resume() { pause_ = memory_pause::none; }

  /// Whether a replay that is short of memory should wait, for two seconds at most, because no peer has
  /// reported yet how large the data is. Without that, the node would halt only when nothing is left for the
  /// entries that the leader is about to send.
  bool awaits_report();
  /// Returns whether the next entry may be applied. If not, a pause has begun.
  bool admit(const raft::entry& entry);
  /// Returns whether the next chunk of the snapshot that is being loaded fits. If not, the node has halted.
  bool admit_chunk();
  /// Does `state_machine::load_step`, and measures the memory that it takes.
  std::optional<std::string> load_step();
  /// Whether `advance` has something to do.
  bool has_work() const;
  /// Does the next step of a reload, or frees the keys of a halted node. Returns whether the state has begun
  /// to load.
  bool advance();
  /// Lets a halted node try again. Call once per second, with the next entry.
  void retry(const raft::entry& entry);

 private:
  /// Lasts from when the budget is exhausted until half of its reserve is free again.
  struct shortage {
    std::uint64_t used_bytes = 0; ///< of the data, before the next entry
    std::uint64_t overdraft = 0;  ///< what entries have added since the budget is depleted
    std::uint64_t gap_bytes = 0;
    instant next_check_at = {};  ///< of `gap_bytes`
    instant next_reload_at = {}; ///< the earliest time for one
  };

  bool is_exhausted() const { return budget_.level() == store::memory_level::exhausted; }
  bool is_exhausted_alone() const { return budget_.own_level() == store::memory_level::exhausted; }
  memory_decision decide_on(const raft::entry& entry);
  shortage_facts examine(const raft::entry& entry, std::uint64_t growth);
  void track_shortage();
  bool is_fragmented();
  bool is_tight() const;
  bool is_hopeless() const;
  bool has_abandoned_keys() const;
  bool should_abandon_keys() const;
  std::uint64_t data_bytes() const;
  std::uint64_t all_data_bytes() const;
  void carry_out(memory_decision decision);
  void report_other_processes();
  void report_need();

  // Only these transitions and `resume` change `pause_`.
  void halt();
  void prepare_reload();
  void begin_saving();
  void begin_loading();

  const context& context_;
  state_machine& state_;
  snapshot_scheduler& snapshots_;
  client_service& clients_;
  const replication::timekeeper& time_;
  member_table& members_;
  store::memory_budget& budget_ = *context_.setup.options.gauges.budget;
  memory_pause pause_ = memory_pause::none;
  std::optional<shortage> shortage_;
  std::optional<instant> awaits_report_until_;
  std::int64_t loaded_heap_bytes_ = 0; ///< what the chunks of the current snapshot have allocated
  instant next_error_line_at_;         ///< limits the log
  instant next_warning_line_at_;       ///< likewise
};

} // namespace troupe::router
