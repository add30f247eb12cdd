#pragma once
// The clients whose next command waits for a read barrier.

#include "server/resp/clients/client_list.hpp"

#include <deque>

namespace troupe::resp {

class barrier_waiters {
 public:
  barrier_waiters(const settings& config, const backend& node, client_list& clients)
      : settings_(config), node_(node), clients_(clients) {}

  /// Whether the barrier has not passed yet, but probably will soon. It will not while the node is cut off,
  /// or while the router is loading or runs a slow script.
  bool is_worth_waiting_for(barrier_id barrier) const;
  /// Resumes the client when the barrier is no longer worth waiting for.
  void add_for_users(client_id client, barrier_id barrier) { for_users_.push_back({client, barrier}); }
  /// Like `is_worth_waiting_for`, for a command that fails without the barrier. As a data command does, it
  /// waits for a quorum until the router gives up.
  bool may_still_pass(barrier_id barrier) const;
  /// Resumes the client when `may_still_pass` no longer holds.
  void add_for_outcome(client_id client, barrier_id barrier) { for_outcome_.push_back({client, barrier}); }
  /// Resumes the client with `gate_progress::has_read_barrier` when the barrier has ended, or after this many
  /// ticks.
  void add_for_messages(client_id client, barrier_id barrier, int max_ticks) {
    for_messages_.push_back({client, barrier, ticks_ + max_ticks});
  }

  /// Call at each tick of `peer_clients`.
  void on_tick() { ++ticks_; }
  /// Ends the waits that are over. Call after every event.
  void release();

 private:
  struct waiter {
    client_id client;
    barrier_id barrier;
    std::int64_t last_tick = 0;
  };

  const settings& settings_;
  const backend& node_;
  client_list& clients_;
  std::deque<waiter> for_users_;
  std::deque<waiter> for_outcome_;
  std::deque<waiter> for_messages_;
  std::int64_t ticks_ = 0;
};

} // namespace troupe::resp
