#include "testkit/check/transactions/internal.hpp"

#include "testkit/check/history/quoted.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::transactions {

namespace {

/// The state of a list implied by the transaction's earlier micro-operations.
struct known_list {
  const step* read = nullptr; ///< the last read
  std::vector<name> appended; ///< since that read
};

bool fits(const known_list& known, const std::vector<name>& read) {
  const auto& end = known.appended;
  if (read.size() < end.size() || !std::equal(end.rbegin(), end.rend(), read.rbegin()))
    return false;
  if (known.read == nullptr)
    return true;
  const auto& begin = known.read->elements;
  return read.size() == begin.size() + end.size() && std::equal(begin.begin(), begin.end(), read.begin());
}

void judge(const history_of_lists& history, std::size_t number, notebook& notes) {
  std::unordered_map<name, known_list> lists;
  for (const auto& s : history.transactions[number].steps) {
    auto& known = lists[s.key];
    if (s.is_append()) {
      const auto element = s.elements.front();
      if (known.read != nullptr &&
          std::count(known.read->elements.begin(), known.read->elements.end(), element))
        notes.note("internal", {number}, [&] {
          return fmt::format("T1 read {} before it appended {}", told(history, s.key, known.read->elements),
                             history::printable(history.elements.text(element)));
        });
      known.appended.push_back(element);
      continue;
    }
    if (!fits(known, s.elements))
      notes.note("internal", {number}, [&] {
        return fmt::format("T1 read {}, which contradicts its own earlier reads and appends",
                           told(history, s.key, s.elements));
      });
    known = {&s, {}};
  }
}

} // namespace

void judge_each_alone(const history_of_lists& history, notebook& notes) {
  for (std::size_t t = 0; t < history.transactions.size(); ++t)
    if (history.transactions[t].ending == history::ending::ok)
      judge(history, t, notes);
}

} // namespace troupe::transactions
