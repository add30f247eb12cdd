#pragma once
#include "actors/runtime/room.hpp"
#include "protocol/raft/core.hpp"
#include "protocol/raft/store_gate.hpp"

#include <deque>
#include <vector>

namespace troupe::actors {

/// Constructor arguments of the Raft actor.
struct raft_setup {
  replica_id self;
  raft::configuration initial;
  raft::options options;
  raft::stored_state found;
  /// Optional hook, called after each step and before its effects are applied.
  watch_step after_step = nullptr;
  /// Each message to a router on another thread costs a wakeup, so requests and outcomes are batched.
  bool has_distant_router = false;
};

/// The part of the core's state that traces record.
struct raft_view {
  static constexpr std::string_view type_name = "raft_view";
  raft::role_kind role = raft::role_kind::follower;
  term_number term;
  replica_id voted_for = nobody;
  replica_id leader = nobody;
  log_index last_index;
  term_number last_term;
  log_index commit;
  instant lease_until; ///< on the actor system's clock; 0: no lease
  bool operator==(const raft_view&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"role", &raft_view::role},
                      field{"term", &raft_view::term},
                      field{"voted_for", &raft_view::voted_for},
                      field{"leader", &raft_view::leader},
                      field{"last_index", &raft_view::last_index},
                      field{"last_term", &raft_view::last_term},
                      field{"commit", &raft_view::commit},
                      field{"lease_until", &raft_view::lease_until}};
  }
};

/// The Raft actor: feeds inputs to raft::core and applies its effects in order. Contains no Raft rules.
class raft_runner : public room<raft_actor> {
 public:
  raft_runner(caf::actor_config& c, rooms_ptr r, raft_setup setup, host h);
  const char* name() const override { return "raft"; }
  behavior_type make_behavior() override;

  /// For tests and checkers. Only safe while no actor is running.
  const raft::core& core() const { return core_; }

 protected:
  trace::message_head::part pack_changes(trace::packer& out) override;
  void begin_recording() override { shown_.reset(); }

 private:
  raft_view look();
  void begin();
  void step(raft::input in);
  wall_time log_time(instant at) const;
  void carry_out(raft::effects& e);
  void collect(propose& p);
  void tell_outcomes();
  bool more_may_follow() const;
  void tell_leader();
  void publish_timeout_extension();
  void set_alarm(instant deadline);
  void alarm(const wake& w);
  void done(const write_done& d);
  void change_members();
  void post(std::vector<raft::outgoing> messages);

  watch_step after_step_;
  raft::core core_;
  raft::store_gate gate_;
  std::deque<std::pair<std::uint64_t, instant>> pending_writes_; ///< number and time of issue, oldest first
  duration timeout_extension_{0};                                ///< as last sent to the router
  std::optional<std::chrono::microseconds> log_origin_; ///< see set_log_clock; empty: log time stands still
  bool has_distant_router_;
  std::vector<client_request> collected_;
  std::vector<raft::proposal_outcome> outcomes_; ///< not yet sent to the router
  /// The mailboxes that requests pass through. An element is null if its depth is unknown.
  std::vector<const mailbox_owner*> way_of_requests_;

  std::optional<instant> leader_wanted_; ///< the router waits for leader contact after this time

  instant deadline_ = never;
  std::vector<instant> alarms_; ///< armed timers, latest first
  std::uint64_t refused_inputs_ = 0;
  std::vector<replica_id> wanted_members_; ///< sorted; empty: no change requested

  std::optional<raft_view> shown_; ///< baseline for the next trace delta
};

} // namespace troupe::actors
