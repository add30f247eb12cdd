#include "server/resp/node/read_barriers.hpp"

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

} // namespace troupe::resp
