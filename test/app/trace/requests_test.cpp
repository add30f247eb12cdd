// The requests that are read from a trace are those that the clients have seen.

#include "app/sim/runs/actor_run.hpp"
#include "protocol/random_source.hpp"
#include "test/support/chaos.hpp"
#include "test/support/process.hpp"
#include "test/support/recorded_trace.hpp"
#include "testkit/check/trace/client_history.hpp"
#include "testkit/check/trace/delays.hpp"
#include "testkit/cluster/chaos/replica_chaos.hpp"
#include "testkit/cluster/test_cluster.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::requests_test {

using namespace std::chrono_literals;

namespace {

/// Also checks that the parts add up to the latency.
std::vector<trace::delay> delays_of(const trace::delay_finder& finder, const trace::request& asked) {
  auto delays = finder.explain(asked);
  std::int64_t sum = 0;
  for (const auto& part : delays)
    sum += part.ns;
  CHECK(sum == asked.latency());
  return delays;
}

/// Submits requests between random faults, and returns what the clients have seen.
std::deque<testkit::tracked_request> run_with_faults(testkit::test_cluster& cluster, std::uint64_t seed) {
  random_source rng(seed, 0);
  cluster.elect();
  for (int round = 0; round < 8; ++round) {
    const auto victim = rng.pick(cluster.ids());
    const auto fault = rng.below(3);
    for (int step = 0; step < 6; ++step) {
      const auto key = fmt::format("k{}", rng.below(2));
      cluster.submit(rng.bernoulli(0.5) ? command{"GET", key} : command{"SET", key, rng.hex_string(4)});
      cluster.run_for(std::chrono::microseconds(rng.bernoulli(0.5) ? rng.below(500) : rng.below(600'000)));
      if (step == 1)
        fault == 0 ? cluster.crash(victim) : fault == 1 ? cluster.pause(victim) : cluster.isolate({victim});
    }
    fault == 0 ? cluster.start(victim) : fault == 1 ? cluster.resume(victim) : cluster.heal();
  }
  cluster.run_for(15s);
  return cluster.requests();
}

void check_request(const testkit::tracked_request& seen, const trace::request& read,
                   const trace::delay_finder& finder) {
  constexpr std::int64_t max_tie_break_ns = 100; // a client's timestamps strictly increase
  CAPTURE(seen.mid);
  CHECK(read.attempts.size() == seen.attempts);
  CHECK(std::abs(read.began_at() - seen.sent_at.since_start.count()) < max_tie_break_ns);
  CHECK_FALSE(read.is_reply_untraced);
  REQUIRE((read.outcome() == trace::answer::ok) == seen.replied_at.has_value());
  if (!seen.replied_at)
    return;
  CHECK(std::abs(read.ended_at() - seen.replied_at->since_start.count()) < max_tie_break_ns);
  CHECK(read.decisive().text == seen.reply->value.value_or(""));
  if (const auto delays = delays_of(finder, read); !delays.empty())
    CHECK(delays.front().stage != "unexplained");
}

} // namespace

TEST_CASE("requests: have the attempts, times and replies that the clients of a cluster have seen") {
  for (std::uint64_t seed = 1; seed <= 1 + chaos_seeds() / 10; ++seed)
    for (const auto wire : {testkit::wire_format::node, testkit::wire_format::course_json}) {
      CAPTURE(seed);
      const bool has_nodes = wire == testkit::wire_format::node;
      CAPTURE(has_nodes);
      const temp_directory directory;
      testkit::cluster_options options{.seed = seed, .wire = wire, .trace_file = directory / "trace"};
      options.durable = !has_nodes;
      options.client_network.loss = has_nodes ? 0 : 0.1;
      std::deque<testkit::tracked_request> seen;
      {
        testkit::test_cluster cluster(options);
        seen = run_with_faults(cluster, seed);
      }
      const trace::timeline run({trace::read(file_contents(directory / "trace"))});
      const trace::request_list requests(run);
      const trace::delay_finder finder(run);
      CHECK(requests.all().size() == seen.size());
      for (const auto& tracked : seen) {
        const auto* const read = requests.find(to_string(tracked.client), tracked.mid);
        REQUIRE(read);
        check_request(tracked, *read, finder);
      }
    }
}

TEST_CASE("requests: those of a scenario are what its clients have counted, and no delay is unexplained") {
  for (std::uint64_t seed = 1; seed <= 1 + chaos_seeds() / 100; ++seed)
    for (const std::string name : {"crash-4", "partition-4", "advanced-4"}) {
      CAPTURE(seed);
      CAPTURE(name);
      memory_sink sink;
      trace::recorder recorder(sink);
      sim::run_observer observer;
      const auto scenario = std::make_shared<const course::scenario>(course::load_scenario(name));
      const auto counted =
          sim::run_actors({scenario, sim::run_mode::actors, seed}, observer, &recorder).stats;
      const auto run = load_trace(sink);
      const trace::request_list requests(run);
      const trace::delay_finder finder(run);
      std::uint64_t answered = 0, retries = 0;
      for (const auto& read : requests.all()) {
        retries += read.attempts.size() - 1;
        if (!read.has_latency())
          continue;
        ++answered;
        CHECK_MESSAGE(delays_of(finder, read).at(0).stage != "unexplained", read.attempts.front().mid);
      }
      CHECK(requests.all().size() == counted.gets + counted.puts);
      CHECK(answered == counted.gets_ok + counted.puts_ok);
      CHECK(retries == counted.retries);
    }
}

TEST_CASE("requests: in the history of a chaos run, each operation ends with an `ok` of a replica") {
  for (std::uint64_t seed = 1; seed <= 1 + chaos_seeds() / 10; ++seed) {
    CAPTURE(seed);
    memory_sink sink;
    trace::recorder recorder(sink);
    const auto result =
        testkit::chaos::run_schedule(testkit::chaos::generate_replica_schedule(seed), nullptr, &recorder);
    const auto run = load_trace(sink);
    std::map<std::string, std::int64_t> first_oks;
    for (const auto& record : run.records())
      for (const auto& reply : trace::replies_in(record))
        if (reply["type"].text == "client_ok")
          first_oks.try_emplace(reply["id"]["MID"].text, record.begin);
    const trace::request_list requests(run);
    for (const auto& op : trace::history_of(run, requests).observations) {
      const auto found = first_oks.find(op.id.mid);
      CHECK(op.return_time ==
            (found == first_oks.end() ? replay::observation::never_returned : found->second));
    }
    CHECK(std::cmp_equal(std::ranges::count(requests.all(), trace::answer::ok, &trace::request::outcome),
                         result.completed));
  }
}

TEST_CASE("requests: a node's reply counts although its thread has recorded it before the request") {
  const auto line = [](int at, std::string_view to, std::string_view type, std::string_view content) {
    return fmt::format(R"({{"event":"message","id":{0},"replica":"0000","from":"x","to":"{1}","type":"{2}",)"
                       R"("content":{3},"sent":{0},"begin":{0},"end":{0}}})"
                       "\n",
                       at, to, type, content);
  };
  const trace::timeline run({trace::read(
      R"({"event":"header","format":4,"mode":"real","replica":"0000"})"
      "\n" +
      line(9, "caller", "send_reply", R"({"reply":{"type":"client_ok","id":{"client":"0000","MID":"m"}}})") +
      line(2, "router", "submitted", R"({"list":[{"id":{"client":"0000","MID":"m"},"command":["X"]}]})"))});
  const trace::request_list requests(run);
  REQUIRE(requests.slowest());
  CHECK(requests.slowest()->latency() == 7);
}

TEST_CASE("requests: an idle actor that runs late is named") {
  const trace::timeline run({trace::read(R"({"event":"header","format":4,"mode":"real","replica":"0000"}
{"event":"message","id":1,"replica":"0000","from":"x","to":"router","type":"submitted","content":{"list":[{"id":{"client":"0000","MID":"m"},"command":["X"]}]},"sent":1,"begin":9000000,"end":9000001}
{"event":"message","id":2,"cause":1,"replica":"0000","from":"router","to":"caller","type":"send_reply","content":{"reply":{"type":"client_ok","id":{"client":"0000","MID":"m"}}},"sent":9000001,"begin":9000001,"end":9000001}
)")});
  const trace::request_list requests(run);
  REQUIRE(requests.slowest());
  CHECK(delays_of(trace::delay_finder(run), *requests.slowest()).at(0).text ==
        "the router actor of 0000 was idle, but did not run");
}

} // namespace troupe::test::requests_test
