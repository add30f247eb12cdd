#include "server/resp/read_barriers.hpp"

#include "server/resp/connection/connection.hpp"

namespace troupe::resp {

bool read_barriers::start(std::chrono::microseconds now) {
  if (!is_requested_ || !has_ended(last_sent_) || deadline_ != no_deadline)
    return false;
  is_requested_ = false;
  ++last_sent_;
  sent_at_ = now;
  deadline_ = now + timeout;
  return true;
}

void read_barriers::finish(bool is_passed, std::chrono::microseconds now) {
  last_ended_ = last_sent_;
  has_quorum_ = is_passed;
  deadline_ = is_passed ? no_deadline : now + retry_interval;
  if (is_passed) {
    last_passed_ = last_sent_;
    current_as_of_ = sent_at_;
  } else {
    is_requested_ = true;
  }
}

void read_barriers::update_time(std::chrono::microseconds now) {
  if (now < deadline_)
    return;
  deadline_ = no_deadline;
  has_quorum_ = false;
}

// ---- barrier_waiters

bool barrier_waiters::may_still_pass(barrier_id barrier) const {
  return !server_.node().barriers().has_ended(barrier) && !server_.node().loading() && !server_.busy_script();
}

bool barrier_waiters::is_worth_waiting_for(barrier_id barrier) const {
  return server_.node().barriers().has_quorum() && may_still_pass(barrier);
}

void barrier_waiters::release() {
  const auto resume = [this](const waiter& first) {
    if (const auto* const client = server_.find_connection(first.client))
      server_.resume_later(*client);
  };
  for (; !for_users_.empty() && !is_worth_waiting_for(for_users_.front().barrier); for_users_.pop_front())
    resume(for_users_.front());
  for (; !for_outcome_.empty() && !may_still_pass(for_outcome_.front().barrier); for_outcome_.pop_front())
    resume(for_outcome_.front());
  const auto is_over = [this](const waiter& first) {
    return server_.node().barriers().has_ended(first.barrier) ||
           ticks_ - first.since_tick >= peer_clients::response_timeout_ticks;
  };
  for (; !for_messages_.empty() && is_over(for_messages_.front()); for_messages_.pop_front())
    if (auto* const client = server_.find_connection(for_messages_.front().client))
      client->dispatcher().on_read_barrier();
}

} // namespace troupe::resp
