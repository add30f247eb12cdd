#pragma once
// What is wrong with a history of lists, and the words for it.

#include "testkit/check/transactions/history.hpp"

#include <initializer_list>
#include <map>

namespace troupe::transactions {

/// A transaction, for people.
struct witness {
  std::string client;
  moment begun = 0;
  moment ended = never;
  std::string steps; ///< `appends 1 to :x, reads :y = [2]`
};

witness witness_of(const history_of_lists& history, std::size_t transaction);

struct finding {
  std::string name; ///< as in the literature: G0, G1a, lost update...
  std::string what; ///< a sentence
  /// Those that show it. The sentences call them T1, T2...
  std::vector<witness> transactions;
  std::vector<std::string> why; ///< for a cycle: why each comes before the next
  std::size_t count = 1;        ///< how often this was found; all the rest is about the first time
};

/// Keeps the first finding of each name, and counts.
class notebook {
 public:
  explicit notebook(const history_of_lists& history) : history_(history) {}

  /// @param say  makes the sentence, which only the first needs
  template <class Say>
  void note(const std::string& rule, std::initializer_list<std::size_t> transactions, Say say) {
    auto& f = findings_[rule];
    if (!f.name.empty()) {
      ++f.count;
      return;
    }
    f.name = rule;
    f.what = say();
    for (const auto t : transactions)
      f.transactions.push_back(witness_of(history_, t));
  }
  std::vector<finding> take();

 private:
  const history_of_lists& history_;
  std::map<std::string, finding> findings_;
};

/// `:x = [1 2]`; of a long list only the end.
std::string told(const history_of_lists& history, name key, const std::vector<name>& elements);

/// All of it in lines, each with its newline.
std::string describe(const finding& f);

} // namespace troupe::transactions
