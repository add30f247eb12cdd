#include "testkit/diagnosis/analysis.hpp"

#include "testkit/diagnosis/checks.hpp"

#include <algorithm>
#include <array>

namespace troupe::diagnosis {

namespace {

/// What a check has to know about the protocol.
enum input : unsigned { elections = 1U, appends = 2U, acks = 4U, values = 8U };

struct check {
  rule id;
  unsigned inputs;
  check_result (*run)(const raft_run&);
};

constexpr auto checks = std::to_array<check>({
    {rule::ack_before_majority, 0, check_ack_before_majority},
    {rule::leader_without_majority, elections | appends, check_leader_without_majority},
    {rule::double_vote, elections, check_double_vote},
    {rule::vote_for_stale_log, elections | appends | acks | values, check_vote_for_stale_log},
    {rule::stale_term_accepted, appends | acks, check_stale_term_accepted},
    {rule::unchecked_commit, appends | acks | values, check_unchecked_commit},
    {rule::read_before_commit, appends | acks | values, check_read_before_commit},
    {rule::read_by_deposed_leader, appends, check_read_by_deposed_leader},
    {rule::votes_ignored, elections, check_votes_ignored},
    {rule::fails_while_leaderless, 0, check_fails_while_leaderless},
    {rule::stale_redirects, 0, check_stale_redirects},
    {rule::election_churn, elections | appends, check_election_churn},
    {rule::slow_repair, appends, check_slow_repair},
});

/// Says which of the inputs is unknown; empty if none is.
std::string_view missing_input(const raft_run& run, unsigned inputs) {
  if ((inputs & elections) != 0 && !(run.known.has_term(role::vote_request) && run.known.has(role::vote)))
    return "the requests for votes, their terms or the votes were not recognized";
  if ((inputs & appends) != 0 && !run.known.has_term(role::append))
    return "the appends or their terms were not recognized";
  if ((inputs & acks) != 0 && !run.acks_show_consent())
    return "no reply was recognized that tells an accepted append from a refused one";
  if ((inputs & values) != 0 && !run.shows_values)
    return "the appends do not show the values of puts in plain text";
  return {};
}

/// Decides whether a case of a broken rule has led to a run's failure.
class failure_link {
 public:
  failure_link(const raft_run& run, const course::run_stats& stats) : run_(run) {
    using enum course::failure_kind;
    const auto& failure = stats.first_failure;
    if (!failure)
      return;
    is_stall_ = failure->kind == no_progress || failure->kind == stall || failure->kind == failed_check;
    for (const auto& request : run.observed.operations)
      if (!request.is_put && request.ok() && request.attempts.back().mid == failure->mid)
        find_lost_put(request);
  }

  bool connects(const breach& candidate) const {
    const auto& last = candidate.found.evidence.back();
    if (candidate.found.broken == rule::votes_ignored)
      return is_stall_ &&
             std::ranges::count(run_.sent_between(last.at, never), role::append, &raft_message::part) == 0;
    if (!answer_ || !is_violation(candidate.found.broken) || last.serial > answer_->serial)
      return false;
    return last.serial == answer_->serial || (lost_ && candidate.has_lost && candidate.has_lost(*lost_));
  }

 private:
  void find_lost_put(const operation& get) {
    answer_ = get.ok();
    const auto missed = last_acknowledged(run_.observed, get.key, answer_->sent);
    const auto* leader = run_.leadership_of(answer_->from, answer_->sent);
    if (!missed || !leader || run_.observed.puts[*missed]->value == get.value)
      return;
    if (was_elected_without(*missed, *leader))
      lost_ = missed;
  }

  /// Whether the reader was elected without the put, or has taken entries from a later leader that lacked it.
  bool was_elected_without(put_index put, const candidacy& reader) const {
    const auto& ok = *run_.observed.puts[put]->ok();
    const auto* writer = run_.leadership_of(ok.from, ok.sent);
    if (!writer || writer == &reader || writer->term > reader.term)
      return false;
    const auto elected = reader.first_message().sent;
    return !run_.may_have(reader.replica, put, elected) ||
           std::ranges::any_of(run_.possessions[reader.replica.value], [&](const possession& held) {
             const auto& append = *held.appends.back();
             return append.term > writer->term && held.proof->sent < elected &&
                    !run_.may_have(append.from, put, append.sent);
           });
  }

  const raft_run& run_;
  bool is_stall_ = false;
  const message* answer_ = nullptr; ///< with the wrong value
  std::optional<put_index> lost_;   ///< the put that it misses, if a later leader was elected without it
};

/// Sorts the evidence, and drops a case that spans a restart, in which the replica may have lost its state.
void prepare(std::vector<breach>& breaches, const transcript& run) {
  for (auto& item : breaches)
    std::ranges::stable_sort(item.found.evidence, {}, &exhibit::at);
  std::erase_if(breaches, [&](const breach& item) {
    return run.has_restarted(item.found.replica, item.found.evidence.front().at,
                             item.found.evidence.back().at);
  });
  std::ranges::stable_sort(breaches, {}, [](const breach& item) { return item.found.evidence.back().at; });
}

} // namespace

const finding* analysis::find(rule which) const {
  const auto found = std::ranges::find(findings, which, &finding::broken);
  return found == findings.end() ? nullptr : &*found;
}

analysis analyze(const transcript& run, const protocol& known, const course::scenario& scenario,
                 const course::run_stats& stats) {
  const raft_run interpreted(run, known);
  const failure_link failure(interpreted, stats);
  analysis result;
  result.known = known;
  for (const auto& item : checks) {
    if (const auto reason = missing_input(interpreted, item.inputs); !reason.empty()) {
      result.unchecked[item.id] = reason;
      continue;
    }
    auto [breaches, occasions] = item.run(interpreted);
    result.occasions[item.id] = occasions;
    prepare(breaches, run);
    if (breaches.empty())
      continue;
    const auto cause =
        std::ranges::find_if(breaches, [&](const breach& each) { return failure.connects(each); });
    if (cause != breaches.end() && !result.cause)
      result.cause = item.id;
    result.findings.push_back(cause != breaches.end() ? cause->found : breaches.front().found);
    result.findings.back().count += breaches.size() - 1;
  }
  explain_grades(interpreted, scenario, stats, result);
  return result;
}

exhibit sending(const message& item, std::string remark) {
  return {item.serial,
          item.from,
          item.to,
          exhibit::moment::sending,
          item.sent,
          std::move(remark),
          item.body ? describe(*item.body) : describe(read_body(item.bytes))};
}

exhibit decision(const message& item, std::string remark) {
  auto result = sending(item, std::move(remark));
  result.shows_code = true;
  return result;
}

exhibit arrival(const message& item, std::string remark) {
  auto result = sending(item, std::move(remark));
  if (item.is_delivered()) {
    result.when = exhibit::moment::arrival;
    result.at = item.arrival;
  }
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

} // namespace troupe::diagnosis
