#include "actors/node/router/read_tracker.hpp"

#include <algorithm>
#include <utility>

namespace troupe::actors {

namespace {

constexpr duration index_retry_pause = std::chrono::milliseconds(20);

reply reply_to_read(client_reply& message) {
  if (auto* const failure = std::get_if<client_fail>(&message))
    return {outcome::no_effect, std::move(failure->reason)};
  auto& result = std::get<client_ok>(message).result.value();
  if (result.size() > max_node_payload_bytes)
    return {outcome::no_effect, "the command was executed, but its reply exceeds 32 MiB"};
  return {outcome::ok, std::move(result)};
}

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

/// A read that was submitted after the request could miss a write that was acknowledged in between.
void read_tracker::on_index(const read_index_response& response, instant now) {
  if (!covered_ || response.session != session_ || response.number != last_number_)
    return;
  if (!response.index)
    request_at_ = now + index_retry_pause;
  for (; response.index && !unindexed_.empty() && unindexed_.front().ticket <= *covered_;
       unindexed_.pop_front())
    indexed_.emplace_back(std::move(unindexed_.front()), *response.index);
  covered_.reset();
}

/// The router returns the reads in order.
bool read_tracker::on_reply(client_reply& message) {
  if (running_.empty() || std::visit([&](const auto& any) { return any.id != running_.front().id; }, message))
    return false;
  if (timed_out_ > 0)
    --timed_out_;
  else
    output_.replies.emplace_back(running_.front().ticket, reply_to_read(message));
  running_bytes_ -= running_.front().bytes;
  running_.pop_front();
  return true;
}

read_tracker::output read_tracker::poll(instant now, bool may_begin) {
  expire(now);
  if (needs_request() && now >= request_at_) {
    covered_ = unindexed_.back().ticket;
    output_.request = {session_, ++last_number_, term_};
  }
  for (; may_begin && !indexed_.empty() && running_.size() < window_requests && running_bytes_ < window_bytes;
       indexed_.pop_front()) {
    auto& [read, index] = indexed_.front();
    running_.push_back({read.ticket, read.id, read.deadline, read.command.total_bytes()});
    running_bytes_ += running_.back().bytes;
    output_.reads.push_back(
        {std::move(read.id), std::move(read.command), index, read.deadline, std::move(read.task)});
  }
  return std::exchange(output_, {});
}

void read_tracker::expire(instant now) {
  const auto fail = [this](request_ticket ticket, const char* reason) {
    output_.replies.emplace_back(ticket, reply{outcome::no_effect, reason});
  };
  for (; timed_out_ < running_.size() && running_[timed_out_].deadline <= now; ++timed_out_)
    fail(running_[timed_out_].ticket, late_read_reason);
  for (; !indexed_.empty() && indexed_.front().first.deadline <= now; indexed_.pop_front())
    fail(indexed_.front().first.ticket, late_read_reason);
  for (; !unindexed_.empty() && unindexed_.front().deadline <= now; unindexed_.pop_front())
    fail(unindexed_.front().ticket, timeout_reason(leader_));
}

instant read_tracker::next_deadline() const {
  const auto timeout = timed_out_ < running_.size() ? running_[timed_out_].deadline
                       : !indexed_.empty()          ? indexed_.front().first.deadline
                       : !unindexed_.empty()        ? unindexed_.front().deadline
                                                    : never;
  return needs_request() ? std::min(timeout, request_at_) : timeout;
}

} // namespace troupe::actors
