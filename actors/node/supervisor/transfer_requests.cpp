#include "actors/node/supervisor/transfer_requests.hpp"

#include <utility>

namespace troupe::actors {

namespace {

/// The leader's view of a member is a little older than the caller's, who may just have seen it become ready.
/// The time alone could pass in a pause, in which that view does not improve.
constexpr duration transfer_retry_time = std::chrono::seconds(1);
constexpr int min_transfer_refusals = 4;
constexpr duration transfer_retry_pause = std::chrono::milliseconds(100);
/// A leader gives up a transfer silently. After this long, it is asked again, and then says what is wrong.
constexpr duration transfer_attempt_time = std::chrono::seconds(3);

} // namespace

void transfer_requests::on_declined(const transfer_declined& response, instant now) {
  const auto found = pending_.find(response.number);
  if (found == pending_.end() || found->second.asked_in != response.term)
    return;
  auto& transfer = found->second;
  transfer.asked_in = {};
  transfer.ask_at = now + transfer_retry_pause;
  transfer.first_declined_at = std::min(transfer.first_declined_at, now);
  if (response.reason.empty())
    transfer.result = {outcome::ok, "the leader is " + transfer.to};
  else
    transfer.refusal = {transfer.may_have_begun ? outcome::unknown : outcome::no_effect, response.reason};
  const bool has_tried_enough =
      ++transfer.refusals >= min_transfer_refusals && now >= transfer.first_declined_at + transfer_retry_time;
  if (transfer.refusal && (response.is_permanent || has_tried_enough))
    transfer.result = transfer.result.value_or(*transfer.refusal);
}

void transfer_requests::on_loss() {
  for (auto& [ticket, transfer] : pending_)
    transfer.ask_at = {};
}

std::optional<reply> transfer_requests::result_of(const pending_transfer& transfer, const std::string& leader,
                                                  instant now) {
  const bool has_changed =
      !leader.empty() && !transfer.first_leader.empty() && leader != transfer.first_leader;
  if (has_changed && (transfer.to.empty() || leader == transfer.to))
    return reply{outcome::ok, "the leader is " + leader};
  if (transfer.result || now < transfer.deadline)
    return transfer.result;
  if (transfer.refusal && transfer.asked_in == term_number{})
    return transfer.refusal;
  if (transfer.first_leader.empty())
    return reply{outcome::no_effect, timeout_reason(no_replica)};
  return reply{outcome::unknown,
               leader.empty() ? timeout_reason(no_replica) : "timed out: the leader is still " + leader};
}

transfer_requests::output transfer_requests::poll(const std::string& leader, term_number term, instant now) {
  output due;
  for (auto& [ticket, transfer] : pending_) {
    if (auto result = result_of(transfer, leader, now)) {
      due.replies.emplace_back(ticket, std::move(*result));
    } else if (!leader.empty() && (now >= transfer.ask_at ||
                                   (transfer.asked_in != term_number{} && transfer.asked_in != term))) {
      transfer.ask_at = now + transfer_attempt_time;
      transfer.may_have_begun |= std::exchange(transfer.asked_in, term) != term_number{};
      if (transfer.first_leader.empty())
        transfer.first_leader = leader;
      due.requests.push_back({ticket, transfer.to, term});
    }
  }
  for (const auto& [ticket, result] : due.replies)
    pending_.erase(ticket);
  return due;
}

} // namespace troupe::actors
