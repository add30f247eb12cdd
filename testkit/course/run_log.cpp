#include "testkit/course/run_log.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>

namespace troupe::course {

namespace {

constexpr std::size_t max_reasons = 100;

} // namespace

std::string_view to_string(replica_error kind) {
  switch (kind) {
  case replica_error::exited:
    return "exit";
  case replica_error::no_hello:
    return "no hello";
  case replica_error::no_connection:
    return "no connection";
  case replica_error::not_reading:
    return "does not read";
  case replica_error::not_exiting:
    return "does not exit";
  case replica_error::not_waiting:
    return "never waits";
  case replica_error::invalid_message:
    return "malformed message";
  case replica_error::wrong_source:
    return "wrong source";
  case replica_error::unknown_destination:
    return "unknown destination";
  case replica_error::unknown_leader:
    return "unknown leader";
  case replica_error::unknown_mid:
    return "wrong MID";
  case replica_error::duplicate_reply:
    return "answered twice";
  case replica_error::reply_after_rejection:
    return "answered after redirect or fail";
  case replica_error::wrong_value:
    return "wrong value";
  case replica_error::message_storm:
    return "message storm";
  case replica_error::redirect_loop:
    return "retry loop";
  case replica_error::silent:
    return "silent";
  }
  return "?";
}

std::string_view to_string(failure_kind kind) {
  constexpr std::array<std::string_view, 9> names{
      "wrong value", "not linearizable", "no progress",  "no progress", "died",
      "hang",        "protocol error",   "failed check", "broken rule"};
  return names.at(static_cast<std::size_t>(kind));
}

std::string to_string(const failure& what) {
  return fmt::format("{}: {}{}", to_string(what.kind),
                     what.replica == no_replica ? "" : troupe::to_string(what.replica) + ": ", what.detail);
}

std::vector<duration> latencies::all() const {
  auto both = gets;
  both.insert(both.end(), puts.begin(), puts.end());
  return both;
}

std::optional<double> median_seconds(std::vector<duration> values) {
  if (values.empty())
    return std::nullopt;
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::nth_element(values.begin(), middle, values.end());
  return in_seconds(*middle);
}

std::optional<double> p99_seconds(std::vector<duration> values) {
  if (values.empty())
    return std::nullopt;
  const auto rank = (values.size() * 99 + 99) / 100; // 1-based, rounded up
  const auto position = values.begin() + static_cast<std::ptrdiff_t>(rank - 1);
  std::nth_element(values.begin(), position, values.end());
  return in_seconds(*position);
}

void run_log::report_error(replica_id replica, replica_error kind, const std::string& detail, instant now) {
  auto& summary = errors_[{replica, kind}];
  if (++summary.count > 1)
    return;
  summary.first = detail;
  add_message(now, fmt::format("{} {}: {}",
                               replica == no_replica ? "(unknown replica)" : troupe::to_string(replica),
                               to_string(kind), detail));
}

void run_log::count_incorrect(const std::string& reason) {
  ++stats.incorrect;
  if (stats.incorrect_reasons.size() < max_reasons)
    stats.incorrect_reasons.push_back(reason);
}

void run_log::reject(replica_id replica, replica_error kind, const std::string& detail, instant now) {
  report_error(replica, kind, detail, now);
  const auto reason = fmt::format("{}: {}", to_string(kind), detail);
  count_incorrect(replica == no_replica ? reason : fmt::format("{}: {}", troupe::to_string(replica), reason));
  note_failure({failure_kind::protocol_error, replica, reason, now});
}

void run_log::report_untested(const std::string& text) {
  stats.warnings.push_back(text);
  stats.untested.push_back(text);
}

void run_log::report_violation(const failure& what) {
  stats.violations.push_back(to_string(what));
  note_failure(what);
}

void run_log::note_failure(const failure& what) {
  if (!stats.first_failure || what.at < stats.first_failure->at)
    stats.first_failure = what;
}

} // namespace troupe::course
