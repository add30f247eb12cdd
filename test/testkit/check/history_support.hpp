#pragma once
// Operation builders and a brute-force reference checker.

#include "testkit/check/history/history.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <string>
#include <utility>
#include <vector>

namespace troupe::test {

using history::completion;
using history::operation;
using history::operation_kind;
using history::operations;

/// A successful operation on key "k".
inline operation make_operation(operation_kind kind, std::int64_t call_time, std::int64_t return_time,
                                std::string value = "") {
  operation op;
  op.client = fmt::format("c{}", call_time);
  op.kind = kind;
  op.key.assign(1, 'k');
  op.value = std::move(value);
  op.call_time = call_time;
  op.return_time = return_time;
  op.completion = completion::ok;
  return op;
}

inline operation put(std::int64_t call_time, std::int64_t return_time, std::string value) {
  return make_operation(operation_kind::put, call_time, return_time, std::move(value));
}

inline operation append(std::int64_t call_time, std::int64_t return_time, std::string value) {
  return make_operation(operation_kind::append, call_time, return_time, std::move(value));
}

inline operation erase(std::int64_t call_time, std::int64_t return_time) {
  return make_operation(operation_kind::erase, call_time, return_time);
}

inline operation get(std::int64_t call_time, std::int64_t return_time, std::string result) {
  auto op = make_operation(operation_kind::get, call_time, return_time);
  op.result = std::move(result);
  return op;
}

inline operation cas(std::int64_t call_time, std::int64_t return_time, std::string expected,
                     std::string value, bool applied = true) {
  auto op = make_operation(operation_kind::cas, call_time, return_time, std::move(value));
  op.expected = std::move(expected);
  op.applied = applied;
  return op;
}

/// A failed cas whose reply contains the current value.
inline operation failed_cas(std::int64_t call_time, std::int64_t return_time, std::string expected,
                            std::string found) {
  auto op = cas(call_time, return_time, std::move(expected), "new", false);
  op.result = std::move(found);
  return op;
}

inline operation indeterminate(operation op) {
  op.completion = completion::unknown;
  op.result.reset();
  op.applied = true;
  return op;
}

inline operation refused(operation op) {
  op.completion = completion::refused;
  op.result.reset();
  return op;
}

/// Tries every permutation of every admissible subset of the operations. Handles one key and a few
/// operations, and shares no code with the real checker.
class brute_force_checker {
 public:
  static bool is_linearizable(operations ops) {
    const std::vector<bool> none(ops.size(), false);
    return brute_force_checker(std::move(ops), none).any_subset_legal();
  }

  /// @param is_optional  marks operations that may be omitted and whose results are ignored
  static bool is_linearizable(operations ops, std::vector<bool> is_optional) {
    return brute_force_checker(std::move(ops), std::move(is_optional)).any_subset_legal();
  }

 private:
  brute_force_checker(operations ops, std::vector<bool> is_optional)
      : ops_(std::move(ops)), is_optional_(std::move(is_optional)) {}

  bool any_subset_legal() const {
    for (unsigned subset = 0; subset < 1U << ops_.size(); ++subset)
      if (allowed(subset) && any_order_legal(subset))
        return true;
    return false;
  }

  static bool chosen(unsigned subset, std::size_t i) { return (subset >> i & 1U) != 0; }

  bool allowed(unsigned subset) const {
    for (std::size_t i = 0; i < ops_.size(); ++i)
      if (chosen(subset, i) ? ops_[i].completion == completion::refused
                            : ops_[i].completion == completion::ok && !is_optional_[i])
        return false;
    return true;
  }

  bool any_order_legal(unsigned subset) const {
    std::vector<std::size_t> order;
    for (std::size_t i = 0; i < ops_.size(); ++i)
      if (chosen(subset, i))
        order.push_back(i);
    do {
      if (respects_real_time(order) && results_legal(order))
        return true;
    } while (std::next_permutation(order.begin(), order.end()));
    return false;
  }

  bool respects_real_time(const std::vector<std::size_t>& order) const {
    for (std::size_t late = 0; late < order.size(); ++late)
      for (std::size_t early = 0; early < late; ++early)
        if (ops_[order[late]].completion == completion::ok &&
            ops_[order[late]].return_time < ops_[order[early]].call_time)
          return false;
    return true;
  }

  bool results_legal(const std::vector<std::size_t>& order) const {
    std::string state;
    return std::all_of(order.begin(), order.end(), [&](std::size_t i) { return apply_step(i, state); });
  }

  bool apply_step(std::size_t i, std::string& state) const {
    const auto& op = ops_[i];
    const bool check_result = op.completion == completion::ok && !is_optional_[i];
    if (op.completion == completion::ok && op.kind != operation_kind::get && !op.applied)
      return !check_result || ((!op.result || *op.result == state) &&
                               (op.kind != operation_kind::cas || state != op.expected));
    switch (op.kind) {
    case operation_kind::get:
      return !check_result || !op.result || *op.result == state;
    case operation_kind::put:
      state = op.value;
      return true;
    case operation_kind::append:
      state += op.value;
      return true;
    case operation_kind::erase:
      state.clear();
      return true;
    case operation_kind::cas:
      if (state == op.expected)
        state = op.value;
      else if (check_result)
        return false;
      return true;
    }
    return false;
  }

  operations ops_;
  std::vector<bool> is_optional_;
};

} // namespace troupe::test
