#pragma once
#include "actors/network/event_loop.hpp"

#include <thread>

namespace troupe::network {

/// Runs the Raft actors and the peer connections. In a single-node cluster they run on the client thread,
/// because each thread switch adds about 0.05 ms to a write. Once there are peers they move to a dedicated
/// thread, so that client commands cannot delay heartbeats.
class raft_thread {
 public:
  /// Call on the thread that runs `client_loop`.
  raft_thread(actors::loop_scheduler& actors, event_loop& client_loop);
  ~raft_thread() { stop(); }
  raft_thread(const raft_thread&) = delete;
  raft_thread& operator=(const raft_thread&) = delete;

  asio::io_context& io() { return loop_.io(); }

  /// Runs pending work on the calling thread, unless `start` was called. Returns the next timer deadline.
  instant poll();
  /// Starts the dedicated thread and blocks until it has taken over.
  void start();
  bool is_started() const { return thread_.joinable(); }
  /// Joins the thread. The actors then run on the calling thread again.
  void stop();

 private:
  actors::loop_scheduler& actors_;
  event_loop& client_loop_;
  event_loop loop_;
  instant last_poll_at_;
  std::thread thread_;
};

} // namespace troupe::network
