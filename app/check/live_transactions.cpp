#include "app/check/live_transactions.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::check {

namespace {

using live::outcome;

constexpr int lists_in_use = 4;
/// Clients switch to new keys at this average length, to keep reads cheap.
constexpr int elements_each = 64;
constexpr int most_steps = 4;

/// Formats an array reply as an EDN vector: `[1 2]`.
std::string elements_of(const net::answer& list) {
  std::vector<std::string_view> all;
  for (const auto& element : list.elements)
    all.emplace_back(element.text);
  return fmt::format("[{}]", fmt::join(all, " "));
}

} // namespace

outcome live_transactions::work(connection& c, int process, std::mt19937& random) {
  std::vector<step> steps(1 + random() % most_steps);
  for (auto& s : steps) {
    const int first = elements_ / (lists_in_use * elements_each) * lists_in_use;
    s = {random() % 2 == 0, first + static_cast<int>(random() % lists_in_use), {}, {}};
    if (s.is_append)
      s.element = std::to_string(++elements_);
  }
  return carry_out(c, process, std::move(steps));
}

bool live_transactions::read_all(connection& c, int process) {
  const int count = (elements_ / (lists_in_use * elements_each) + 1) * lists_in_use;
  for (int list = 0; list < count; ++list)
    if (carry_out(c, process, {{false, list, {}, {}}}) != outcome::done)
      return false;
  return true;
}

outcome live_transactions::carry_out(connection& c, int process, std::vector<step> steps) {
  record(process, ":invoke", steps);
  const auto how = execute(c, steps);
  record(process, how == outcome::done ? ":ok" : how == outcome::refused ? ":fail" : ":info", steps);
  return how;
}

outcome live_transactions::execute(connection& c, std::vector<step>& steps) const {
  // An error before EXEC is a definite failure.
  if (outcome_of(c.ask({"MULTI"})) != outcome::done)
    return outcome::refused;
  for (const auto& s : steps) {
    const auto key = fmt::format("{}{}", prefix_, s.list);
    const auto queued = s.is_append ? c.ask({"RPUSH", key, s.element}) : c.ask({"LRANGE", key, "0", "-1"});
    if (outcome_of(queued) != outcome::done)
      return outcome::refused;
  }
  const auto answers = c.ask({"EXEC"});
  if (const auto how = outcome_of(answers); how != outcome::done)
    return how;
  if (answers->elements.size() != steps.size())
    return outcome::unknown;
  for (std::size_t n = 0; n < steps.size(); ++n)
    if (!steps[n].is_append)
      steps[n].read = elements_of(answers->elements[n]);
  return outcome::done;
}

void live_transactions::record(int process, std::string_view type, const std::vector<step>& steps) {
  std::vector<std::string> told;
  for (const auto& s : steps)
    told.push_back(s.is_append ? fmt::format("[:append {} {}]", s.list, s.element)
                               : fmt::format("[:r {} {}]", s.list, s.read.empty() ? "nil" : s.read));
  const auto line =
      fmt::format("{{:process {}, :type {}, :f :txn, :value [{}]}}\n", process, type, fmt::join(told, " "));
  const std::lock_guard lock(mutex_);
  history_ += line;
}

} // namespace troupe::check
