#include "actors/node/router/read_tracker.hpp"

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

constexpr duration index_retry_pause = std::chrono::milliseconds(20);

} // namespace

void read_tracker::on_leader(replica_id leader, term_number term) {
  leader_ = leader;
  term_ = term;
  on_loss(leader);
}

void read_tracker::on_loss(replica_id peer) {
  if (peer != leader_)
    return;
  covered_.reset();
  request_at_ = {};
}

/// A read that was submitted after the request could miss a write that was acknowledged in between. It waits
/// for a recent entry for only half of its remaining time, so that it does not fail if none can commit.
void read_tracker::on_index(const read_index_response& response, instant now) {
  if (!covered_ || response.session != session_ || response.number != last_number_)
    return;
  if (!response.index)
    request_at_ = now + index_retry_pause;
  for (; response.index && !unindexed_.empty() && unindexed_.front().ticket <= *covered_;
       unindexed_.pop_front()) {
    auto& read = indexed_.emplace_back(indexed_read{std::move(unindexed_.front()), *response.index});
    read.min_time = read.request.as<task_call>() ? wall_time{} : response.min_time;
    read.patient_until = now + (read.request.deadline - now) / 2;
  }
  covered_.reset();
}

void read_tracker::on_finished(std::size_t count) {
  timed_out_ -= std::min(timed_out_, count);
  for (; count > 0; --count, running_.pop_front())
    running_bytes_ -= running_.front().bytes;
}

read_tracker::output read_tracker::poll(instant now, bool may_begin) {
  output due;
  expire(now, due.failures);
  if (needs_request() && now >= request_at_) {
    covered_ = unindexed_.back().ticket;
    due.request = {
        session_, ++last_number_, term_,
        std::ranges::any_of(unindexed_, [](const submission& read) { return !read.as<task_call>(); })};
  }
  for (; may_begin && !indexed_.empty() && running_.size() < window_requests && running_bytes_ < window_bytes;
       indexed_.pop_front()) {
    const auto& read = due.reads.emplace_back(std::move(indexed_.front())).request;
    running_.push_back({read.ticket, read.caller, read.deadline, read.command_bytes()});
    running_bytes_ += running_.back().bytes;
  }
  return due;
}

void read_tracker::expire(instant now, std::vector<failed_request>& failures) {
  const auto fail = [&](auto& read, const char* reason) {
    failures.push_back({read.ticket, std::move(read.caller), {outcome::no_effect, reason}});
  };
  for (; timed_out_ < running_.size() && running_[timed_out_].deadline <= now; ++timed_out_)
    fail(running_[timed_out_], late_read_reason);
  for (; !indexed_.empty() && indexed_.front().request.deadline <= now; indexed_.pop_front())
    fail(indexed_.front().request, late_read_reason);
  for (; !unindexed_.empty() && unindexed_.front().deadline <= now; unindexed_.pop_front())
    fail(unindexed_.front(), timeout_reason(leader_));
}

instant read_tracker::next_deadline() const {
  const auto timeout = timed_out_ < running_.size() ? running_[timed_out_].deadline
                       : !indexed_.empty()          ? indexed_.front().request.deadline
                       : !unindexed_.empty()        ? unindexed_.front().deadline
                                                    : never;
  return needs_request() ? std::min(timeout, request_at_) : timeout;
}

} // namespace troupe::actors
