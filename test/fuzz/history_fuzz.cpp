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

using namespace troupe::history;
using troupe::test::require;

namespace {

/// A small memory limit reaches all code paths, and a frozen clock keeps runs deterministic.
check_limits limits() {
  check_limits few;
  few.memory_bytes = std::size_t{64} << 10U;
  few.now = [] { return std::chrono::nanoseconds(0); };
  return few;
}

bool printable(const std::string& text) {
  return std::none_of(text.begin(), text.end(), [](char c) { return (c >= 0 && c < ' ') || c == 127; });
}

void require_fields_that_count(const explanation& e) {
  require(e.culprit < e.stretch.size(), "the offending operation is in the reported window");
  require(!e.why.empty() && printable(e.why), "the reason is printable");
  auto shown = describe(e, clock::counter);
  shown.erase(std::remove(shown.begin(), shown.end(), '\n'), shown.end());
  require(printable(shown), "the explanation is printable");
}

/// Clears the fields that are not serialized: line numbers, and the end time of indeterminate operations.
operations without_lines(operations history) {
  for (auto& o : history) {
    o.line = 0;
    if (o.ending == ending::unknown)
      o.done = 0;
  }
  return history;
}

void judge(const operations& history) {
  const auto result = check(history, limits());
  if (result.explanation)
    require_fields_that_count(*result.explanation);
  std::ostringstream written;
  write(history, written);
  const auto again = read(written.str(), format::troupe);
  require(without_lines(again) == without_lines(history), "a round trip preserves the history");
  require(check(again, limits()).verdict == result.verdict, "a round trip preserves the verdict");
}

void require_reason(const read_error& error) {
  const std::string reason = error.what();
  require(error.line >= 1, "an error has a line number");
  require(!reason.empty() && reason.size() < 1000 && printable(reason), "an error has a printable reason");
}

void try_as_lists(std::string_view text) {
  try {
    for (const auto& f : troupe::transactions::check(troupe::transactions::read(text)).findings)
      for (const auto& why : f.why)
        require(printable(why), "the reason is printable");
  } catch (const read_error& error) {
    require_reason(error);
  }
}

void try_as(std::string_view text, std::optional<format> as) {
  operations history;
  try {
    history = read(text, as);
  } catch (const read_error& error) {
    return require_reason(error);
  }
  require(!history.empty(), "a history has operations");
  judge(history);
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto text = troupe::test::as_text(data, size);
  try_as(text, std::nullopt);
  for (const auto as : {format::troupe, format::jepsen, format::edn})
    if (recognise(text) != as)
      try_as(text, as);
  try_as_lists(text);
  return 0;
}
