// Evaluates `expect` statements and formats failures.

#include "testkit/cluster/drills/runner.hpp"

#include <algorithm>
#include <fmt/ranges.h>

namespace troupe::testkit::drills {

namespace {

std::string format_optional_id(replica_id id) {
  return id == no_replica ? "none" : std::to_string(number_of(id));
}

std::string format_log(const raft::log& log) {
  std::string text = log.base_index().value ? fmt::format("[{}]", log.base_index().value) : "";
  for (auto i = log.first_index(); i <= log.last_index(); ++i)
    text += fmt::format("{}{}", text.empty() ? "" : " ", log.term_at(i)->value);
  return text;
}

std::string_view name_of(property prop) { return prop == property::follows ? "leader" : to_string(prop); }

std::string format_members(const std::vector<replica_id>& ids) {
  return ids.empty() ? "none" : format_ids(ids);
}

std::string or_empty(const std::string& text) { return text.empty() ? "(empty)" : text; }

} // namespace

std::string describe(const failure& error, const std::string& file_name) {
  return fmt::format("{}:{}: {}\n  expected: {}\n  actual:   {}\n{}", file_name, error.line, error.statement,
                     error.expected, error.actual, error.state);
}

void runner::fail(std::string expected, std::string actual) const {
  throw mismatch{std::move(expected), std::move(actual)};
}

failure runner::make_failure(const statement& stmt, mismatch error) {
  sim_.trace().violations({fmt::format("failed check: line {}: expected {}, but got {}", stmt.line,
                                       error.expected, error.actual)});
  return {stmt.line, stmt.text, std::move(error.expected), std::move(error.actual), describe_state()};
}

/// Describes all replicas and in-flight messages for a failure report.
std::string runner::describe_state() {
  std::string text;
  for (auto id : cluster_.ids()) {
    text += fmt::format("  {}: ", number_of(id));
    if (!cluster_.running(id)) {
      text += "down\n";
      continue;
    }
    text +=
        fmt::format("{} in term {}, vote {}, leader {}, commit {}, log {}{}\n", value_of(property::role, id),
                    value_of(property::term, id), value_of(property::vote, id),
                    value_of(property::follows, id), value_of(property::commit, id),
                    or_empty(value_of(property::log, id)), cluster_.paused(id) ? ", paused" : "");
    if (const auto& members = cluster_.core(id).active_configuration(); members.voters != cluster_.ids())
      text += fmt::format("     voters {}, learners {}\n", format_members(members.voters),
                          format_members(members.learners));
  }
  return fmt::format("{}  in flight: {}\n", text, describe_in_flight());
}

std::string runner::value_of(property prop, replica_id id) const {
  const auto& core = cluster_.core(id);
  switch (prop) {
  case property::role:
    return std::string(to_string(core.role()));
  case property::term:
    return std::to_string(core.term().value);
  case property::vote:
    return format_optional_id(core.voted_for());
  case property::follows:
    return format_optional_id(core.known_leader());
  case property::log:
    return format_log(core.log());
  case property::commit:
    return std::to_string(core.commit_index().value);
  case property::voters:
    return format_members(core.active_configuration().voters);
  case property::learners:
    return format_members(core.active_configuration().learners);
  }
  return "";
}

// ---- expectations

void runner::execute(const expect_leader& step) {
  const auto leader = cluster_.leader().value_or(no_replica);
  if (leader != step.leader)
    fail(step.leader == no_replica ? "no leader" : fmt::format("leader {}", number_of(step.leader)),
         fmt::format("leader {}", format_optional_id(leader)));
}

void runner::execute(const expect_any_leader&) {
  if (!cluster_.leader())
    fail("a leader", "no leader");
}

void runner::execute(const expect_property& step) {
  if (step.same_as)
    require_running(*step.same_as);
  const auto expected = step.same_as ? value_of(step.property, *step.same_as) : step.value;
  for (auto id : step.replicas) {
    require_running(id);
    if (const auto actual = value_of(step.property, id); actual != expected)
      fail(fmt::format("{} of {}: {}", name_of(step.property), number_of(id), or_empty(expected)),
           fmt::format("{} of {}: {}", name_of(step.property), number_of(id), or_empty(actual)));
  }
}

void runner::execute(const expect_value& step) {
  for (auto id : step.replicas) {
    require_running(id);
    if (const auto actual = cluster_.value(id, step.key); actual != step.value)
      fail(fmt::format("{} = {} at {}", step.key, quote(step.value), number_of(id)),
           fmt::format("{} = {} at {}", step.key, quote(actual), number_of(id)));
  }
}

void runner::execute(const expect_reply& step) {
  const auto& replies = replies_[cluster_.request(last_request_.at(step.client)).mid];
  const auto actual = replies.empty() ? "none" : replies.back();
  if (actual != step.reply)
    fail(fmt::format("reply to {}: {}", step.client, step.reply),
         fmt::format("reply to {}: {}", step.client, actual));
}

void runner::execute(const expect_reply_count& step) {
  const auto& replies = replies_[cluster_.request(last_request_.at(step.client)).mid];
  if (replies.size() != step.count)
    fail(fmt::format("{} replies to {}", step.count, step.client),
         fmt::format("{} replies to {}{}{}", replies.size(), step.client, replies.empty() ? "" : ": ",
                     fmt::join(replies, ", ")));
}

void runner::execute(const expect_rejection& step) {
  const auto found = rejections_.find(step.replica);
  const auto actual = found == rejections_.end() ? "" : found->second;
  const bool as_expected = step.text.empty() ? actual.empty() : actual.contains(step.text);
  const auto show = [](const std::string& text) { return text.empty() ? "nothing" : text; };
  if (!as_expected)
    fail(fmt::format("{} rejects: {}", number_of(step.replica), show(step.text)),
         fmt::format("{} rejects: {}", number_of(step.replica), show(actual)));
}

void runner::execute(const expect_decision& step) {
  const auto words = [](raft::act what, raft::because why) {
    return fmt::format("{} because {}", trace::name_of(what), trace::name_of(why));
  };
  for (const auto id : step.replicas) {
    if (decisions_.contains({id, step.what, step.why}))
      continue;
    std::vector<std::string> actual;
    for (const auto& [replica, what, why] : decisions_)
      if (replica == id)
        actual.push_back(words(what, why));
    fail(fmt::format("decision of {}: {}", number_of(id), words(step.what, step.why)),
         fmt::format("decisions of {}: {}{}", number_of(id), fmt::join(actual, ", "),
                     actual.empty() ? "none" : ""));
  }
}

void runner::execute(const expect_messages& step) {
  if (!step.sent) {
    const auto found = find(step.messages, false).size();
    if (found != step.count)
      fail(fmt::format("{} matching messages in flight", step.count),
           fmt::format("{} matching messages; {}", found, describe_in_flight()));
    return;
  }
  const auto found = static_cast<std::uint64_t>(std::ranges::count_if(sent_, [&](const auto& message) {
    return step.messages.matches(message.from, message.to, message.message);
  }));
  if (found != step.count)
    fail(fmt::format("{} matching messages sent", step.count),
         fmt::format("{} matching messages sent", found));
}

// ---- invariants

void runner::execute(const expect_violation& step) {
  const auto violations = cluster_.verify();
  if (std::ranges::none_of(violations, [&](const std::string& text) { return text.contains(step.text); }))
    fail(fmt::format("violation: {}", step.text),
         violations.empty()
             ? "no violation"
             : renumber_ids(fmt::format("{}", fmt::join(violations, "; ")), cluster_.ids().size()));
  expected_violations_.push_back(step.text);
}

/// A violation fails the statement that caused it, unless an `expect violation` follows.
std::optional<failure> runner::find_violation(const statement& after) {
  const auto expects_it = [&](const statement& later) {
    return later.line > after.line && std::holds_alternative<expect_violation>(later.action);
  };
  if (cluster_.violations().empty() || std::ranges::any_of(drill_.statements, expects_it))
    return std::nullopt;
  return find_unexpected(cluster_.violations(), after);
}

std::optional<failure> runner::find_unexpected(const std::vector<std::string>& violations,
                                               const statement& stmt) {
  for (const auto& violation : violations)
    if (std::ranges::none_of(expected_violations_,
                             [&](const auto& text) { return violation.contains(text); }))
      return make_failure(stmt, {"no invariant violation", renumber_ids(violation, cluster_.ids().size())});
  return std::nullopt;
}

std::optional<failure> runner::verify_final_state() {
  static const statement end{0, "", heal{}};
  return find_unexpected(cluster_.verify(), drill_.statements.empty() ? end : drill_.statements.back());
}

bool runner::has_successful_request() const {
  return std::ranges::any_of(cluster_.requests(),
                             [](const auto& request) { return request.replied_at.has_value(); });
}

// ---- entry points

bool is_inconclusive(const parsed_drill& parsed) {
  if (std::ranges::any_of(parsed.statements,
                          [](const statement& stmt) { return stmt.text.starts_with("expect"); }))
    return false;
  runner played(parsed, {});
  return !played.run_drill() && !played.has_successful_request();
}

std::optional<failure> run_drill(const parsed_drill& parsed, const event_logger& logger,
                                 trace::recorder* recorder) {
  return runner(parsed, {.logger = logger, .recorder = recorder}).run_drill();
}

} // namespace troupe::testkit::drills
