// Tests parsing and anomaly detection for list-append histories.

#include "testkit/check/history/read.hpp"
#include "testkit/check/transactions/check.hpp"
#include "testkit/check/transactions/read.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::test::transactions_test {

namespace {

using transactions::check_result;

std::string line(std::size_t process, std::string_view type, std::string_view ops) {
  return fmt::format("{{:process {}, :type {}, :f :txn, :value {}}}\n", process, type, ops);
}

using transaction_texts = std::vector<std::string>;

/// All transactions are invoked before the first one completes.
std::string concurrent(const transaction_texts& transactions) {
  std::string invocations, completions;
  for (std::size_t n = 0; n < transactions.size(); ++n) {
    invocations += line(n, ":invoke", transactions[n]);
    completions += line(n, ":ok", transactions[n]);
  }
  return invocations + completions;
}

std::string sequential(const transaction_texts& transactions) {
  std::string text;
  for (const auto& txn : transactions)
    text += concurrent({txn});
  return text;
}

check_result check_text(const std::string& text) { return transactions::check(transactions::read(text)); }

std::string anomaly_names(const std::string& text) {
  std::vector<std::string> names;
  for (const auto& found : check_text(text).anomalies)
    names.push_back(found.name);
  return fmt::format("{}", fmt::join(names, ", "));
}

std::string parse_error(const std::string& text) {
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
  const auto parsed = transactions::read(R"(; a comment
{:type :info, :f :start, :process :nemesis, :value {:a ["n1" #{1 2}]}, :time 1}
{:type :invoke, :f :txn, :value [[:append 9 1] [:r "k" nil] [:r 9]], :process 3, :time 14, :index 0}
#jepsen.history.Op{:index 1, :time 15, :type :invoke, :process 4, :f :txn, :value [[:r 9 nil]]}
{:type :ok, :f :txn, :value [[:append 9 1] [:r "k" []] [:r 9 [1]]], :process 3, :error #error {:cause "\"}"}}
{:type :fail, :f :txn, :value nil, :process 4}
{:type :invoke, :f :txn, :value [[:append 9 2]], :process 3}
{:type :info, :f :txn, :value [[:append 9 2]], :process 3, :exception [:timeout]})");
  REQUIRE(parsed.transactions.size() == 3);
  const auto& first = parsed.transactions.front();
  CHECK(first.client == "3");
  CHECK(first.invoked_at == 3);
  CHECK(first.completed_at == 5);
  CHECK(first.completion == history::completion::ok);
  REQUIRE(first.ops.size() == 3);
  CHECK(first.ops[0].is_append());
  CHECK(first.ops[2].elements == first.ops[0].elements);
  CHECK(parsed.keys.text(first.ops[1].key) == "\"k\"");
  CHECK(parsed.transactions[1].completion == history::completion::refused);
  CHECK(parsed.transactions[2].completion == history::completion::unknown);
  CHECK(parsed.transactions[2].completed_at == transactions::never);
}

TEST_CASE("the list-append format is detected from the first client operation") {
  CHECK(transactions::is_list_append(concurrent({"[[:r x [1]]]"})));
  CHECK(transactions::is_list_append("{:process :nemesis, :type :info, :f :kill, :value nil}\n" +
                                     concurrent({"[]"})));
  CHECK_FALSE(
      transactions::is_list_append(R"({:process 9, :type :invoke, :f :put, :key "0", :value "[[:r 1]]"})"));
  CHECK_FALSE(transactions::is_list_append(R"({"op":"put","key":"k"})"));
  CHECK_FALSE(transactions::is_list_append("{:process 9, :type :invoke, :f :cas, :value [1 2]}"));
  CHECK_FALSE(transactions::is_list_append(""));
}

TEST_CASE("a list-append history may be one vector, also on one line") {
  const auto lines = sequential({"[[:append x 1]]", "[[:r x []]]", "[[:r x [1]]]"});
  REQUIRE_FALSE(anomaly_names(lines).empty());
  auto text = '[' + lines + ']';
  CHECK(transactions::is_list_append(text));
  CHECK(anomaly_names(text) == anomaly_names(lines));
  std::erase(text, '\n');
  CHECK(anomaly_names(text) == anomaly_names(lines));
  CHECK_FALSE(parse_error('[' + lines).empty());
}

TEST_CASE("malformed list-append histories are rejected with a specific error") {
  const auto invocation = line(1, ":invoke", "[[:append x 1]]");
  CHECK(parse_error("; nothing\n") == "1: no transactions in the history");
  CHECK(parse_error(line(1, ":ok", "[]")) == "1: process 1 completes a transaction that is not pending");
  CHECK(parse_error(invocation + invocation) ==
        "2: process 1 invokes a transaction while the one in line 1 is pending");
  CHECK(parse_error(invocation + line(2, ":invoke", "[[:append x 1]]")) ==
        "2: 1 is appended to x here and in line 1: elements must be unique");
  CHECK(parse_error(invocation + line(1, ":ok", "[[:append x 2]]")) ==
        "2: completion does not match the invocation in line 1");
  CHECK(parse_error(line(1, ":invoke", "[[:w x 1]]")) == "1: \":w\" is neither :append nor :r");
  CHECK(parse_error(line(1, ":invoke", "[[:r x 1]]")) == "1: a read must have a vector of elements, or nil");
  CHECK(parse_error(line(1, ":go", "[]")) == "1: :type must be one of :invoke, :ok, :fail, :info");
  CHECK(parse_error("{:process 1, :f :read}") == "1: :f is \":read\", expected :txn");
  CHECK(parse_error("{:value [1 2}").starts_with("1: "));
  CHECK(parse_error("{:value \"a}") == "1: unterminated value");
}

TEST_SUITE_END();

TEST_SUITE_BEGIN("list-append: anomalies");

TEST_CASE("valid histories have no anomalies") {
  CHECK(anomaly_names(sequential({"[[:append x 1] [:append y 1]]", "[[:r x [1]] [:append x 2]]",
                                  "[[:r x [1 2]] [:r y [1]] [:r z []]]"})) == "");
  CHECK(anomaly_names(concurrent({"[[:r x [1]]]", "[[:append x 1]]", "[[:r x []]]"})) == "");
}

TEST_CASE("G0: detects a write cycle") {
  CHECK(anomaly_names(concurrent({"[[:append x 1] [:append y 1]]", "[[:append x 2] [:append y 2]]",
                                  "[[:r x [1 2]]]", "[[:r y [2 1]]]"})) == "G0");
}

TEST_CASE("G1a: detects an aborted read") {
  CHECK(anomaly_names(line(1, ":invoke", "[[:append x 1]]") + line(1, ":fail", "[[:append x 1]]") +
                      concurrent({"[[:r x [1]]]"})) == "G1a");
}

TEST_CASE("G1b: detects an intermediate read") {
  CHECK(anomaly_names(concurrent({"[[:append x 1] [:append x 2]]", "[[:r x [1]]]"})) == "G1b, G-single");
}

TEST_CASE("G1c: detects circular information flow") {
  CHECK(anomaly_names(concurrent({"[[:append x 1] [:r y [1]]]", "[[:append y 1] [:r x [1]]]"})) == "G1c");
}

TEST_CASE("G-single: detects read skew") {
  CHECK(anomaly_names(concurrent({"[[:append x 1] [:append y 1]]", "[[:r x [1]] [:r y []]]"})) == "G-single");
}

TEST_CASE("G2-item: detects write skew") {
  CHECK(anomaly_names(concurrent({"[[:r x []] [:append y 1]]", "[[:r y []] [:append x 1]]"})) == "G2-item");
}

TEST_CASE("lost update: detects two appends based on the same version") {
  CHECK(anomaly_names(concurrent({"[[:r x []] [:append x 1]]", "[[:r x []] [:append x 2]]"})) ==
        "lost update, G2-item");
  CHECK(anomaly_names(concurrent({"[[:r x []] [:append x 1]]", "[[:r x []] [:append x 2]]",
                                  "[[:r x [1 2]]]"})) == "lost update, G-single");
  CHECK(anomaly_names(concurrent({"[[:r x []] [:append x 1] [:append x 2]]", "[[:r x [1 2]]]"})) == "");
}

TEST_CASE("internal: detects reads that contradict their own transaction") {
  CHECK(anomaly_names(sequential({"[[:append x 1]]",
                                  "[[:r x [1]] [:append x 2] [:r x [1 2]] [:append x 3] [:r x [1 2 3]]]",
                                  "[[:append x 4] [:r x [1 2 3 4]]]"})) == "");
  for (const char* ops : {"[[:r x []] [:r x [1]]]", "[[:append x 2] [:r x [1]]]", "[[:append x 2] [:r x []]]",
                          "[[:r x [1]] [:append x 2] [:r x [2]]]", "[[:r x [1 2]] [:append x 2]]"})
    CHECK_MESSAGE(anomaly_names(concurrent({"[[:append x 1]]", ops})).find("internal") != std::string::npos,
                  ops);
}

TEST_CASE("garbage reads, duplicate elements and incompatible orders are detected") {
  CHECK(anomaly_names(concurrent({"[[:r x [7]]]"})) == "garbage read");
  CHECK(anomaly_names(concurrent({"[[:append x 1]]", "[[:r x [1 1]]]"})) == "duplicate element");
  CHECK(anomaly_names(concurrent({"[[:append x 1]]", "[[:append x 2]]", "[[:r x [1 2]]]", "[[:r x [2]]]"})) ==
        "incompatible order");
  CHECK(anomaly_names(concurrent({"[[:append x 1] [:append x 2]]", "[[:r x [2 1]]]"})) ==
        "G1b, incompatible order");
  CHECK(anomaly_names(concurrent({"[[:append x 1] [:append x 2]]", "[[:r x [2]]]"})) ==
        "incompatible order, G-single");
}

TEST_CASE("violations of real-time order are detected") {
  CHECK(anomaly_names(sequential({"[[:append x 1]]", "[[:r x []]]"})) == "G-single-realtime");
  CHECK(anomaly_names(sequential({"[[:r x [1]]]", "[[:append x 1]]"})) == "G1c-realtime");
  CHECK(anomaly_names(sequential({"[[:append x 2]]", "[[:append x 1]]"}) + concurrent({"[[:r x [1 2]]]"})) ==
        "G0-realtime");
  // Two sequential transactions, and a third that is concurrent with both.
  const auto with_overlapping = [](const std::string& ops, const transaction_texts& others) {
    return anomaly_names(line(8, ":invoke", ops) + sequential(others) + line(8, ":ok", ops));
  };
  CHECK(with_overlapping("[[:r y []] [:append x 1]]", {"[[:append y 1]]", "[[:r x [1]]]"}) == "");
  CHECK(with_overlapping("[[:r y []] [:append x 1]]", {"[[:append y 1]]", "[[:r x []]]"}) ==
        "G2-item-realtime");
  CHECK(with_overlapping("[[:r y [1]] [:append x 1]]", {"[[:r x [1]]]", "[[:append y 1]]"}) ==
        "G1c-realtime");
}

TEST_CASE("an indeterminate transaction counts as committed once it is observed") {
  const auto lost =
      line(8, ":invoke", "[[:append x 1] [:append y 1]]") + line(8, ":info", "[[:append x 1] [:append y 1]]");
  CHECK(anomaly_names(lost + sequential({"[[:r x []]]", "[[:r y []]]"})) == "");
  CHECK(anomaly_names(lost + sequential({"[[:r x []]]", "[[:r x [1]]]", "[[:r y [1]]]"})) == "");
  CHECK(anomaly_names(lost + sequential({"[[:r x [1]]]", "[[:r y []]]"})) == "G-single-realtime");
  CHECK(anomaly_names(lost + concurrent({"[[:r x [1]] [:r y []]]"})) == "G-single");
}

TEST_CASE("the shorter of two cycles is reported") {
  const auto result = check_text(
      concurrent({"[[:append a 1] [:r b [1]]]", "[[:append b 1] [:r c [1]]]", "[[:append c 1] [:r a [1]]]",
                  "[[:append x 1] [:r y [1]]]", "[[:append y 1] [:r x [1]]]"}));
  REQUIRE(result.anomalies.size() == 1);
  CHECK(result.anomalies.front().transactions.size() == 2);
}

TEST_CASE("a cycle report explains each edge") {
  const auto result = check_text(sequential(
      {"[[:append x 1]]", "[[:append x 2]]", "[[:append x 3]]", "[[:r x [1 2]]]", "[[:r x [1 2 3]]]"}));
  REQUIRE(result.anomalies.size() == 1);
  CHECK(result.is_shortest);
  CHECK(describe(result.anomalies.front()) ==
        R"(G-single-realtime: each transaction must precede the other
  T1: process 0, line 7 to 8: reads x = [1 2]
  T2: process 0, line 5 to 6: appends 3 to x
  T1 before T2: T1 read x = [1 2], without the 3 that T2 appended
  T2 before T1: T2 completed in line 6, and T1 was invoked in line 7
)");
}

TEST_SUITE_END();

} // namespace troupe::test::transactions_test
