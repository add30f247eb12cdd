#include "testkit/check/transactions/finding.hpp"

#include "testkit/check/history/quoted.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::transactions {

std::vector<finding> notebook::take() {
  std::vector<finding> all;
  for (auto& of_rule : findings_)
    all.push_back(std::move(of_rule.second));
  findings_.clear();
  return all;
}

std::string told(const history_of_lists& history, name key, const std::vector<name>& elements) {
  constexpr std::size_t most = 8;
  const auto hidden = elements.size() - std::min(most, elements.size());
  std::vector<std::string> end;
  if (hidden > 0)
    end.push_back(fmt::format("({} more)", hidden));
  for (auto n = hidden; n < elements.size(); ++n)
    end.push_back(history::printable(history.elements.text(elements[n])));
  return fmt::format("{} = [{}]", history::printable(history.keys.text(key)), fmt::join(end, " "));
}

witness witness_of(const history_of_lists& history, std::size_t transaction) {
  constexpr std::size_t most = 12;
  const auto& t = history.transactions[transaction];
  std::vector<std::string> steps;
  for (const auto& s : t.steps)
    if (steps.size() == most) {
      steps.push_back(fmt::format("and {} more", t.steps.size() - most));
      break;
    } else if (s.is_append())
      steps.push_back(fmt::format("appends {} to {}",
                                  history::printable(history.elements.text(s.elements.front())),
                                  history::printable(history.keys.text(s.key))));
    else if (t.ending == history::ending::ok)
      steps.push_back("reads " + told(history, s.key, s.elements));
    else
      steps.push_back("reads " + history::printable(history.keys.text(s.key)));
  return {t.client, t.begun, t.ended, fmt::format("{}", fmt::join(steps, ", "))};
}

std::string describe(const finding& f) {
  auto text =
      fmt::format("{}: {}{}\n", f.name, f.what, f.count > 1 ? fmt::format(" ({} times)", f.count) : "");
  for (std::size_t n = 0; n < f.transactions.size(); ++n) {
    const auto& t = f.transactions[n];
    text += fmt::format("  T{}: process {}, line {} to {}: {}\n", n + 1, history::printable(t.client),
                        t.begun, t.ended == never ? "?" : std::to_string(t.ended), t.steps);
  }
  for (std::size_t n = 0; n < f.why.size(); ++n)
    text += fmt::format("  T{} before T{}: {}\n", n + 1, (n + 1) % f.why.size() + 1, f.why[n]);
  return text;
}

} // namespace troupe::transactions
