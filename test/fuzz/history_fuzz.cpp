// Parses arbitrary bytes as a history in each format. The input must either be rejected with a line number
// and a reason, or get the same verdict after a round trip through Troupe's format.

#include "test/fuzz/fuzz.hpp"
#include "testkit/check/history/describe.hpp"
#include "testkit/check/history/read.hpp"
#include "testkit/check/history/write.hpp"
#include "testkit/check/transactions/check.hpp"
#include "testkit/check/transactions/read.hpp"

#include <algorithm>
#include <sstream>

namespace troupe::test::history_fuzz {

using namespace troupe::history;

namespace {

/// A small memory limit reaches all code paths, and a frozen clock keeps runs deterministic.
check_limits limits() {
  check_limits result;
  result.memory_bytes = std::size_t{64} << 10U;
  result.now = [] { return std::chrono::nanoseconds(0); };
  return result;
}

bool printable(const std::string& text) {
  return std::none_of(text.begin(), text.end(), [](char c) { return (c >= 0 && c < ' ') || c == 127; });
}

void check_explanation(const counterexample& details) {
  require(details.offending_index < details.conflict.size(),
          "the offending operation is in the reported window");
  require(!details.message.empty() && printable(details.message), "the reason is printable");
  auto text = describe(details, time_unit::counter);
  text.erase(std::remove(text.begin(), text.end(), '\n'), text.end());
  require(printable(text), "the explanation is printable");
}

/// Clears the fields that are not serialized: line numbers, and the end time of indeterminate operations.
operations normalized(operations history) {
  for (auto& op : history) {
    op.line = 0;
    if (op.completion == completion::unknown)
      op.return_time = 0;
  }
  return history;
}

void check_round_trip(const operations& history) {
  const auto result = check(history, limits());
  if (result.counterexample)
    check_explanation(*result.counterexample);
  std::ostringstream written;
  write(history, written);
  const auto reread = read(written.str(), format::troupe);
  require(normalized(reread) == normalized(history), "a round trip preserves the history");
  require(check(reread, limits()).verdict == result.verdict, "a round trip preserves the verdict");
}

void check_read_error(const read_error& error) {
  const std::string reason = error.what();
  require(error.line >= 1, "an error has a line number");
  require(!reason.empty() && reason.size() < 1000 && printable(reason), "an error has a printable reason");
}

void fuzz_list_append(std::string_view text) {
  try {
    for (const auto& anomaly : troupe::transactions::check(troupe::transactions::read(text)).anomalies)
      for (const auto& reason : anomaly.edges)
        require(printable(reason), "the reason is printable");
  } catch (const read_error& error) {
    check_read_error(error);
  }
}

void fuzz_format(std::string_view text, std::optional<format> input_format) {
  operations history;
  try {
    history = read(text, input_format);
  } catch (const read_error& error) {
    return check_read_error(error);
  }
  require(!history.empty(), "a history has operations");
  check_round_trip(history);
}

void fuzz(const std::uint8_t* data, std::size_t size) {
  const auto text = troupe::test::as_text(data, size);
  fuzz_format(text, std::nullopt);
  for (const auto input_format : {format::troupe, format::jepsen, format::edn})
    if (detect_format(text) != input_format)
      fuzz_format(text, input_format);
  fuzz_list_append(text);
}

} // namespace

TROUPE_FUZZ_TARGET("history", fuzz)

} // namespace troupe::test::history_fuzz
