#pragma once
// A cluster fixture for doctest:
//
//   TEST_CASE_FIXTURE(troupe::testkit::cluster_fixture<5>, "a crashed leader is replaced") {
//     elect();
//     put("k", "v");
//     crash_leader();
//     CHECK(get("k") == "v");
//   }
//
// The fixture is a `test_cluster`. For servers, include server/sim/server_cluster.hpp and pass
// `server_cluster` as the third argument. The destructor fails the test on any invariant violation or wrong
// reply. Each failure names the seed, and how to get the trace. For other options, derive a fixture:
//
//   struct banks : troupe::testkit::cluster_fixture<5> {
//     banks() : cluster_fixture({.make_state = [] { return std::make_unique<bank>(); }}) {}
//   };

#include "troupe/testkit/cluster/api/current_test.hpp"
#include "troupe/testkit/cluster/api/doctest_printing.hpp"
#include "troupe/testkit/cluster/test_cluster.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace troupe::testkit {

/// Tells the clusters which test case is running, and which of its checks fail.
class doctest_listener final : public doctest::IReporter {
 public:
  explicit doctest_listener(const doctest::ContextOptions&) {}

  void test_case_start(const doctest::TestCaseData& test) override {
    std::string pattern = test.m_name;
    std::ranges::replace_if(
        pattern, [](char letter) { return letter == ',' || letter == '\\'; }, '?');
    set_current_test(test.m_name, "-tc=" + pattern);
  }
  void log_assert(const doctest::AssertData& check) override {
    if (check.m_failed && (check.m_at & doctest::assertType::is_warn) == 0)
      record(check.m_file, check.m_line,
             check.m_expr + std::string(check.m_decomp.size() > 0 ? ", with " : "") + check.m_decomp.c_str());
  }
  void log_message(const doctest::MessageData& message) override {
    if ((message.m_severity & doctest::assertType::is_warn) == 0)
      record(message.m_file, message.m_line, message.m_string.c_str());
  }

  void report_query(const doctest::QueryData&) override {}
  void test_run_start() override {}
  void test_run_end(const doctest::TestRunStats&) override {}
  void test_case_reenter(const doctest::TestCaseData&) override {}
  void test_case_end(const doctest::CurrentTestCaseStats&) override {}
  void test_case_exception(const doctest::TestCaseException&) override {}
  void subcase_start(const doctest::SubcaseSignature&) override {}
  void subcase_end() override {}
  void test_case_skipped(const doctest::TestCaseData&) override {}

 private:
  static void record(const std::string& file, int line, const std::string& text) {
    if (file != __FILE__) // the trace already has the violations that the fixture reports
      trace_test_failure("failed check: " + file.substr(file.rfind('/') + 1) + ':' + std::to_string(line) +
                         ": " + text);
  }
};

inline const int doctest_listener_registration =
    doctest::registerReporter<doctest_listener>("troupe", 0, false);

template <std::size_t Replicas = 3, std::uint64_t Seed = 1, class Cluster = test_cluster>
class cluster_fixture : public Cluster {
 public:
  using options_type = typename Cluster::options_type;

  cluster_fixture() : cluster_fixture(options_type{}) {}
  /// `Replicas` and `Seed` replace these two options if they have their default values.
  explicit cluster_fixture(options_type options) : Cluster(with_size_and_seed(std::move(options))) {}
  ~cluster_fixture() override {
    try {
      for (const auto& violation : this->verify())
        if (!is_expected(violation))
          FAIL_CHECK(violation);
    } catch (const std::exception& error) { // the trace could not be written
      FAIL_CHECK(std::string(error.what()));
    }
    if (std::uncaught_exceptions() > 0)
      trace_test_failure("failed check: the test has ended early");
  }

  /// For tests that violate an invariant on purpose. Checks that a violation with this prefix has occurred,
  /// and keeps it from failing the test.
  void expect_violation(const std::string& prefix) {
    expected_.push_back(prefix);
    const auto all = this->verify();
    CHECK_MESSAGE(std::any_of(all.begin(), all.end(),
                              [&](const auto& violation) { return violation.starts_with(prefix); }),
                  "expected violation did not occur: ", prefix);
  }

 private:
  struct run_printer {
    void operator()(std::ostream* out) const { *out << cluster->describe_run(); }
    const Cluster* cluster;
  };

  static options_type with_size_and_seed(options_type options) {
    if (options.replicas == options_type{}.replicas)
      options.replicas = Replicas;
    if (options.seed == options_type{}.seed)
      options.seed = Seed;
    return options;
  }

  bool is_expected(const std::string& violation) const {
    return std::any_of(expected_.begin(), expected_.end(),
                       [&](const auto& prefix) { return violation.starts_with(prefix); });
  }

  std::vector<std::string> expected_;
  doctest::detail::ContextScope<run_printer> context_{run_printer{this}}; ///< what `INFO` declares
};

} // namespace troupe::testkit
