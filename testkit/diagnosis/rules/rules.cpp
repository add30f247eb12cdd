#include "testkit/diagnosis/rules/rules.hpp"

#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis::rules {

std::span<const definition> all() {
  static const std::vector<definition> definitions{crash(),
                                                   leader_without_majority(),
                                                   double_vote(),
                                                   stale_term_accepted(),
                                                   misplaced_entry(),
                                                   accepted_mismatch(),
                                                   kept_conflict(),
                                                   dropped_entry(),
                                                   phantom_entry(),
                                                   vote_for_stale_log(),
                                                   ack_beyond_append(),
                                                   ack_before_majority(),
                                                   commit_without_majority(),
                                                   old_term_commit(),
                                                   unchecked_commit(),
                                                   skipped_entry(),
                                                   applied_twice(),
                                                   uncommitted_read(),
                                                   read_by_follower(),
                                                   read_before_commit(),
                                                   read_by_deposed_leader(),
                                                   votes_ignored(),
                                                   no_campaign(),
                                                   needless_refusal(),
                                                   term_ignored(),
                                                   leader_ignored(),
                                                   slow_repair(),
                                                   unanswered_commit(),
                                                   election_churn(),
                                                   fails_while_leaderless(),
                                                   stale_redirects(),
                                                   needless_messages()};
  return definitions;
}

evidence_item sending(const message& item, std::string remark) {
  return {item.serial,
          item.from,
          item.to,
          evidence_item::moment::sending,
          item.sent,
          std::move(remark),
          item.body ? describe(*item.body) : describe(read_body(item.bytes))};
}

evidence_item decision(const message& item, std::string remark) {
  auto result = sending(item, std::move(remark));
  result.shows_code = true;
  return result;
}

evidence_item arrival(const message& item, std::string remark) {
  auto result = sending(item, std::move(remark));
  if (item.is_delivered()) {
    result.when = evidence_item::moment::arrival;
    result.at = item.arrival;
  }
  return result;
}

evidence_item handling(const message& item, std::string remark) {
  auto result = arrival(item, std::move(remark));
  result.shows_code = true;
  return result;
}

std::string count_of(std::size_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string list_of(const std::vector<replica_id>& replicas) {
  std::string text;
  for (std::size_t i = 0; i < replicas.size(); ++i)
    text += (i == 0 ? "" : i + 1 == replicas.size() ? " and " : ", ") + to_string(replicas[i]);
  return text;
}

std::string largest_of(tally<std::string> counts, int max_parts) {
  std::string text;
  for (int part = 0; part < max_parts && !counts.empty(); ++part) {
    const auto largest = counts.extract(*most_frequent(counts));
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ", largest.mapped(), largest.key());
  }
  return text;
}

std::function<bool(const operation&)> sent_during(instant from, instant until) {
  return
      [=](const operation& request) { return request.first_sent() >= from && request.first_sent() <= until; };
}

} // namespace troupe::diagnosis::rules
