#include "actors/node/supervisor/transfer_requests.hpp"

#include "actors/node/problems.hpp"
#include "protocol/quote.hpp"

#include <utility>

namespace troupe::actors {

namespace {

/// The leader's view of a member is a little older than the caller's, who may just have seen it become ready.
/// The time alone could pass in a pause, in which that view does not improve.
constexpr duration transfer_retry_time = std::chrono::seconds(1);
constexpr int min_transfer_refusals = 4;
constexpr duration transfer_retry_pause = std::chrono::milliseconds(200);
/// A leader gives up a transfer silently. After this long, it is asked again, and then says what is wrong.
constexpr duration transfer_attempt_time = std::chrono::seconds(3);

std::expected<void, std::string> may_lead(const node_member& member, const node_view& leader,
                                          const admission& reach) {
  const auto report = leader.health.reports.find(member.id);
  if (!leader.members.configuration().is_voter(member.id))
    return std::unexpected(member.name + " is a learner");
  if (!reach.is_responsive(member) || report == leader.health.reports.end())
    return std::unexpected("the leader cannot reach " + member.name);
  if (!report->second.is_fit)
    return std::unexpected(
        member.name + " is not fit to lead, because it starts, lags, hangs, has a full disk or shuts down");
  return {};
}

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

void transfer_requests::answer_finished(const std::string& leader, instant now) {
  std::erase_if(pending_, [&](const auto& item) {
    if (auto result = result_of(item.second, leader, now))
      item.second.caller->answer(std::move(*result));
    return item.second.caller->is_claimed();
  });
}

std::vector<transfer_request> transfer_requests::poll(const std::string& leader, term_number term,
                                                      instant now) {
  answer_finished(leader, now);
  std::vector<transfer_request> due;
  for (auto& [ticket, transfer] : pending_) {
    const bool has_new_term = transfer.asked_in != term_number{} && transfer.asked_in != term;
    if (leader.empty() || (now < transfer.ask_at && !has_new_term))
      continue;
    transfer.ask_at = now + transfer_attempt_time;
    transfer.may_have_begun |= std::exchange(transfer.asked_in, term) != term_number{};
    if (transfer.first_leader.empty())
      transfer.first_leader = leader;
    due.push_back({ticket, transfer.to, term});
  }
  return due;
}

transfer_declined check_transfer(const std::string& name, const node_view& leader, const admission& reach) {
  transfer_declined result;
  if (name.empty()) {
    for (const auto& member : leader.members.members()) {
      if (member.id == leader.self)
        continue;
      const auto is_fit = may_lead(member, leader, reach);
      if (is_fit)
        return {};
      add_problem(result.reason, is_fit.error());
    }
    result.is_permanent = result.reason.empty();
    result.reason = "no other member can lead: " + (result.is_permanent ? "there is none" : result.reason);
  } else if (const auto* const member = leader.members.find(name); !member) {
    result.is_permanent = leader.has_started(); // until then, the table may be outdated
    result.reason = fmt::format("no member is named {}", quote(name));
  } else if (member->id != leader.self) {
    result.reason = may_lead(*member, leader, reach).error_or("");
  }
  return result;
}

} // namespace troupe::actors
