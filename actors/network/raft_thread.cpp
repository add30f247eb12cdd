#include "actors/network/raft_thread.hpp"

#include <boost/asio/post.hpp>

#include <latch>
#include <utility>

namespace troupe::network {

raft_thread::raft_thread(actors::loop_scheduler& actors, event_loop& client_loop)
    : actors_(actors), client_loop_(client_loop), loop_(actors) {
  actors_.enable_cross_thread_sends([this] { asio::post(client_loop_.io(), [] {}); });
}

instant raft_thread::poll() {
  // Infrequent polling is enough: only joining nodes connect, and the first join starts the thread.
  constexpr auto poll_interval = std::chrono::milliseconds(10);
  if (is_started())
    return never;
  if (const auto now = actors_.now(); now >= last_poll_at_ + poll_interval) {
    last_poll_at_ = now;
    io().poll();
    io().restart(); // an io_context without work stops itself
  }
  actors_.fire_due_timers();
  actors_.run_jobs();
  return actors_.next_timer();
}

void raft_thread::start() {
  std::latch started(1);
  thread_ = std::thread([&started, this] {
    loop_.run([&, is_first = true]() mutable {
      if (std::exchange(is_first, false))
        started.count_down();
      return never;
    });
  });
  started.wait();
}

void raft_thread::stop() {
  if (!is_started())
    return;
  loop_.stop();
  thread_.join();
  actors_.enable_cross_thread_sends([] {});
}

} // namespace troupe::network
