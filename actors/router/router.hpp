#pragma once
#include "actors/router/exactly_once.hpp"
#include "actors/router/replicated_state.hpp"
#include "actors/runtime/room.hpp"

#include <boost/container/deque.hpp>
#include <boost/container/flat_map.hpp>

#include <deque>
#include <map>
#include <optional>
#include <unordered_map>

namespace troupe::actors {

struct router_options {
  /// After this long without a message from the leader, redirects are delayed until the next one arrives.
  duration leader_silence = std::chrono::milliseconds(400);
  /// Backpressure: the maximum number of parked requests. Further requests fail.
  std::size_t max_parked = 10'000;
  /// The maximum total size of parked requests.
  std::size_t max_parked_bytes = 64 << 20;
  /// See `snapshot_options`.
  std::size_t snapshot_after_bytes = saving_options{}.snapshot_after_bytes;
  std::size_t save_at_once_bytes = saving_options{}.save_at_once_bytes;
};

/// The router of a course replica: owns the state machine and the pending client requests.
///
/// A pending request is in exactly one state: parked (no leader, or backpressure), proposed, in the log at
/// (index, term), or a read that awaits confirmation. It gets exactly one reply, or none if another leader
/// commits its entry and replies instead. A write that may still commit, or may have committed, is never
/// redirected, because the client would execute it twice.
class router : public room<router_actor> {
 public:
  router(caf::actor_config& c, rooms_ptr r, replica_id self, std::unique_ptr<state_machine> state,
         router_options o, host h);
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;

  /// For inspection by tests. Only valid while no actor is running.
  exactly_once& state() const { return *machine_; }
  std::size_t parked() const { return parked_.size(); }
  std::size_t waiting() const;
  /// The number of pending requests, in any state.
  std::size_t known() const { return known_.size(); }
  /// When the read lease expires, on this replica's clock.
  std::optional<instant> lease_until() const { return lease_until_; }

 private:
  struct write_in_log {
    log_index index; ///< 0 until Raft reports the proposal's outcome
    term_number term;
    log_index applied; ///< the applied index at the time of the proposal
    troupe::command command;
  };
  struct hash_of_id {
    std::size_t operator()(const request_id& id) const;
  };

  /// Returns the write if it is proposed or in the log, else nullptr. Valid until the request completes.
  std::optional<write_in_log>* find_write(const request_id& id);
  void take(client_request& r);
  void ask_raft();
  bool answer_at_once(client_request& r);
  void serve(client_request r);
  void find_place(client_request r);
  void submit(client_request r);
  bool park(client_request r);
  void serve_parked(replica_id leader);
  void locate();

  void apply(const committed& c);
  void settle(const raft::entry& e);
  void give_up_overtaken();
  void decide_on(const request_id& id);
  void install(const install_snapshot& s);
  void save_some();
  void note(const raft::proposal_outcome& o);
  void read(const raft::read_ready& r);
  bool read_by_lease(client_request& r);
  void refuse(const raft::refused_read& r);

  void reply(client_reply r);

  replica_id self_;
  router_options options_;

  raft::standing standing_;
  exactly_once* machine_; ///< owned by `state_`
  replicated_state state_;
  std::deque<client_request> parked_;
  std::size_t parked_bytes_ = 0;
  bool locating_ = false; ///< a `locate_leader` is outstanding
  instant redirected_at_; ///< time of the last redirect
  /// All pending requests. The value is set for writes that are proposed or in the log. Iteration order must
  /// not affect behaviour.
  std::unordered_map<request_id, std::optional<write_in_log>, hash_of_id> known_;
  boost::container::flat_multimap<log_index, request_id, std::less<>,
                                  boost::container::deque<std::pair<log_index, request_id>>>
      by_index_;
  term_number given_up_below_; ///< no pending write in the log has an earlier term
  std::map<std::uint64_t, client_request> reads_;
  std::optional<instant> lease_until_; ///< on this replica's clock
  std::uint64_t next_read_ = 1;
  /// Batches for the Raft actor, sent after the current message has been handled.
  propose proposals_;
  read_requests read_requests_;
};

} // namespace troupe::actors
