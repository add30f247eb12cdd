// Property tests with random list-append histories from serial and faulty stores.

#include "test/support/property.hpp"
#include "testkit/check/transactions/check.hpp"

#include <algorithm>
#include <map>

namespace troupe::test::transactions_property_test {

using namespace troupe::transactions;
using history::completion;

namespace {

int random_below(int bound) { return *rc::gen::resize(100, rc::gen::inRange(0, bound)); }

using list_store = std::map<symbol, std::vector<symbol>>;

/// Generates a history by executing transactions serially on a model store.
class history_generator {
 public:
  explicit history_generator(int keys) : keys_(keys) {
    for (int k = 0; k < keys; ++k)
      history_.keys.intern(std::string(1, static_cast<char>('a' + k)));
  }

  symbol new_element() { return history_.elements.intern(std::to_string(++elements_)); }
  symbol random_key() const { return static_cast<symbol>(random_below(keys_)); }

  std::vector<micro_op> random_ops(int max_ops) {
    std::vector<micro_op> ops;
    for (int n = 1 + random_below(max_ops); n > 0; --n)
      if (random_below(2) == 0)
        ops.push_back({micro_op::kind::append, random_key(), {new_element()}});
      else
        ops.push_back({micro_op::kind::read, random_key(), {}});
    return ops;
  }

  /// Applies the micro-operations and fills in the read results.
  void execute(std::vector<micro_op>& ops) {
    for (auto& op : ops)
      if (op.is_append())
        lists_[op.key].push_back(op.elements.front());
      else
        op.elements = lists_[op.key];
  }

  void add(std::vector<micro_op> ops, timestamp invoked_at, timestamp completed_at,
           completion completion_type = completion::ok) {
    history_.transactions.push_back(
        {std::to_string(history_.transactions.size()), std::move(ops), invoked_at,
         completion_type == completion::unknown ? transactions::never : completed_at, completion_type});
  }

  /// Generates overlapping transactions, some of them aborted or indeterminate.
  void run(int count, int max_ops) {
    for (int n = 0; n < count; ++n) {
      const auto commit_time = timestamp{100} * static_cast<timestamp>(n + 20); // unique commit time
      const auto invoked_at = commit_time - static_cast<timestamp>(1 + random_below(300));
      const auto completed_at = commit_time + static_cast<timestamp>(1 + random_below(300));
      auto ops = random_ops(max_ops);
      const auto roll = random_below(12);
      if (roll > 1)
        execute(ops);
      add(std::move(ops), invoked_at, completed_at,
          roll == 0   ? completion::refused
          : roll <= 2 ? completion::unknown
                      : completion::ok);
    }
    end_ = timestamp{100} * static_cast<timestamp>(count + 30);
  }

  /// Returns a timestamp after all recorded ones.
  timestamp next_time() { return end_ += 10; }
  list_store& lists() { return lists_; }
  list_append_history take() { return std::move(history_); }

 private:
  int keys_;
  int elements_ = 0;
  timestamp end_ = 0;
  list_store lists_;
  list_append_history history_;
};

/// Tries every permutation of every admissible subset of the transactions. Shares no code with the real
/// checker.
bool brute_force_check(const list_append_history& history) {
  const auto& txns = history.transactions;
  std::vector<std::size_t> order;
  const auto is_legal = [&] {
    list_store lists;
    for (std::size_t late = 0; late < order.size(); ++late) {
      const auto& txn = txns[order[late]];
      for (std::size_t early = 0; early < late; ++early)
        if (txn.completion == completion::ok && txn.completed_at < txns[order[early]].invoked_at)
          return false;
      for (const auto& op : txn.ops)
        if (op.is_append())
          lists[op.key].push_back(op.elements.front());
        else if (txn.completion == completion::ok && op.elements != lists[op.key])
          return false;
    }
    return true;
  };
  for (unsigned subset = 0; subset < 1U << txns.size(); ++subset) {
    order.clear();
    bool admissible = true;
    for (std::size_t txn = 0; txn < txns.size(); ++txn) {
      const bool is_chosen = (subset >> txn & 1U) != 0;
      admissible &=
          is_chosen ? txns[txn].completion != completion::refused : txns[txn].completion != completion::ok;
      if (is_chosen)
        order.push_back(txn);
    }
    if (!admissible)
      continue;
    do {
      if (is_legal())
        return true;
    } while (std::next_permutation(order.begin(), order.end()));
  }
  return false;
}

/// Changes the read results or the timing of a random transaction.
void mutate(list_append_history& history) {
  auto& txn = history.transactions[static_cast<std::size_t>(
      random_below(static_cast<int>(history.transactions.size())))];
  if (random_below(4) == 0) {
    const auto shift = static_cast<timestamp>(random_below(600));
    txn.invoked_at += shift;
    txn.completed_at =
        txn.completed_at == transactions::never ? transactions::never : txn.completed_at + shift;
    return;
  }
  for (auto& op : txn.ops)
    if (!op.is_append() && !op.elements.empty() && random_below(2) == 0) {
      if (random_below(4) == 0)
        std::swap(op.elements.front(), op.elements.back());
      else
        op.elements.pop_back();
    }
}

/// RapidCheck prints this log when the property fails.
void log_history(const list_append_history& history) {
  for (std::size_t txn = 0; txn < history.transactions.size(); ++txn) {
    const auto summary = summarize(history, txn);
    RC_LOG() << summary.invoked_at << " to " << summary.completed_at << ", "
             << to_string(history.transactions[txn].completion) << ": " << summary.ops << '\n';
  }
}

bool has_anomaly(const check_result& result, const std::string& name) {
  return std::any_of(result.anomalies.begin(), result.anomalies.end(),
                     [&](const anomaly& found) { return found.name == name; });
}

/// Checks a valid history followed by an injected anomaly.
check_result check_with_anomaly(const std::function<void(history_generator&)>& inject) {
  history_generator generator(3);
  generator.run(random_below(60), 4);
  inject(generator);
  return check(generator.take());
}

void read_all(history_generator& generator) {
  std::vector<micro_op> ops;
  for (symbol key = 0; key < 3; ++key)
    ops.push_back({micro_op::kind::read, key, {}});
  generator.execute(ops);
  const auto invoked_at = generator.next_time();
  generator.add(ops, invoked_at, generator.next_time());
}

/// Records an acknowledged append.
symbol append(history_generator& generator, symbol key) {
  std::vector<micro_op> ops{{micro_op::kind::append, key, {generator.new_element()}}};
  generator.execute(ops);
  const auto invoked_at = generator.next_time();
  generator.add(ops, invoked_at, generator.next_time());
  return ops.front().elements.front();
}

} // namespace

TEST_SUITE_BEGIN("list-append: properties");

TEST_CASE("histories of a serial store are strictly serializable") {
  check_property("strictly serializable", [] {
    history_generator generator(1 + random_below(4));
    generator.run(1 + random_below(80), 5);
    const auto result = check(generator.take());
    RC_ASSERT(result.anomalies.empty());
  });
}

TEST_CASE("the list-append verdict matches brute force") {
  check_property("matches brute force", [] {
    for (int repetition = 0; repetition < 50; ++repetition) {
      history_generator generator(1 + random_below(2));
      generator.run(1 + random_below(5), 3);
      auto history = generator.take();
      for (int changes = random_below(4); changes > 0; --changes)
        mutate(history);
      log_history(history);
      RC_ASSERT(check(history).is_strictly_serializable() == brute_force_check(history));
    }
  });
}

TEST_CASE("an anomaly injected into a valid history is detected") {
  check_property("an acknowledged append is lost", [] {
    RC_ASSERT(has_anomaly(check_with_anomaly([](history_generator& generator) {
                            const auto key = generator.random_key();
                            append(generator, key);
                            generator.lists()[key].pop_back();
                            read_all(generator);
                          }),
                          "G-single-realtime"));
  });
  check_property("an append takes effect twice", [] {
    RC_ASSERT(has_anomaly(check_with_anomaly([](history_generator& generator) {
                            const auto key = generator.random_key();
                            generator.lists()[key].push_back(append(generator, key));
                            read_all(generator);
                          }),
                          "duplicate element"));
  });
  check_property("two transactions do not see each other", [] {
    RC_ASSERT(has_anomaly(check_with_anomaly([](history_generator& generator) {
                            const auto a = generator.lists()[0], b = generator.lists()[1];
                            const auto invoked_at = generator.next_time(), completed_at = invoked_at + 5;
                            generator.add({{micro_op::kind::read, 0, a},
                                           {micro_op::kind::append, 1, {generator.new_element()}}},
                                          invoked_at, completed_at);
                            generator.add({{micro_op::kind::read, 1, b},
                                           {micro_op::kind::append, 0, {generator.new_element()}}},
                                          invoked_at, completed_at);
                          }),
                          "G2-item"));
  });
  check_property("half of a transaction is visible", [] {
    RC_ASSERT(has_anomaly(
        check_with_anomaly([](history_generator& generator) {
          const auto before = generator.lists()[1];
          std::vector<micro_op> both{{micro_op::kind::append, 0, {generator.new_element()}},
                                     {micro_op::kind::append, 1, {generator.new_element()}}};
          generator.execute(both);
          const auto invoked_at = generator.next_time(), completed_at = invoked_at + 5;
          generator.add(both, invoked_at, completed_at);
          generator.add({{micro_op::kind::read, 0, generator.lists()[0]}, {micro_op::kind::read, 1, before}},
                        invoked_at, completed_at);
        }),
        "G-single"));
  });
}

TEST_SUITE_END();

} // namespace troupe::test::transactions_property_test
