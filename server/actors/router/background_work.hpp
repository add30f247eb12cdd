#pragma once
// Writes snapshots, computes checksums and frees deleted data, in steps that yield to requests.

#include "server/actors/router/router_context.hpp"

namespace troupe::actors {

class background_work {
 public:
  background_work(const router_context& context, server_state_machine& state)
      : context_(context), state_(state) {}

  /// Call when requests or entries arrive.
  void on_requests() { has_had_requests_ = true; }
  /// Does the work that must not wait for its step, because writes would outrun it. Call after each message.
  void catch_up();
  /// The earliest time for the next step; `never` if there is nothing to do.
  instant next_step_at() const;
  /// Does about half a millisecond of work, if that is due.
  void step();

  output_queue<write_snapshot> output;

 private:
  void write_step();

  const router_context& context_;
  server_state_machine& state_;
  bool has_had_requests_ = false; ///< since the last step
  instant rest_until_;
};

} // namespace troupe::actors
