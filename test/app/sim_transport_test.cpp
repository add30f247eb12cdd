// Tests troupe-sim's emulation of the course's datagram, stream and seqpacket simulators.

#include "test/app/sim_support.hpp"

#include <csignal>
#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::sim_transport_test {

namespace {

const std::vector<std::string> transports{"datagram", "stream", "seqpacket"};

/// @param lifetime  seconds during which requests are sent, excluding start_wait and end_wait
std::string scenario(const std::string& transport, double start, double lifetime, int requests) {
  const double end = 0.5;
  return fmt::format(R"({{"start_wait": {}, "end_wait": {}, "lifetime": {}, "requests": {}, "replicas": 5,
                         "mix": 0.3, "tests": {{"maximum_get_generation_fail_fraction": 1}}}})",
                     start, end, lifetime + (transport == "seqpacket" ? start + end : 0), requests);
}

/// Runs a short scenario against replicas with the given fault; see faulty_replica.cpp.
sim_result run_short_scenario(const std::string& transport, const std::string& fault, double lifetime = 0.5,
                              int requests = 60) {
  const temp_directory dir;
  return simulate(dir,
                  {"--real", "--transport", transport, "--seed", "1", "--replica", faulty_replica(dir, fault),
                   dir.write("short.json", scenario(transport, 1.5, lifetime, requests))});
}

} // namespace

TEST_CASE("correct replicas pass on every transport") {
  for (const auto& transport : transports) {
    CAPTURE(transport);
    const auto result = run_short_scenario(transport, "none");
    CAPTURE(result.out);
    CHECK(result.status == 0);
    CHECK(std::string(result.run()["transport"].GetString()) == transport);
    CHECK(result.run()["total_msgs"].GetInt() == result.run()["puts"].GetInt() * 8);
    CHECK(result.run()["errors"].Empty());
  }
}

TEST_CASE("troupe-replica passes on every transport and leaves no socket files") {
  for (const auto& transport : transports) {
    CAPTURE(transport);
    const temp_directory dir;
    const auto result = simulate(
        dir, {"--real", "--transport", transport, dir.write("short.json", scenario(transport, 4, 1, 60))});
    CAPTURE(result.out);
    CHECK(result.status == 0);
    CHECK(result.run()["deaths"].Empty());
    CHECK_FALSE(std::filesystem::exists(dir / "0000"));
  }
}

TEST_CASE("a hello over a Unix socket fails the run if a peer has not connected yet") {
  for (const auto& transport : transports) {
    CAPTURE(transport);
    const auto result = run_short_scenario(transport, "extra-hello");
    CAPTURE(result.out);
    CHECK(result.status == (transport == "datagram" ? 0 : 1));
    CHECK(result.failed("died: 0004 no connection") == (transport != "datagram"));
  }
}

TEST_CASE("a replica that is not connected at its first delivery counts as dead") {
  for (const auto& transport : transports) {
    CAPTURE(transport);
    const auto result = run_short_scenario(transport, "no-hello");
    CHECK(result.status == 1);
    CHECK(result.failed(transport == "datagram" ? "died: 0004 no hello" : "died: 0004 no connection"));
  }
}

TEST_CASE("a replica that exits counts as dead on every transport") {
  for (const auto& transport : transports) {
    CAPTURE(transport);
    CHECK(run_short_scenario(transport, "crashes").failed("died: 0000 exit: exited with status 3"));
  }
}

TEST_CASE("closing stdout counts as a death only on the datagram transport") {
  for (const auto& transport : transports) {
    CAPTURE(transport);
    CHECK(run_short_scenario(transport, "closes-stdout").failed("exit: closed its output") ==
          (transport == "datagram"));
  }
}

TEST_CASE("a replica that does not read loses datagrams, delays stream and hangs seqpacket") {
  const auto is_reported = [](const std::string& transport) {
    const auto result = run_short_scenario(transport, "never-reads", 3, 1000);
    CAPTURE(transport);
    CAPTURE(result.out);
    CHECK(result.failed("the course simulator would hang: 0004 does not read") == (transport == "seqpacket"));
    return result.errors().count("0004 does not read") > 0;
  };
  CHECK_FALSE(is_reported("datagram"));
  CHECK(is_reported("stream"));
  CHECK(is_reported("seqpacket"));
}

TEST_CASE("an oversized message is truncated by seqpacket and reassembled by stream") {
  for (const auto& transport : transports) {
    CAPTURE(transport);
    // Few requests, so that a busy machine still copies all the large messages in time.
    const auto result = run_short_scenario(transport, "oversized-message", 2, 20);
    CAPTURE(result.out);
    CHECK(result.status == (transport == "seqpacket" ? 1 : 0));
    CHECK(result.failed("0000: malformed message: too long for the transport") == (transport == "seqpacket"));
  }
}

TEST_CASE("stale sockets are replaced, but sockets in use and other files are not") {
  const temp_directory dir;
  const auto file = dir.write("long.json", scenario("stream", 600, 1, 60));
  const std::vector<std::string> stream_args{
      TROUPE_SIM, "--real", "--transport", "stream", "--replica", faulty_replica(dir, "none"), file};
  simulator first(dir, {stream_args.begin() + 1, stream_args.end()});
  REQUIRE(first.await_replicas(5).size() == 5);
  const auto second = run_process(dir, stream_args);
  CHECK(second.status == 2);
  CHECK(second.err == "troupe-sim: socket 0000 in the working directory is in use by another simulator\n");
  first.signal(SIGKILL); // leaves stale sockets
  first.wait();
  REQUIRE(std::filesystem::exists(dir / "0001"));
  const auto third =
      simulate(dir, {"--real", "--transport", "stream", "--replica", faulty_replica(dir, "none"),
                     dir.write("short.json", scenario("stream", 1.5, 0.5, 60))});
  CHECK(third.status == 0);
  dir.write("0002", "precious");
  const auto fourth = run_process(dir, stream_args);
  CHECK(fourth.status == 2);
  CHECK(fourth.err.starts_with("troupe-sim: 0002 already exists"));
  CHECK(file_contents(dir / "0002") == "precious");
  auto parallel_args = stream_args;
  parallel_args.insert(parallel_args.end(), {"--jobs", "2"});
  CHECK(run_process(dir, parallel_args).err.starts_with("troupe-sim: --transport stream requires --jobs 1"));
}

} // namespace troupe::test::sim_transport_test
