#include "actors/network/event_loop.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

#include <algorithm>

namespace troupe::net {

namespace {

/// In a pipeline each reply can release the next command, thousands of times. This bound keeps that from
/// starving sockets, timers and signals.
constexpr int most_turns_in_a_row = 4;

} // namespace

void event_loop::run(const std::function<instant()>& after_turn) {
  const auto work = asio::make_work_guard(io_);
  actors_.let_others_send([this] { asio::post(io_, [] {}); });
  while (!stopped_.load(std::memory_order_relaxed)) {
    actors_.catch_up();
    auto next = never;
    int turns = 0;
    do { // before_sleep may submit new work to the actors
      actors_.run_jobs();
      next = after_turn();
    } while (actors_.runnable() > 0 && ++turns < most_turns_in_a_row);
    wait(actors_.runnable() > 0 ? actors_.now() : std::min(next, actors_.next_timer()));
  }
  actors_.run_jobs(); // drain the messages that arrived before stop()
  after_turn();
}

/// Blocks until the next event or the deadline, then handles the other ready events. The batch is bounded so
/// that I/O cannot starve the actors' timers.
void event_loop::wait(instant until) {
  const std::chrono::steady_clock::time_point end(until.since_start);
  auto events = until == never          ? io_.run_one()
                : actors_.now() < until ? io_.run_one_until(end)
                                        : io_.poll_one();
  while (events > 0 && events < most_at_once_ && io_.poll_one() > 0)
    ++events;
}

void event_loop::stop() {
  stopped_ = true;
  asio::post(io_, [] {});
}

} // namespace troupe::net
