// Tests parsing and anomaly detection for list-append histories.

#include "testkit/check/history/read.hpp"
#include "testkit/check/transactions/check.hpp"
#include "testkit/check/transactions/read.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

using namespace troupe;

namespace {

using transactions::check_result;

std::string line(std::size_t process, std::string_view type, std::string_view steps) {
  return fmt::format("{{:process {}, :type {}, :f :txn, :value {}}}\n", process, type, steps);
}

using steps_of_each = std::vector<std::string>;

/// All transactions are invoked before the first one completes.
std::string at_once(const steps_of_each& transactions) {
  std::string begins, ends;
  for (std::size_t n = 0; n < transactions.size(); ++n) {
    begins += line(n, ":invoke", transactions[n]);
    ends += line(n, ":ok", transactions[n]);
  }
  return begins + ends;
}

std::string one_by_one(const steps_of_each& transactions) {
  std::string text;
  for (const auto& t : transactions)
    text += at_once({t});
  return text;
}

check_result judge(const std::string& text) { return transactions::check(transactions::read(text)); }

std::string seen(const std::string& text) {
  std::vector<std::string> names;
  for (const auto& f : judge(text).findings)
    names.push_back(f.name);
  return fmt::format("{}", fmt::join(names, ", "));
}

std::string complaint(const std::string& text) {
  try {
    transactions::read(text);
  } catch (const history::read_error& error) {
    return fmt::format("{}: {}", error.line, error.what());
  }
  return "";
}

} // namespace

TEST_SUITE_BEGIN("list-append: parsing");

TEST_CASE("invocations and completions are paired into transactions") {
  const auto h = transactions::read(R"(; a comment
{:type :info, :f :start, :process :nemesis, :value {:a ["n1" #{1 2}]}, :time 1}
{:type :invoke, :f :txn, :value [[:append 9 1] [:r "k" nil] [:r 9]], :process 3, :time 14, :index 0}
#jepsen.history.Op{:index 1, :time 15, :type :invoke, :process 4, :f :txn, :value [[:r 9 nil]]}
{:type :ok, :f :txn, :value [[:append 9 1] [:r "k" []] [:r 9 [1]]], :process 3, :error #error {:cause "\"}"}}
{:type :fail, :f :txn, :value nil, :process 4}
{:type :invoke, :f :txn, :value [[:append 9 2]], :process 3}
{:type :info, :f :txn, :value [[:append 9 2]], :process 3, :exception [:timeout]})");
  REQUIRE(h.transactions.size() == 3);
  const auto& first = h.transactions.front();
  CHECK(first.client == "3");
  CHECK(first.begun == 3);
  CHECK(first.ended == 5);
  CHECK(first.ending == history::ending::ok);
  REQUIRE(first.steps.size() == 3);
  CHECK(first.steps[0].is_append());
  CHECK(first.steps[2].elements == first.steps[0].elements);
  CHECK(h.keys.text(first.steps[1].key) == "\"k\"");
  CHECK(h.transactions[1].ending == history::ending::refused);
  CHECK(h.transactions[2].ending == history::ending::unknown);
  CHECK(h.transactions[2].ended == transactions::never);
}

TEST_CASE("the list-append format is detected from the first client operation") {
  CHECK(transactions::recognise(at_once({"[[:r x [1]]]"})));
  CHECK(
      transactions::recognise("{:process :nemesis, :type :info, :f :kill, :value nil}\n" + at_once({"[]"})));
  CHECK_FALSE(
      transactions::recognise(R"({:process 9, :type :invoke, :f :put, :key "0", :value "[[:r 1]]"})"));
  CHECK_FALSE(transactions::recognise(R"({"op":"put","key":"k"})"));
  CHECK_FALSE(transactions::recognise(""));
}

TEST_CASE("malformed list-append histories are rejected with a specific error") {
  const auto begun = line(1, ":invoke", "[[:append x 1]]");
  CHECK(complaint("; nothing\n") == "1: no transactions in the history");
  CHECK(complaint(line(1, ":ok", "[]")) == "1: process 1 completes a transaction that is not pending");
  CHECK(complaint(begun + begun) == "2: process 1 invokes a transaction while the one in line 1 is pending");
  CHECK(complaint(begun + line(2, ":invoke", "[[:append x 1]]")) ==
        "2: 1 is appended to x here and in line 1: elements must be unique");
  CHECK(complaint(begun + line(1, ":ok", "[[:append x 2]]")) ==
        "2: completion does not match the invocation in line 1");
  CHECK(complaint(line(1, ":invoke", "[[:w x 1]]")) == "1: \":w\" is neither :append nor :r");
  CHECK(complaint(line(1, ":invoke", "[[:r x 1]]")) == "1: a read must have a vector of elements, or nil");
  CHECK(complaint(line(1, ":go", "[]")) == "1: :type must be one of :invoke, :ok, :fail, :info");
  CHECK(complaint("{:process 1, :f :read}") == "1: :f is \":read\", expected :txn");
  CHECK(complaint("{:value [1 2}").starts_with("1: "));
  CHECK(complaint("{:value \"a}") == "1: unterminated value");
}

TEST_SUITE_END();

TEST_SUITE_BEGIN("list-append: anomalies");

TEST_CASE("valid histories have no anomalies") {
  CHECK(seen(one_by_one({"[[:append x 1] [:append y 1]]", "[[:r x [1]] [:append x 2]]",
                         "[[:r x [1 2]] [:r y [1]] [:r z []]]"})) == "");
  CHECK(seen(at_once({"[[:r x [1]]]", "[[:append x 1]]", "[[:r x []]]"})) == "");
}

TEST_CASE("G0: detects a write cycle") {
  CHECK(seen(at_once({"[[:append x 1] [:append y 1]]", "[[:append x 2] [:append y 2]]", "[[:r x [1 2]]]",
                      "[[:r y [2 1]]]"})) == "G0");
}

TEST_CASE("G1a: detects an aborted read") {
  CHECK(seen(line(1, ":invoke", "[[:append x 1]]") + line(1, ":fail", "[[:append x 1]]") +
             at_once({"[[:r x [1]]]"})) == "G1a");
}

TEST_CASE("G1b: detects an intermediate read") {
  CHECK(seen(at_once({"[[:append x 1] [:append x 2]]", "[[:r x [1]]]"})) == "G1b, G-single");
}

TEST_CASE("G1c: detects circular information flow") {
  CHECK(seen(at_once({"[[:append x 1] [:r y [1]]]", "[[:append y 1] [:r x [1]]]"})) == "G1c");
}

TEST_CASE("G-single: detects read skew") {
  CHECK(seen(at_once({"[[:append x 1] [:append y 1]]", "[[:r x [1]] [:r y []]]"})) == "G-single");
}

TEST_CASE("G2-item: detects write skew") {
  CHECK(seen(at_once({"[[:r x []] [:append y 1]]", "[[:r y []] [:append x 1]]"})) == "G2-item");
}

TEST_CASE("lost update: detects two appends based on the same version") {
  CHECK(seen(at_once({"[[:r x []] [:append x 1]]", "[[:r x []] [:append x 2]]"})) == "lost update, G2-item");
  CHECK(seen(at_once({"[[:r x []] [:append x 1]]", "[[:r x []] [:append x 2]]", "[[:r x [1 2]]]"})) ==
        "lost update, G-single");
  CHECK(seen(at_once({"[[:r x []] [:append x 1] [:append x 2]]", "[[:r x [1 2]]]"})) == "");
}

TEST_CASE("internal: detects reads that contradict their own transaction") {
  CHECK(seen(one_by_one({"[[:append x 1]]",
                         "[[:r x [1]] [:append x 2] [:r x [1 2]] [:append x 3] [:r x [1 2 3]]]",
                         "[[:append x 4] [:r x [1 2 3 4]]]"})) == "");
  for (const char* steps :
       {"[[:r x []] [:r x [1]]]", "[[:append x 2] [:r x [1]]]", "[[:append x 2] [:r x []]]",
        "[[:r x [1]] [:append x 2] [:r x [2]]]", "[[:r x [1 2]] [:append x 2]]"})
    CHECK_MESSAGE(seen(at_once({"[[:append x 1]]", steps})).find("internal") != std::string::npos, steps);
}

TEST_CASE("garbage reads, duplicate elements and incompatible orders are detected") {
  CHECK(seen(at_once({"[[:r x [7]]]"})) == "garbage read");
  CHECK(seen(at_once({"[[:append x 1]]", "[[:r x [1 1]]]"})) == "duplicate element");
  CHECK(seen(at_once({"[[:append x 1]]", "[[:append x 2]]", "[[:r x [1 2]]]", "[[:r x [2]]]"})) ==
        "incompatible order");
  CHECK(seen(at_once({"[[:append x 1] [:append x 2]]", "[[:r x [2 1]]]"})) == "G1b, incompatible order");
  CHECK(seen(at_once({"[[:append x 1] [:append x 2]]", "[[:r x [2]]]"})) == "incompatible order, G-single");
}

TEST_CASE("violations of real-time order are detected") {
  CHECK(seen(one_by_one({"[[:append x 1]]", "[[:r x []]]"})) == "G-single-realtime");
  CHECK(seen(one_by_one({"[[:r x [1]]]", "[[:append x 1]]"})) == "G1c-realtime");
  CHECK(seen(one_by_one({"[[:append x 2]]", "[[:append x 1]]"}) + at_once({"[[:r x [1 2]]]"})) ==
        "G0-realtime");
  // Two sequential transactions, and a third that is concurrent with both.
  const auto with_long = [](const std::string& steps, const steps_of_each& others) {
    return seen(line(8, ":invoke", steps) + one_by_one(others) + line(8, ":ok", steps));
  };
  CHECK(with_long("[[:r y []] [:append x 1]]", {"[[:append y 1]]", "[[:r x [1]]]"}) == "");
  CHECK(with_long("[[:r y []] [:append x 1]]", {"[[:append y 1]]", "[[:r x []]]"}) == "G2-item-realtime");
  CHECK(with_long("[[:r y [1]] [:append x 1]]", {"[[:r x [1]]]", "[[:append y 1]]"}) == "G1c-realtime");
}

TEST_CASE("an indeterminate transaction counts as committed once it is observed") {
  const auto lost =
      line(8, ":invoke", "[[:append x 1] [:append y 1]]") + line(8, ":info", "[[:append x 1] [:append y 1]]");
  CHECK(seen(lost + one_by_one({"[[:r x []]]", "[[:r y []]]"})) == "");
  CHECK(seen(lost + one_by_one({"[[:r x []]]", "[[:r x [1]]]", "[[:r y [1]]]"})) == "");
  CHECK(seen(lost + one_by_one({"[[:r x [1]]]", "[[:r y []]]"})) == "G-single-realtime");
  CHECK(seen(lost + at_once({"[[:r x [1]] [:r y []]]"})) == "G-single");
}

TEST_CASE("the shorter of two cycles is reported") {
  const auto result =
      judge(at_once({"[[:append a 1] [:r b [1]]]", "[[:append b 1] [:r c [1]]]", "[[:append c 1] [:r a [1]]]",
                     "[[:append x 1] [:r y [1]]]", "[[:append y 1] [:r x [1]]]"}));
  REQUIRE(result.findings.size() == 1);
  CHECK(result.findings.front().transactions.size() == 2);
}

TEST_CASE("a cycle report explains each edge") {
  const auto result = judge(one_by_one(
      {"[[:append x 1]]", "[[:append x 2]]", "[[:append x 3]]", "[[:r x [1 2]]]", "[[:r x [1 2 3]]]"}));
  REQUIRE(result.findings.size() == 1);
  CHECK(result.is_smallest);
  CHECK(describe(result.findings.front()) ==
        R"(G-single-realtime: each transaction must precede the other
  T1: process 0, line 7 to 8: reads x = [1 2]
  T2: process 0, line 5 to 6: appends 3 to x
  T1 before T2: T1 read x = [1 2], without the 3 that T2 appended
  T2 before T1: T2 completed in line 6, and T1 was invoked in line 7
)");
}

TEST_SUITE_END();
