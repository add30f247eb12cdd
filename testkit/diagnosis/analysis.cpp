#include "testkit/diagnosis/analysis.hpp"

#include "testkit/diagnosis/causes/causes.hpp"
#include "testkit/diagnosis/grades.hpp"
#include "testkit/diagnosis/rules/shared.hpp"
#include "testkit/diagnosis/statistics.hpp"

#include <functional>

namespace troupe::diagnosis {

namespace {

using rules::checked_run, rules::input, rules::instance;

/// Says why the input is unknown; empty if it is known.
std::string_view why_unknown(const checked_run& run, input needed) {
  const auto& known = run.known;
  switch (needed) {
  case input::vote_requests:
    return known.has_term(role::vote_request) ? ""
                                              : "the requests for votes or their terms were not recognized";
  case input::votes:
    return known.has(role::vote) ? "" : "the votes were not recognized";
  case input::appends:
    return known.has_term(role::append) ? "" : "the appends or their terms were not recognized";
  case input::acks:
    return run.acks_show_consent() ? ""
                                   : "accepted appends could not be told from refused ones (see --protocol)";
  case input::values:
    return run.shows_values ? "" : "the values of puts were not found in the recognized appends";
  case input::positions:
    return known.has(position::prev_index) ? "" : "no index was recognized in the appends (see --protocol)";
  case input::last_entries:
    return known.has(position::last_index) && known.has(position::last_term)
               ? ""
               : "the last entry was not recognized in the requests for votes";
  case input::match_indexes:
    return known.has(position::match_index) ? "" : "no match index was recognized in the acknowledgements";
  case input::tiers:
    return run.scenario.benchmarks ? "" : "the scenarios have no limit for messages";
  }
  return {};
}

/// Decides whether a broken rule has led to a run's failure.
class failure_link {
 public:
  explicit failure_link(const checked_run& run) : run_(run), failure_(run.stats.first_failure) {
    if (!failure_)
      return;
    find_stalled_requests();
    rules::for_each_request(run, [&](const operation& request) {
      if (!request.is_put && request.ok() && request.attempts.back().mid == failure_->mid)
        find_missed_put(request);
    });
  }

  /// The instance that has led to the failure, or null.
  const instance* cause_among(const std::vector<instance>& instances) const {
    const auto found = std::ranges::find_if(instances, [&](const instance& item) { return connects(item); });
    return found != instances.end() ? &*found : cause_of_stall(instances);
  }

  /// Whether the instance fits the failure, without being proven to have led to it.
  bool fits(const instance& item) const {
    if (item.found.broken == rule::crash) // of a thread
      return !stalled_.empty() && item.found.evidence.back().at < stalled_[stalled_.size() / 2]->first_sent();
    return missed_ && item.found.evidence.back().serial < answer_->serial && item.has_lost &&
           item.has_lost(*missed_);
  }

  std::optional<likely_cause> find_likely_cause() const {
    using enum course::failure_kind;
    if (missed_)
      return causes::explain_wrong_value(run_, *get_, *missed_);
    if (!stalled_.empty())
      return causes::explain_stall(run_, stalled_);
    if (failure_ && failure_->kind == protocol_error)
      return causes::explain_second_reply(run_);
    if (!failure_ || failure_->kind != failed_check)
      return std::nullopt;
    const auto rates = course::find_missed_rates(run_.scenario, run_.stats);
    return rates.generated_gets ? causes::explain_stall(run_, first_puts())
           : rates.messages     ? causes::explain_few_messages(run_)
                                : std::nullopt;
  }

 private:
  /// The puts that the clients sent before their first `ok`, and so before they could send a get.
  causes::operation_list first_puts() const {
    std::map<replica_id, instant> first_ok;
    causes::operation_list found;
    for (const auto& request : run_.observed.operations) {
      auto& time = first_ok.try_emplace(request.attempts.front().request.from, never).first->second;
      const auto answered = request.ok() ? request.ok()->sent : never;
      if (request.first_sent() < time && answered > request.first_sent() + prompt_reply)
        found.push_back(&request);
      time = std::min(time, answered);
    }
    return found;
  }

  bool connects(const instance& candidate) const {
    const auto& found = candidate.found;
    const auto& last = found.evidence.back();
    if (found.broken == rule::crash)
      return failure_ && failure_->kind == course::failure_kind::died && failure_->replica == found.replica;
    if (!answer_ || !is_violation(found.broken) || last.serial > answer_->serial)
      return false;
    return last.serial == answer_->serial ||
           (is_lost_ && candidate.has_lost && candidate.has_lost(*missed_)) ||
           (missed_ && found.replica == run_.origin_of(*answer_).from && candidate.has_omitted &&
            candidate.has_omitted(*missed_));
  }

  /// A rule is the cause of a stall if its instances account for most of the requests.
  const instance* cause_of_stall(const std::vector<instance>& instances) const {
    tally<const instance*> counts;
    std::size_t total = 0;
    for (const auto* request : stalled_)
      if (const auto found = std::ranges::find_if(
              instances,
              [&](const instance& item) { return item.has_stalled && item.has_stalled(*request); });
          found != instances.end()) {
        ++counts[&*found];
        ++total;
      }
    return 2 * total > stalled_.size() ? *most_frequent(counts) : nullptr;
  }

  void find_stalled_requests() {
    using enum course::failure_kind;
    const bool is_final = failure_->kind == no_progress || failure_->kind == stall;
    if (!is_final &&
        !(failure_->kind == failed_check && course::find_missed_rates(run_.scenario, run_.stats).answers))
      return;
    for (const auto& request : run_.observed.operations)
      if (!request.ok())
        stalled_.push_back(&request);
      else if (is_final && request.is_put)
        stalled_.clear();
  }

  void find_missed_put(const operation& get) {
    get_ = &get;
    answer_ = get.ok();
    const auto missed = rules::last_acknowledged(run_.observed, get.key, answer_->sent);
    const auto& origin = run_.origin_of(*answer_);
    const auto* leader = run_.leadership_of(origin.from, origin.sent);
    if (!missed || run_.observed.puts[*missed]->value == get.value)
      return;
    missed_ = missed;
    is_lost_ = leader && was_elected_without(*missed, *leader);
  }

  /// Whether the reader was elected without the put, or has taken entries from a later leader that lacked it.
  bool was_elected_without(put_index put, const candidacy& reader) const {
    const auto& ok = run_.origin_of(*run_.observed.puts[put]->ok());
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

  const checked_run& run_;
  const std::optional<course::failure>& failure_;
  std::vector<const operation*> stalled_; ///< the unanswered requests that have made the run fail
  const operation* get_ = nullptr;        ///< that has returned the wrong value
  const message* answer_ = nullptr;       ///< to that get
  std::optional<put_index> missed_;       ///< by that answer
  bool is_lost_ = false;                  ///< whether a later leader was elected without that put
};

/// Sorts the evidence, and drops a case that spans a restart, in which the replica may have lost its state.
void prepare(std::vector<instance>& instances, const transcript& run) {
  for (auto& item : instances)
    std::ranges::stable_sort(item.found.evidence, {}, &evidence_item::at);
  std::erase_if(instances, [&](const instance& item) {
    return item.found.broken != rule::crash &&
           run.has_restarted(item.found.replica, item.found.evidence.front().at,
                             item.found.evidence.back().at);
  });
  std::ranges::stable_sort(instances, {}, [](const instance& item) { return item.found.evidence.back().at; });
}

/// Adds one finding for each signature. Its evidence is that of the cause, or else of the first instance.
void add_findings(const std::vector<instance>& instances, const instance* cause,
                  std::vector<finding>& findings) {
  const auto first = findings.size();
  if (cause)
    findings.push_back(cause->found);
  for (const auto& item : instances) {
    const auto own = std::span(findings).subspan(first);
    if (const auto same = std::ranges::find(own, item.found.signature, &finding::signature);
        same == own.end())
      findings.push_back(item.found);
    else if (&item != cause)
      same->count += item.found.count;
  }
}

/// A contradiction that no rule explains is a bug or a misreading, so the run vouches for no rule of the log.
void doubt_positions(const checked_run& run, analysis& result) {
  const bool is_contradicted = run.logs.impossible_request || run.logs.impossible_ack || run.tree.replacement;
  if (!is_contradicted || std::ranges::any_of(result.findings, [](const finding& found) {
        return describe(found.broken).kind == rule_kind::safety;
      }))
    return;
  result.contradiction = run.logs.valid_until;
  std::erase_if(result.exercised, needs_positions);
}

/// Whether both rules name one deed: an `ok` counts as a commit.
bool restates(rule later, rule earlier) {
  return earlier == rule::ack_before_majority && later == rule::commit_without_majority;
}

/// @param fitting  the rules with an instance that fits the failure
void complete(likely_cause& cause, const std::vector<rule>& fitting, const analysis& result) {
  auto& symptom = cause.symptom;
  std::ranges::stable_sort(symptom.evidence, {}, &evidence_item::at);
  symptom.remedy = symptom.remedy.empty() ? describe(symptom.broken).remedy : symptom.remedy;
  std::stable_partition(cause.suspects.begin(), cause.suspects.end(),
                        [&](rule suspect) { return result.find(suspect) != nullptr; });
  // A rule that can lose the put explains nothing if the reader had it.
  if (!fitting.empty() && (fitting.front() == rule::crash || symptom.broken == rule::missing_put))
    cause.suspects.insert(cause.suspects.begin(), fitting.front());
}

} // namespace

const finding* analysis::find(rule which) const {
  const auto found = std::ranges::find(findings, which, &finding::broken);
  return found == findings.end() ? nullptr : &*found;
}

std::optional<rule> analysis::violated_cause() const {
  return !causes.empty() && describe(causes.front()).kind == rule_kind::safety ? std::optional(causes.front())
                                                                               : std::nullopt;
}

std::optional<rule> analysis::proven_cause() const {
  return causes.size() == 1 ? std::optional(causes.front()) : std::nullopt;
}

analysis analyze(const transcript& run, const protocol& known, const course::scenario& scenario,
                 const course::run_stats& stats) {
  const checked_run interpreted(run, known, scenario, stats);
  const failure_link failure(interpreted);
  analysis result;
  result.known = known;
  std::vector<rule> fitting;
  for (const auto& [description, inputs, check] : rules::all()) {
    if (const auto missing =
            std::ranges::find_if(inputs, [&](input each) { return !why_unknown(interpreted, each).empty(); });
        missing != inputs.end()) {
      result.unchecked[description.id] = why_unknown(interpreted, *missing);
      continue;
    }
    auto [instances, is_exercised] = check(interpreted);
    if (is_exercised || description.situation.empty())
      result.exercised.insert(description.id);
    prepare(instances, run);
    for (auto& item : instances)
      item.found.remedy = item.found.remedy.empty() ? description.remedy : item.found.remedy;
    const auto* cause = failure.cause_among(instances);
    if (cause && std::ranges::none_of(result.causes, std::bind_front(restates, description.id)))
      result.causes.push_back(description.id);
    if (std::ranges::any_of(instances, [&](const instance& item) { return failure.fits(item); }))
      fitting.push_back(description.id);
    add_findings(instances, cause, result.findings);
  }
  result.likely = result.causes.empty() ? failure.find_likely_cause() : std::nullopt;
  if (result.likely)
    complete(*result.likely, fitting, result);
  else if (stats.first_failure)
    result.is_invalid_message = stats.first_failure->kind == course::failure_kind::protocol_error;
  doubt_positions(interpreted, result);
  explain_grades(interpreted, result);
  return result;
}

} // namespace troupe::diagnosis
