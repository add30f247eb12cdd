// Each planted cause of a delay is named, in the trace of a cluster of nodes.

#include "test/support/process.hpp"
#include "testkit/check/trace/delays.hpp"
#include "testkit/cluster/doctest_fixture.hpp"
#include "testkit/cluster/node/node_cluster.hpp"

#include <fmt/format.h>

#include <fstream>

namespace troupe::test::delays_test {

using namespace std::chrono_literals;

namespace {

/// A request at the leader or at a follower.
struct scene {
  testkit::test_cluster& cluster;
  replica_id leader, follower, other, at;

  const testkit::tracked_request& submit(const std::string& name) {
    return cluster.request(cluster.submit(name == "GET" ? command{name, "k"} : command{name, "k", "v"},
                                          testkit::first_client, at));
  }
};

/// @param plant  causes the trouble, submits the request, and returns it with the text that its delay must
/// have
void check_cause(
    std::string_view stage,
    const std::function<std::pair<const testkit::tracked_request*, std::string>(scene&)>& plant) {
  for (const bool is_at_leader : {true, false}) {
    CAPTURE(is_at_leader);
    const temp_directory directory;
    std::string mid, expected;
    duration took{0};
    {
      testkit::test_cluster cluster({.trace_file = directory / "trace"});
      const auto leader = cluster.elect();
      auto others = cluster.ids();
      std::erase(others, leader);
      cluster.run_for(1s);
      scene planted{cluster, leader, others[0], others[1], is_at_leader ? leader : others[0]};
      const auto [request, text] = plant(planted);
      cluster.run_for(10s);
      std::tie(mid, expected, took) =
          std::tuple(request->mid, text, request->replied_at.value() - request->sent_at);
    }
    std::ifstream file(directory / "trace");
    const trace::timeline run({trace::read(std::string(std::istreambuf_iterator<char>(file), {}))});
    const trace::request_list all(run);
    const auto* const request = all.find("", mid);
    REQUIRE((request && request->has_latency()));
    CHECK(std::abs(request->latency() - took.count()) < 1'000);
    const auto longest = trace::delay_finder(run).explain(*request).at(0);
    CHECK_MESSAGE(longest.stage == stage, longest.text);
    CHECK_MESSAGE(longest.text.find(expected) != std::string::npos, longest.text, " lacks ", expected);
    CHECK(longest.ns > took.count() * 9 / 10);
    CHECK(took > 300ms);
  }
}

} // namespace

TEST_CASE("delays: the trace has the reply with which a node gives a request up") {
  const temp_directory directory;
  std::vector<std::string> mids;
  {
    testkit::test_cluster cluster({.trace_file = directory / "trace"});
    const auto leader = cluster.elect();
    cluster.run_for(1s);
    for (const auto id : cluster.ids())
      if (id != leader)
        cluster.crash(id);
    scene alone{cluster, leader, {}, {}, leader};
    for (const auto* const name : {"SET", "GET"})
      mids.push_back(alone.submit(name).mid);
    cluster.run_for(11s);
  }
  const trace::timeline run({trace::read(file_contents(directory / "trace"))});
  const trace::request_list all(run);
  for (const auto& mid : mids) {
    const auto* const request = all.find("", mid);
    REQUIRE((request && request->has_timed_failure()));
    CHECK(std::abs(request->latency() - duration(10s).count()) < 1'000'000);
    CHECK(request->decisive().text.starts_with("timed out: "));
    CHECK(request->decisive().text.ends_with("may still take effect") == (mid == mids.front()));
  }
}

TEST_CASE("delays: a slow apply, and a slow read") {
  check_cause("state_machine", [](scene& in) {
    in.cluster.set_call_times(in.at, {.apply = 800ms});
    return std::pair(&in.submit("SET"), "the state machine of " + to_string(in.at));
  });
  check_cause("state_machine", [](scene& in) {
    in.cluster.set_call_times(in.at, {.read = 800ms});
    return std::pair(&in.submit("GET"), "the state machine of " + to_string(in.at));
  });
}

TEST_CASE("delays: a slow request ahead in the queue") {
  for (const std::string ahead : {"GET", "SET"})
    check_cause("queue", [&](scene& in) {
      in.cluster.set_call_times(in.at, {.apply = 800ms, .read = 800ms});
      const auto mid = in.submit(ahead).mid;
      in.cluster.run_for(50ms);
      in.cluster.set_call_times(in.at, {});
      return std::pair(&in.submit("GET"),
                       "behind the request " + mid + ", in the state machine of " + to_string(in.at));
    });
}

TEST_CASE("delays: many requests ahead in the queue are one cause") {
  check_cause("queue", [](scene& in) {
    in.cluster.set_call_times(in.at, {.read = 10ms});
    for (int i = 0; i < 80; ++i)
      in.submit("GET");
    return std::pair(&in.submit("GET"), " more, in the state machine of " + to_string(in.at));
  });
}

TEST_CASE("delays: a backlog of writes that a follower applies in batches") {
  check_cause("queue", [](scene& in) {
    const auto reader = in.at == in.leader ? in.other : in.at;
    in.cluster.set_call_times(reader, {.apply = 4ms});
    in.at = in.leader;
    for (int i = 0; i < 200; ++i)
      in.submit("SET");
    in.cluster.run_for(50ms);
    in.at = reader;
    return std::pair(&in.submit("GET"), "in the state machine of " + to_string(reader));
  });
}

TEST_CASE("delays: a part of a backup") {
  check_cause("queue", [](scene& in) {
    in.cluster.set_call_times(in.at, {.save_part = 800ms});
    testkit::nodes_of(in.cluster).begin_backup(in.at);
    in.cluster.run_for(50ms);
    return std::pair(&in.submit("SET"), "behind a backup, in the state machine of " + to_string(in.at));
  });
}

TEST_CASE("delays: a write that waits for its number behind a backlog") {
  check_cause("queue", [](scene& in) {
    in.cluster.set_call_times(in.at, {.apply = 50ms});
    for (int i = 0; i < 80; ++i)
      in.submit("SET");
    return std::pair(&in.submit("SET"), "in the state machine of " + to_string(in.at));
  });
}

TEST_CASE("delays: a slow sync") {
  check_cause("sync", [](scene& in) {
    in.cluster.crash(in.other);
    in.cluster.set_storage_latency(in.at, 500ms);
    return std::pair(&in.submit("SET"), "the disk of " + to_string(in.at));
  });
}

TEST_CASE("delays: a slow link") {
  for (const std::string name : {"GET", "SET"})
    check_cause("link", [&](scene& in) {
      for (const auto to : in.cluster.ids())
        if (to != in.at)
          in.cluster.network().set_quality(in.at, to, testkit::link_quality{.delay = 400ms});
      return std::pair(&in.submit(name), "the link from " + to_string(in.at));
    });
}

TEST_CASE("delays: a read on a slow link, which also holds up the log") {
  check_cause("link", [](scene& in) {
    in.at = in.at == in.leader ? in.other : in.at;
    in.cluster.network().set_quality(in.at, in.leader, testkit::link_quality{.delay = 900ms});
    for (duration delay{0}; delay < 4s; delay += 10ms)
      in.cluster.schedule_at(in.cluster.now() + delay, [&cluster = in.cluster, leader = in.leader] {
        cluster.submit({"SET", "k", "v"}, testkit::first_client, leader);
      });
    return std::pair(&in.submit("GET"), "the link from " + to_string(in.at));
  });
}

TEST_CASE("delays: a paused process") {
  for (const bool pauses_leader : {true, false})
    check_cause("paused", [&](scene& in) {
      const auto victim = pauses_leader ? in.leader : in.follower;
      in.cluster.crash(in.other);
      in.cluster.pause(victim);
      in.cluster.schedule_at(in.cluster.now() + 500ms,
                             [&cluster = in.cluster, victim] { cluster.resume(victim); });
      return std::pair(&in.submit("SET"), to_string(victim) + " was paused");
    });
}

TEST_CASE("delays: an election") {
  for (const std::string name : {"GET", "SET"})
    check_cause("election", [&](scene& in) {
      in.cluster.pause(in.leader);
      in.at = in.at == in.leader ? in.other : in.at; // one of the two wins
      return std::pair(&in.submit(name), "the leader " + to_string(in.leader) + " was paused");
    });
}

TEST_CASE("delays: a real node that was silent while a message was on its way may have been paused") {
  // The message is sent at 0 ms, and handled at 140 ms. The receiver handles others at the given times.
  const auto cause_with_activity_at = [](const std::vector<std::int64_t>& times_ms) {
    std::string text = R"({"event":"header","format":4,"mode":"real","began":0})"
                       "\n";
    auto add = [&, id = 0](std::string_view replica, std::int64_t ms, int cause) mutable {
      text += fmt::format(R"({{"event":"message","id":{0},"cause":{1},"replica":"{2}","from":"transport",)"
                          R"("to":"network","type":"peer_events","sent":{3},"begin":{3},"end":{3}}})"
                          "\n",
                          ++id, cause, replica, (1'000 + ms) * 1'000'000);
    };
    add("0000", 0, 0);
    for (const auto ms : times_ms)
      add("0001", ms, 0);
    add("0001", 140, 1);
    const trace::timeline run({trace::read(text)});
    return trace::delay_finder(run).explain(run.records().back(), run.records().front().begin).at(0).text;
  };
  const std::string link = "the link from 0000 to 0001", either = link + ", or a short pause of 0001";
  CHECK(cause_with_activity_at({}) == either);
  CHECK(cause_with_activity_at({10, 139}) == either);
  CHECK(cause_with_activity_at({120}) == either); // it has then lost its core again
  CHECK(cause_with_activity_at({40, 80, 120}) == link);
}

} // namespace troupe::test::delays_test
