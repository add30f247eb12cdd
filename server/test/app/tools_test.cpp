// troupe-sim, troupe-check and troupe-trace hand work that needs the server over to troupe-server-tools.

#include "test/app/sim_support.hpp"

#include <doctest/doctest.h>
#include <filesystem>

using troupe::test::run_process;
using troupe::test::scratch_dir;

TEST_CASE("live stops its clients when the fault command fails") {
  const scratch_dir dir;
  const auto result =
      run_process(dir, {TROUPE_CHECK, "live", "127.0.0.1:1", "--every", "0.01", "--fault", "false"});
  CHECK(result.status == 3);
  CHECK(result.err.find("No server accepts writes yet") != std::string::npos);
  CHECK(result.err.find("--fault: command failed") != std::string::npos);
}

TEST_CASE("troupe-sim runs servers, and names what is missing if it cannot") {
  const scratch_dir dir;
  const auto result = run_process(dir, {TROUPE_SIM, "chaos", "--server", "--seed", "1", "--runs", "1"});
  CHECK(result.status == 0);
  CHECK(result.out.find("failed or timed out") != std::string::npos);

  std::filesystem::copy_file(TROUPE_SIM, dir.path("troupe-sim"));
  const auto alone = run_process(dir, {dir.path("troupe-sim"), "chaos", "--server"});
  CHECK(alone.status == 2);
  CHECK(alone.err.find("--server needs troupe-server-tools") != std::string::npos);
}
