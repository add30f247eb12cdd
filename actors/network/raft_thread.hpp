#pragma once
#include "actors/network/event_loop.hpp"

#include <thread>

namespace troupe::net {

/// Runs the actors of Raft and the sockets between servers. While a server is a cluster of its own, the
/// clients' thread does that as well, since each change of threads costs a write some 0.05 ms. From then on
/// they have a thread of their own: nothing that clients ask for keeps heartbeats waiting.
class raft_thread {
 public:
  /// In the thread that runs `clients`.
  raft_thread(actors::loop& actors, event_loop& clients);
  ~raft_thread() { stop(); }
  raft_thread(const raft_thread&) = delete;
  raft_thread& operator=(const raft_thread&) = delete;

  asio::io_context& io() { return loop_.io(); }

  /// Does what there is to do, as long as it has no thread of its own. Returns when there will be more.
  instant turn();
  /// Comes back when the new thread has taken over.
  void begin();
  bool has_begun() const { return thread_.joinable(); }
  /// From now on the calling thread runs these actors again.
  void stop();

 private:
  actors::loop& actors_;
  event_loop& clients_;
  event_loop loop_;
  instant looked_at_sockets_;
  std::thread thread_;
};

} // namespace troupe::net
