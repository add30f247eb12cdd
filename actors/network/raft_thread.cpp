#include "actors/network/raft_thread.hpp"

#include <boost/asio/post.hpp>

#include <latch>
#include <utility>

namespace troupe::net {

raft_thread::raft_thread(actors::loop& actors, event_loop& clients)
    : actors_(actors), clients_(clients), loop_(actors) {
  actors_.let_others_send([this] { asio::post(clients_.io(), [] {}); });
}

instant raft_thread::turn() {
  // Infrequent polling is enough: only joining nodes connect, and the first join starts the thread.
  constexpr auto between_looks = std::chrono::milliseconds(10);
  if (has_begun())
    return never;
  if (const auto now = actors_.now(); now >= looked_at_sockets_ + between_looks) {
    looked_at_sockets_ = now;
    io().poll();
    io().restart(); // an io_context without work stops itself
  }
  actors_.catch_up();
  actors_.run_jobs();
  return actors_.next_timer();
}

void raft_thread::begin() {
  std::latch has_taken_over(1);
  thread_ = std::thread([&has_taken_over, this] {
    loop_.run([&, is_first = true]() mutable {
      if (std::exchange(is_first, false))
        has_taken_over.count_down();
      return never;
    });
  });
  has_taken_over.wait();
}

void raft_thread::stop() {
  if (!has_begun())
    return;
  loop_.stop();
  thread_.join();
  actors_.let_others_send([] {});
}

} // namespace troupe::net
