// Tests troupe-sim's emulation of the course's datagram, stream and seqpacket simulators.

#include "test/app/sim_support.hpp"

#include <csignal>
#include <doctest/doctest.h>
#include <fmt/format.h>

using namespace troupe::test;

namespace {

const std::vector<std::string> dialects{"datagram", "stream", "seqpacket"};

/// @param lifetime  seconds during which requests are sent, excluding start_wait and end_wait
std::string scenario(const std::string& dialect, double start, double lifetime, int requests) {
  const double end = 0.5;
  return fmt::format(R"({{"start_wait": {}, "end_wait": {}, "lifetime": {}, "requests": {}, "replicas": 5,
                         "mix": 0.3, "tests": {{"maximum_get_generation_fail_fraction": 1}}}})",
                     start, end, lifetime + (dialect == "seqpacket" ? start + end : 0), requests);
}

/// Runs a short scenario against replicas with the given fault; see faulty_replica.cpp.
outcome play(const std::string& dialect, const std::string& fault, double lifetime = 0.5, int requests = 60) {
  const scratch_folder folder;
  return simulate(folder, {"--transport", dialect, "--seed", "1", "--replica", folder.replica(fault),
                           folder.write("short.json", scenario(dialect, 1.5, lifetime, requests))});
}

} // namespace

TEST_CASE("correct replicas pass on every transport") {
  for (const auto& dialect : dialects) {
    CAPTURE(dialect);
    const auto o = play(dialect, "none");
    CAPTURE(o.out);
    CHECK(o.status == 0);
    CHECK(std::string(o.run()["transport"].GetString()) == dialect);
    CHECK(o.run()["total_msgs"].GetInt() == o.run()["puts"].GetInt() * 8);
    CHECK(o.run()["errors"].Empty());
  }
}

TEST_CASE("troupe-replica passes on every transport and leaves no socket files") {
  for (const auto& dialect : dialects) {
    CAPTURE(dialect);
    const scratch_folder folder;
    const auto o = simulate(
        folder, {"--real", "--transport", dialect, folder.write("short.json", scenario(dialect, 4, 1, 60))});
    CAPTURE(o.out);
    CHECK(o.status == 0);
    CHECK(o.run()["deaths"].Empty());
    CHECK_FALSE(fs::exists(folder.path("0000")));
  }
}

TEST_CASE("a hello over a Unix socket fails the run if a peer has not connected yet") {
  for (const auto& dialect : dialects) {
    CAPTURE(dialect);
    const auto o = play(dialect, "greets");
    CAPTURE(o.out);
    CHECK(o.status == (dialect == "datagram" ? 0 : 1));
    CHECK(o.failed("died: 0004 no connection") == (dialect != "datagram"));
  }
}

TEST_CASE("a replica that is not connected at its first delivery counts as dead") {
  for (const auto& dialect : dialects) {
    CAPTURE(dialect);
    const auto o = play(dialect, "nohello");
    CHECK(o.status == 1);
    CHECK(o.failed(dialect == "datagram" ? "died: 0004 no hello" : "died: 0004 no connection"));
  }
}

TEST_CASE("a replica that exits counts as dead on every transport") {
  for (const auto& dialect : dialects) {
    CAPTURE(dialect);
    CHECK(play(dialect, "dies").failed("died: 0000 exit: exited with status 3"));
  }
}

TEST_CASE("closing stdout counts as a death only on the datagram transport") {
  for (const auto& dialect : dialects) {
    CAPTURE(dialect);
    CHECK(play(dialect, "closes").failed("exit: closed its output") == (dialect == "datagram"));
  }
}

TEST_CASE("a replica that does not read loses datagrams, delays stream and hangs seqpacket") {
  const auto told = [](const std::string& dialect) {
    const auto o = play(dialect, "deaf", 1, 1000);
    CAPTURE(dialect);
    CAPTURE(o.out);
    CHECK(o.failed("the course simulator would hang: 0004 does not read") == (dialect == "seqpacket"));
    return o.complaints().count("0004 does not read") > 0;
  };
  CHECK_FALSE(told("datagram"));
  CHECK(told("stream"));
  CHECK(told("seqpacket"));
}

TEST_CASE("an oversized message is truncated by seqpacket and reassembled by stream") {
  for (const auto& dialect : dialects) {
    CAPTURE(dialect);
    const auto o = play(dialect, "long");
    CAPTURE(o.out);
    CHECK(o.status == (dialect == "seqpacket" ? 1 : 0));
    CHECK(o.failed("0000: garbage: not JSON") == (dialect == "seqpacket"));
  }
}

TEST_CASE("stale sockets are replaced, but sockets in use and other files are not") {
  const scratch_folder folder;
  const auto file = folder.write("long.json", scenario("stream", 600, 1, 60));
  const std::vector<std::string> play_stream{TROUPE_SIM,  "--transport",          "stream",
                                             "--replica", folder.replica("none"), file};
  simulator first(folder, {play_stream.begin() + 1, play_stream.end()});
  REQUIRE(first.await_replicas(5).size() == 5);
  const auto second = call(folder, play_stream, {.out = "second"});
  CHECK(second.status == 2);
  CHECK(second.err == "troupe-sim: socket 0000 in the working directory is in use by another simulator\n");
  first.signal(SIGKILL); // leaves stale sockets
  first.wait();
  REQUIRE(fs::exists(folder.path("0001")));
  const auto third = simulate(folder, {"--transport", "stream", "--replica", folder.replica("none"),
                                       folder.write("short.json", scenario("stream", 1.5, 0.5, 60))});
  CHECK(third.status == 0);
  folder.write("0002", "precious");
  const auto fourth = call(folder, play_stream);
  CHECK(fourth.status == 2);
  CHECK(fourth.err.starts_with("troupe-sim: 0002 already exists"));
  CHECK(contents(folder.path("0002")) == "precious");
  auto side_by_side = play_stream;
  side_by_side.insert(side_by_side.end(), {"--jobs", "2"});
  CHECK(call(folder, side_by_side).err.starts_with("troupe-sim: --transport stream requires --jobs 1"));
}
