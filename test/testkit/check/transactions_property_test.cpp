// Property tests with random list-append histories from serial and faulty stores.

#include "test/support/property.hpp"
#include "testkit/check/transactions/check.hpp"

#include <algorithm>
#include <map>

using namespace troupe;
using namespace troupe::transactions;
using history::ending;
using test::check_property;

namespace {

int below(int n) { return *rc::gen::resize(100, rc::gen::inRange(0, n)); }

using store = std::map<name, std::vector<name>>;

/// Generates a history by executing transactions serially on a model store.
class recorder {
 public:
  explicit recorder(int keys) : keys_(keys) {
    for (int k = 0; k < keys; ++k)
      history_.keys.number_of(std::string(1, static_cast<char>('a' + k)));
  }

  name new_element() { return history_.elements.number_of(std::to_string(++elements_)); }
  name some_key() const { return static_cast<name>(below(keys_)); }

  std::vector<step> some_steps(int most) {
    std::vector<step> steps;
    for (int n = 1 + below(most); n > 0; --n)
      if (below(2) == 0)
        steps.push_back({step::kind::append, some_key(), {new_element()}});
      else
        steps.push_back({step::kind::read, some_key(), {}});
    return steps;
  }

  /// Applies the micro-operations and fills in the read results.
  void carry_out(std::vector<step>& steps) {
    for (auto& s : steps)
      if (s.is_append())
        lists_[s.key].push_back(s.elements.front());
      else
        s.elements = lists_[s.key];
  }

  void add(std::vector<step> steps, moment begun, moment ended, ending how = ending::ok) {
    history_.transactions.push_back({std::to_string(history_.transactions.size()), std::move(steps), begun,
                                     how == ending::unknown ? never : ended, how});
  }

  /// Generates overlapping transactions, some of them aborted or indeterminate.
  void run(int count, int most_steps) {
    for (int n = 0; n < count; ++n) {
      const auto effect = moment{100} * static_cast<moment>(n + 20); // unique commit time
      const auto begun = effect - static_cast<moment>(1 + below(300));
      const auto ended = effect + static_cast<moment>(1 + below(300));
      auto steps = some_steps(most_steps);
      const auto fate = below(12);
      if (fate > 1)
        carry_out(steps);
      add(std::move(steps), begun, ended,
          fate == 0   ? ending::refused
          : fate <= 2 ? ending::unknown
                      : ending::ok);
    }
    end_ = moment{100} * static_cast<moment>(count + 30);
  }

  /// Returns a timestamp after all recorded ones.
  moment later() { return end_ += 10; }
  store& lists() { return lists_; }
  history_of_lists take() { return std::move(history_); }

 private:
  int keys_;
  int elements_ = 0;
  moment end_ = 0;
  store lists_;
  history_of_lists history_;
};

/// Tries every permutation of every admissible subset of the transactions. Shares no code with the real
/// checker.
bool is_explained_by_some_order(const history_of_lists& history) {
  const auto& all = history.transactions;
  std::vector<std::size_t> order;
  const auto fits = [&] {
    store lists;
    for (std::size_t late = 0; late < order.size(); ++late) {
      const auto& t = all[order[late]];
      for (std::size_t early = 0; early < late; ++early)
        if (t.ending == ending::ok && t.ended < all[order[early]].begun)
          return false;
      for (const auto& s : t.steps)
        if (s.is_append())
          lists[s.key].push_back(s.elements.front());
        else if (t.ending == ending::ok && s.elements != lists[s.key])
          return false;
    }
    return true;
  };
  for (unsigned choice = 0; choice < 1U << all.size(); ++choice) {
    order.clear();
    bool may_be = true;
    for (std::size_t t = 0; t < all.size(); ++t) {
      const bool is_chosen = (choice >> t & 1U) != 0;
      may_be &= is_chosen ? all[t].ending != ending::refused : all[t].ending != ending::ok;
      if (is_chosen)
        order.push_back(t);
    }
    if (!may_be)
      continue;
    do {
      if (fits())
        return true;
    } while (std::next_permutation(order.begin(), order.end()));
  }
  return false;
}

/// Changes the read results or the timing of a random transaction.
void spoil(history_of_lists& history) {
  auto& t =
      history.transactions[static_cast<std::size_t>(below(static_cast<int>(history.transactions.size())))];
  if (below(4) == 0) {
    const auto by = static_cast<moment>(below(600));
    t.begun += by;
    t.ended = t.ended == never ? never : t.ended + by;
    return;
  }
  for (auto& s : t.steps)
    if (!s.is_append() && !s.elements.empty() && below(2) == 0) {
      if (below(4) == 0)
        std::swap(s.elements.front(), s.elements.back());
      else
        s.elements.pop_back();
    }
}

/// RapidCheck prints this log when the property fails.
void show(const history_of_lists& history) {
  for (std::size_t t = 0; t < history.transactions.size(); ++t) {
    const auto w = witness_of(history, t);
    RC_LOG() << w.begun << " to " << w.ended << ", " << to_string(history.transactions[t].ending) << ": "
             << w.steps << '\n';
  }
}

bool has(const check_result& result, const std::string& name) {
  return std::any_of(result.findings.begin(), result.findings.end(),
                     [&](const finding& f) { return f.name == name; });
}

/// Checks a valid history followed by an injected anomaly.
check_result judge_with(const std::function<void(recorder&)>& plant) {
  recorder r(3);
  r.run(below(60), 4);
  plant(r);
  return check(r.take());
}

void read_all(recorder& r) {
  std::vector<step> steps;
  for (name key = 0; key < 3; ++key)
    steps.push_back({step::kind::read, key, {}});
  r.carry_out(steps);
  const auto begun = r.later();
  r.add(steps, begun, r.later());
}

/// Records an acknowledged append.
name append(recorder& r, name key) {
  std::vector<step> steps{{step::kind::append, key, {r.new_element()}}};
  r.carry_out(steps);
  const auto begun = r.later();
  r.add(steps, begun, r.later());
  return steps.front().elements.front();
}

} // namespace

TEST_SUITE_BEGIN("list-append: properties");

TEST_CASE("histories of a serial store are strictly serializable") {
  check_property("strictly serializable", [] {
    recorder r(1 + below(4));
    r.run(1 + below(80), 5);
    const auto result = check(r.take());
    RC_ASSERT(result.findings.empty());
  });
}

TEST_CASE("the list-append verdict matches brute force") {
  check_property("matches brute force", [] {
    for (int times = 0; times < 50; ++times) {
      recorder r(1 + below(2));
      r.run(1 + below(5), 3);
      auto history = r.take();
      for (int changes = below(4); changes > 0; --changes)
        spoil(history);
      show(history);
      RC_ASSERT(check(history).is_strictly_serializable() == is_explained_by_some_order(history));
    }
  });
}

TEST_CASE("an anomaly injected into a valid history is detected") {
  check_property("an acknowledged append is lost", [] {
    RC_ASSERT(has(judge_with([](recorder& r) {
                    const auto key = r.some_key();
                    append(r, key);
                    r.lists()[key].pop_back();
                    read_all(r);
                  }),
                  "G-single-realtime"));
  });
  check_property("an append takes effect twice", [] {
    RC_ASSERT(has(judge_with([](recorder& r) {
                    const auto key = r.some_key();
                    r.lists()[key].push_back(append(r, key));
                    read_all(r);
                  }),
                  "duplicate element"));
  });
  check_property("two transactions do not see each other", [] {
    RC_ASSERT(
        has(judge_with([](recorder& r) {
              const auto a = r.lists()[0], b = r.lists()[1];
              const auto begun = r.later(), ended = begun + 5;
              r.add({{step::kind::read, 0, a}, {step::kind::append, 1, {r.new_element()}}}, begun, ended);
              r.add({{step::kind::read, 1, b}, {step::kind::append, 0, {r.new_element()}}}, begun, ended);
            }),
            "G2-item"));
  });
  check_property("half of a transaction is visible", [] {
    RC_ASSERT(has(judge_with([](recorder& r) {
                    const auto before = r.lists()[1];
                    std::vector<step> both{{step::kind::append, 0, {r.new_element()}},
                                           {step::kind::append, 1, {r.new_element()}}};
                    r.carry_out(both);
                    const auto begun = r.later(), ended = begun + 5;
                    r.add(both, begun, ended);
                    r.add({{step::kind::read, 0, r.lists()[0]}, {step::kind::read, 1, before}}, begun, ended);
                  }),
                  "G-single"));
  });
}

TEST_SUITE_END();
