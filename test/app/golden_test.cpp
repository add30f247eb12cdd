// Opens the replica's directories and the traces that earlier versions have written.

#include "test/app/replica_process.hpp"
#include "test/support/golden.hpp"

#include <sstream>

namespace troupe::test::golden_test {

namespace {

std::string call(udp_simulator& simulator, const std::string& mid, const std::string& fields) {
  simulator.send(fmt::format(R"({{"src":"00F1","dst":"0000","leader":"FFFF","MID":"{}",{}}})", mid, fields));
  for (;;)
    if (auto reply = simulator.receive(); reply.find(fmt::format(R"("MID":"{}")", mid)) != std::string::npos)
      return reply;
}

/// Runs a tool on all files of the sample. Returns its output. A damaged line would cause a warning.
std::string read_traces(const temp_directory& files, std::vector<std::string> arguments) {
  for (const auto& file : std::filesystem::directory_iterator(files.path()))
    arguments.push_back(file.path());
  const auto result = run_process(files, arguments);
  CHECK_MESSAGE(result.err.empty(), result.err);
  return result.out;
}

} // namespace

TEST_CASE("golden: the replica starts on the directories of earlier replicas") {
  for_each_golden("replica", [](const temp_directory& files) {
    CHECK(run_process(files, {TROUPE_CHECK, "log", "data"}).status == 0);
    udp_simulator simulator;
    const replica_process replica({simulator.arguments[0], "0000", "--data", files / "data"});
    REQUIRE(is_hello(simulator.receive()));
    call(simulator, "M1", R"("type":"put","key":"twice","value":"first")"); // a duplicate, without effect
    std::istringstream expected(file_contents(files / "replica.txt"));
    int keys = 0;
    for (std::string key, value; expected >> key >> value; ++keys) {
      const auto reply = call(simulator, "get-" + key, fmt::format(R"("type":"get","key":"{}")", key));
      CHECK_MESSAGE(reply.find(fmt::format(R"("value":"{}")", value)) != std::string::npos, key);
    }
    CHECK(keys > 0);
  });
}

TEST_CASE("golden: the tools read the traces of earlier nodes") {
  for_each_golden("trace", [](const temp_directory& files) {
    const auto has = [&](std::vector<std::string> arguments, const std::string& part) {
      const auto output = read_traces(files, std::move(arguments));
      CHECK_MESSAGE(output.find(part) != std::string::npos, part);
    };
    for (const std::string writer : {"a", "b", "c"})
      has({TROUPE_TRACE, "show"}, fmt::format("[ADD, {}, 1]", writer));
    has({TROUPE_TRACE, "show", "--changes"}, "role=leader");
    has({TROUPE_TRACE, "stats"}, " is leader from ");
    has({TROUPE_CHECK, "trace"}, "no Raft invariant violated");
  });
}

} // namespace troupe::test::golden_test
