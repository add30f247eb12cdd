// The entry point of all test programs. CTest runs one test case at a time, and reads only the exit status:
// the output may contain anything that a program under test has printed.

#define DOCTEST_CONFIG_IMPLEMENT
#include "test/support/skip.hpp"

#include <cstdio>
#include <doctest/doctest.h>
#include <optional>

namespace troupe::test {

namespace {

bool has_skipped = false;
std::optional<unsigned> selected_cases; ///< empty if the program has only listed its test cases

struct case_counter : doctest::IReporter {
  explicit case_counter(const doctest::ContextOptions&) {}
  void test_run_end(const doctest::TestRunStats& stats) override {
    selected_cases = stats.numTestCasesPassingFilters;
  }
  void report_query(const doctest::QueryData&) override {}
  void test_run_start() override {}
  void test_case_start(const doctest::TestCaseData&) override {}
  void test_case_reenter(const doctest::TestCaseData&) override {}
  void test_case_end(const doctest::CurrentTestCaseStats&) override {}
  void test_case_exception(const doctest::TestCaseException&) override {}
  void test_case_skipped(const doctest::TestCaseData&) override {}
  void subcase_start(const doctest::SubcaseSignature&) override {}
  void subcase_end() override {}
  void log_assert(const doctest::AssertData&) override {}
  void log_message(const doctest::MessageData&) override {}
};

} // namespace

void skip_test(const std::string& reason) {
  MESSAGE("skipped, because ", reason);
  has_skipped = true;
}

} // namespace troupe::test

int main(int argc, char** argv) {
  using namespace troupe::test;
  doctest::registerReporter<case_counter>("case_counter", 0, false);
  if (const int status = doctest::Context(argc, argv).run(); status != 0)
    return status;
  // CTest passes a name as a filter, and a name with a semicolon does not survive that.
  if (selected_cases == 0U) {
    std::fputs("no test case matches the filter\n", stderr);
    return 1;
  }
  return has_skipped && selected_cases == 1U ? TROUPE_SKIP_STATUS : 0;
}
