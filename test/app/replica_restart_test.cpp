// A replica never returns to its cluster without its log, and a new run of a simulator is never refused.

#include "test/app/replica_process.hpp"
#include "test/app/sim_support.hpp"

namespace troupe::test::replica_restart_test {

namespace {

/// A simulator's socket on a given port.
struct reopened_simulator : fake_simulator {
  explicit reopened_simulator(const std::vector<std::string>& earlier_arguments) {
    arguments = earlier_arguments;
    datagrams_ = true;
    connection_ = file_descriptor(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(static_cast<std::uint16_t>(std::stoi(arguments[0])));
    is_bound = ::bind(connection_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0;
  }
  bool is_bound = false;
};

/// Starts a replica, and kills it if it runs. Returns its exit status and its error output.
process_result start(std::vector<std::string> arguments, const std::string& data = "") {
  if (!data.empty())
    arguments.insert(arguments.end(), {"--data", data});
  replica_process replica(arguments);
  REQUIRE(eventually([&] { return contains(replica.err(), "transport: datagram") || replica.has_exited(); }));
  if (contains(replica.err(), "transport: datagram"))
    replica.signal(SIGKILL);
  return replica.finish();
}

constexpr int killed = 1000 + SIGKILL;

} // namespace

TEST_CASE("troupe-replica: without --data, a second start against the same socket exits and says why") {
  const udp_simulator sim;
  const temp_directory data;
  REQUIRE(start(sim.arguments).status == killed);
  CHECK(start({sim.arguments[0], "0001", "0000", "0002"}).status == killed);
  for (const auto& directory : {std::string(), data.path()}) {
    const auto again = start(sim.arguments, directory);
    CHECK(again.status == 2);
    CHECK_MESSAGE(contains(again.err, "0000 has already run against the simulator"), again.err);
  }
}

TEST_CASE("troupe-replica: one that has run with --data restarts only with --data") {
  const udp_simulator sim;
  const temp_directory data;
  REQUIRE(start(sim.arguments, data.path()).status == killed);
  CHECK(contains(start(sim.arguments).err, "Give it the same --data again"));
  CHECK(start(sim.arguments, data.path()).status == killed);
}

TEST_CASE("troupe-replica: a new socket on the same port is a new run") {
  auto arguments = udp_simulator().arguments;
  for (int runs = 0; runs < 20;) {
    const reopened_simulator sim(arguments);
    if (!sim.is_bound) { // another program has got the port
      arguments = udp_simulator().arguments;
      continue;
    }
    REQUIRE(start(arguments).status == killed);
    ++runs;
  }
}

TEST_CASE("troupe-sim gives troupe-replica a disk in a scenario with a restart") {
  const temp_directory dir;
  // All three replicas restart in turn, at once and without any write in between.
  const auto scenario =
      dir.write("restarts.json", R"({"replicas": 3, "lifetime": 4, "checks": "linearizability",
    "workload": [{"time": 0, "client": 0, "type": "put", "key": "k"}],
    "events": [{"time": 1, "type": "crash_non_leader"}, {"time": 1.001, "type": "restart"},
               {"time": 1.002, "type": "crash_non_leader"}, {"time": 1.003, "type": "restart"},
               {"time": 1.004, "type": "crash_non_leader"}, {"time": 1.005, "type": "restart"},
               {"time": 1.006, "type": "crash_leader"}, {"time": 1.007, "type": "restart"}]})");
  const auto result = simulate(dir, {scenario, "--seed", "1", "--runs", "4"});
  CHECK_MESSAGE(result.status == 0, result.out);
}

} // namespace troupe::test::replica_restart_test
