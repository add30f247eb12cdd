#include "actors/net/paced_executor.hpp"

#include <boost/asio/execution.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/query.hpp>

#include <algorithm>
#include <chrono>
#include <deque>

namespace troupe::net {

class paced_executor::queue : public asio::execution_context::service {
 public:
  using key_type = queue; ///< identifies the service; a static `id` would have a destructor

  explicit queue(asio::execution_context& owner) : service(owner) {}

  void attach(const asio::any_io_executor& io) { io_ = io; }
  void push(std::unique_ptr<step> next) {
    steps_.push_back(std::move(next));
    schedule();
  }

 private:
  using clock = std::chrono::steady_clock;

  void shutdown() override { steps_.clear(); }

  void schedule() {
    if (steps_.empty() || std::exchange(is_scheduled_, true))
      return;
    waiting_since_ = clock::now();
    asio::post(io_, [this] { run_slice(); });
  }

  /// The slice grows with the time that other work has taken, so that busy clients cannot lock out new ones.
  void run_slice() {
    constexpr clock::duration min_slice = std::chrono::microseconds(500);
    constexpr clock::duration max_slice = std::chrono::milliseconds(5);
    const auto start = clock::now();
    const auto end = start + std::clamp((start - waiting_since_) / 2, min_slice, max_slice);
    do {
      const auto next = std::move(steps_.front());
      steps_.pop_front();
      next->run();
    } while (!steps_.empty() && clock::now() < end);
    is_scheduled_ = false;
    schedule();
  }

  asio::any_io_executor io_;
  std::deque<std::unique_ptr<step>> steps_;
  bool is_scheduled_ = false; ///< a slice is posted or running
  clock::time_point waiting_since_;
};

paced_executor paced_executor::on(const asio::any_io_executor& io) {
  auto& steps = asio::use_service<queue>(asio::query(io, asio::execution::context));
  steps.attach(io);
  return paced_executor(&steps);
}

void paced_executor::enqueue(std::unique_ptr<step> next) const { queue_->push(std::move(next)); }

} // namespace troupe::net
