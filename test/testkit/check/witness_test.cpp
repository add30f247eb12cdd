#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/witness.hpp"

#include "test/support/property.hpp"

#include <algorithm>
#include <numeric>

namespace troupe::test::witness_test {

using namespace troupe::history;

namespace {

operation put(const char* value, std::int64_t call_time, std::int64_t return_time,
              completion completion_type = completion::ok) {
  operation op;
  op.kind = operation_kind::put;
  op.key = "k";
  op.value = value;
  op.call_time = call_time;
  op.return_time = return_time;
  op.completion = completion_type;
  return op;
}

operation get(const char* value, std::int64_t call_time, std::int64_t return_time) {
  auto op = put("", call_time, return_time);
  op.kind = operation_kind::get;
  op.result = value;
  return op;
}

bool is_witness(const operations& ops, const std::vector<std::size_t>& writes) {
  return !find_order_violation(ops, writes);
}

} // namespace

TEST_CASE("witness: accepts an order consistent with real time and the results") {
  const operations ops{put("a", 0, 10), put("b", 5, 15), get("b", 6, 8), get("a", 16, 17)};
  CHECK(is_witness(ops, {1, 0}));
  CHECK_FALSE(is_witness(ops, {0, 1}));
}

TEST_CASE("witness: must include acknowledged writes and exclude refused ones") {
  CHECK_FALSE(is_witness({put("a", 0, 1)}, {}));
  CHECK(is_witness({put("a", 0, 1, completion::unknown)}, {}));
  CHECK(is_witness({put("a", 0, 1, completion::unknown), get("a", 5, 6)}, {0}));
  CHECK_FALSE(is_witness({put("a", 0, 1, completion::refused), get("a", 5, 6)}, {0}));
}

TEST_CASE("witness: operations take effect between call and return") {
  CHECK_FALSE(is_witness({put("a", 10, 20), put("b", 0, 5)}, {0, 1}));
  CHECK_FALSE(is_witness({put("a", 10, 20), get("a", 0, 5)}, {0}));
  CHECK_FALSE(is_witness({put("a", 0, 1), put("b", 2, 3), get("a", 4, 5)}, {0, 1}));
  CHECK(is_witness({put("a", 0, 1), put("b", 2, 9), get("a", 4, 5)}, {0, 1}));
}

TEST_CASE("witness: reads must be monotonic") {
  const operations ops{put("a", 0, 100), put("b", 0, 100), get("b", 1, 2), get("a", 3, 4)};
  CHECK_FALSE(is_witness(ops, {0, 1}));
  CHECK(is_witness(ops, {1, 0}));
}

TEST_CASE("witness: a cas result must match the value at its position") {
  auto cas = put("b", 2, 3);
  cas.kind = operation_kind::cas;
  cas.expected = "a";
  CHECK(is_witness({put("a", 0, 1), cas, get("b", 4, 5)}, {0, 1}));
  CHECK_FALSE(is_witness({cas}, {0}));
  cas.applied = false;
  cas.result = "x";
  CHECK_FALSE(is_witness({put("a", 0, 1), cas}, {0, 1}));
  CHECK_FALSE(is_witness({put("z", 0, 1), cas}, {0, 1}));
  CHECK(is_witness({put("x", 0, 1), cas}, {0, 1}));
}

TEST_CASE("witness: one exists if and only if the search finds the history linearizable") {
  check_property("orders and histories", [] {
    operations ops;
    const auto size = *rc::gen::inRange(0, 6);
    for (int i = 0; i < size; ++i) {
      operation op;
      op.kind = *rc::gen::element(operation_kind::get, operation_kind::put, operation_kind::append,
                                  operation_kind::cas, operation_kind::erase);
      op.key = *rc::gen::element<std::string>("k", "l");
      op.value = *rc::gen::element<std::string>("a", "b");
      op.expected = *rc::gen::element<std::string>("", "a", "b");
      op.call_time = *rc::gen::inRange(0, 20);
      op.return_time = op.call_time + *rc::gen::inRange(1, 10);
      op.completion = *rc::gen::element(completion::ok, completion::ok, completion::unknown);
      if (op.kind == operation_kind::get)
        op.result = *rc::gen::element<std::string>("", "a", "b", "ab");
      if (op.kind == operation_kind::cas)
        op.applied = *rc::gen::arbitrary<bool>();
      ops.push_back(op);
    }
    // Try every permutation of every subset of the writes.
    std::vector<std::size_t> writes;
    for (std::size_t i = 0; i < ops.size(); ++i)
      if (ops[i].kind != operation_kind::get)
        writes.push_back(i);
    bool has_witness = false;
    for (std::size_t chosen = 0; chosen < std::size_t{1} << writes.size(); ++chosen) {
      std::vector<std::size_t> order;
      for (std::size_t i = 0; i < writes.size(); ++i)
        if ((chosen >> i & 1U) != 0)
          order.push_back(writes[i]);
      do
        has_witness = has_witness || is_witness(ops, order);
      while (std::next_permutation(order.begin(), order.end()));
    }
    RC_ASSERT(has_witness == (check(ops).verdict == verdict::linearizable));
  });
}

TEST_CASE("witness: the error names the offending operation") {
  auto late = get("a", 4, 5);
  late.id = "M7";
  late.client = "C001";
  CHECK(find_order_violation({put("a", 0, 1), put("b", 2, 3), late}, {0, 1}) ==
        "key k: the get M7 of client C001 read \"a\", which had already been overwritten");
  late.result = "z";
  CHECK(find_order_violation({put("a", 0, 1), late}, {0}) ==
        "key k: the get M7 of client C001 read \"z\", which the key never held");
}

} // namespace troupe::test::witness_test
