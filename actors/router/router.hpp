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
  /// A leader that has been silent for so long may be gone. Clients are sent there only after it is heard
  /// again.
  duration leader_silence = std::chrono::milliseconds(400);
  /// How many requests may wait for a leader. Others fail with a reason.
  std::size_t max_parked = 10'000;
  /// And how many bytes they may say.
  std::size_t max_parked_bytes = 64 << 20;
  /// When the state is saved, and how much at a time.
  std::size_t snapshot_after_bytes = saving_options{}.snapshot_after_bytes;
  std::size_t save_at_once_bytes = saving_options{}.save_at_once_bytes;
};

/// Serves the clients: it holds their requests, the state machine and the answers.
///
/// Each request is in exactly one place. It waits for a leader, or was proposed, or is in the log at (index,
/// term), or is a read that waits to be confirmed. It leaves with exactly one answer, or with none if another
/// leader committed its entry and answers instead. A write that may still commit, or may have committed, is
/// never redirected: the client would write it twice.
class router : public room<router_actor> {
 public:
  router(caf::actor_config& c, rooms_ptr r, replica_id self, std::unique_ptr<state_machine> state,
         router_options o, host h);
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;

  /// For those who watch from outside while no actor runs.
  exactly_once& state() const { return *machine_; }
  std::size_t parked() const { return parked_.size(); }
  std::size_t waiting() const;
  /// How many requests were taken in and have not left.
  std::size_t known() const { return known_.size(); }
  /// Until when it reads without asking raft, on this replica's clock.
  std::optional<instant> lease_until() const { return lease_until_; }

 private:
  struct write_in_log {
    log_index index; ///< 0 until raft says where the proposal went
    term_number term;
    log_index applied; ///< how far the state was when it was handed in
    troupe::command command;
  };
  struct hash_of_id {
    std::size_t operator()(const request_id& id) const;
  };

  /// A write that is proposed or in the log, or nullptr. Valid until the request leaves.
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
  exactly_once* machine_; ///< in `state_`
  replicated_state state_;
  std::deque<client_request> parked_;
  std::size_t parked_bytes_ = 0;
  bool locating_ = false; ///< raft will tell when the leader is heard from
  instant redirected_at_; ///< when clients were last sent to a leader
  /// All that waits in any place; what is proposed or in the log stands here. Nothing depends on its order.
  std::unordered_map<request_id, std::optional<write_in_log>, hash_of_id> known_;
  boost::container::flat_multimap<log_index, request_id, std::less<>,
                                  boost::container::deque<std::pair<log_index, request_id>>>
      by_index_;
  term_number given_up_below_; ///< no write in the log is of an earlier term
  std::map<std::uint64_t, client_request> reads_;
  std::optional<instant> lease_until_; ///< on this replica's clock; as far as raft has said
  std::uint64_t next_read_ = 1;
  /// The router batches its requests to raft: they leave when the current message is done.
  propose proposals_;
  read_requests read_requests_;
};

} // namespace troupe::actors
