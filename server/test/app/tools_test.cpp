// troupe-server-tools, and what troupe-sim, troupe-check and troupe-trace do with input that needs it.

#include "test/support/process.hpp"

#include <algorithm>
#include <doctest/doctest.h>

namespace troupe::test::tools_test {

TEST_CASE("live stops its clients when the fault command fails") {
  const temp_directory dir;
  const auto result =
      run_process(dir, {TROUPE_SERVER_TOOLS, "live", "127.0.0.1:1", "--every", "0.01", "--fault", "false"});
  CHECK(result.status == 3);
  CHECK(result.err.find("No server accepts writes yet") != std::string::npos);
  CHECK(result.err.find("--fault: command failed") != std::string::npos);
}

TEST_CASE("the other tools name the command of troupe-server-tools that takes their arguments") {
  const temp_directory dir;
  const auto check_referral = [&dir](std::vector<std::string> command, int status) {
    CAPTURE(command[1]);
    const auto refused = run_process(dir, command);
    CHECK(refused.status == status);
    CHECK(refused.err.find("run `troupe-server-tools " + command[1] + '`') != std::string::npos);
    CHECK(std::ranges::count(refused.err, '\n') == 1);
    command[0] = TROUPE_SERVER_TOOLS;
    const auto result = run_process(dir, command);
    CHECK_MESSAGE(result.status == 0, result.err);
    return result.out;
  };
  const auto totals = check_referral(
      {TROUPE_SIM, "chaos", "--server", "--seed", "1", "--runs", "1", "--for", "0.5", "--trace", "t"}, 2);
  CHECK(totals.find("failed or timed out") != std::string::npos);
  CHECK(file_contents(dir / "t").find("troupe-server-tools chaos --seed 1 ") != std::string::npos);
  check_referral({TROUPE_CHECK, "trace", "t"}, 3);
  check_referral({TROUPE_TRACE, "html", "t", "-o", "t.html"}, 2);
  check_referral({TROUPE_CHECK, "live", "--help"}, 3);
}

TEST_CASE("the trace of a correct run with refused writes or a rejoin is linearizable") {
  const temp_directory dir;
  bool has_refusal = false, has_rejoin = false;
  for (int seed = 1; seed <= 4 || !has_refusal || !has_rejoin; ++seed) {
    REQUIRE_MESSAGE(seed <= 50, "the situations have not arisen");
    const auto run = run_process(dir, {TROUPE_SERVER_TOOLS, "chaos", "--seed", std::to_string(seed), "--runs",
                                       "1", "--for", "0.5", "--trace", "t"});
    REQUIRE_MESSAGE(run.status == 0, run.out);
    const auto result = run_process(dir, {TROUPE_SERVER_TOOLS, "trace", "t"});
    CHECK_MESSAGE(result.status == 0, result.out);
    const auto shows = [&](const char* text) {
      return run_process(dir, {"/bin/grep", "-q", text, "t"}).status == 0;
    };
    has_refusal |= shows("OOM");
    has_rejoin |= shows("rejoin_result");
  }
}

} // namespace troupe::test::tools_test
