// A node admits what its timeout allows, and serves as before once an overload or an incident has passed.

#include "protocol/random_source.hpp"
#include "test/support/seeds.hpp"
#include "testkit/cluster/api/doctest_printing.hpp"
#include "testkit/cluster/test_cluster.hpp"

#include <cmath>

namespace troupe::test::node_admission_test {

using namespace std::chrono_literals;

namespace {

struct answers {
  int ok = 0, no_effect = 0, unknown = 0;
  int failed() const { return no_effect + unknown; }
};

/// The writes of some callers at one node.
struct load {
  replica_id at;
  std::size_t bytes = 1;
  bool is_on = true;
  int pending = 0;
  answers got{};
};

class loaded_nodes : public testkit::test_cluster {
 public:
  loaded_nodes(duration timeout, duration cost, std::size_t members = 3, std::uint64_t seed = 1)
      : test_cluster({.replicas = members, .seed = seed, .timeout = timeout}) {
    elect();
    run_for(1s);
    set_cost(cost);
  }

  void set_cost(duration cost) {
    for (const auto id : ids())
      set_call_times(id, {.apply = cost});
  }
  replica_id follower(std::size_t nth = 0) {
    auto others = ids();
    std::erase(others, elect());
    return others.at(nth);
  }

  load& burst(replica_id at, std::int64_t count, std::size_t bytes = 1) {
    auto& callers = loads_.emplace_back(at, bytes);
    for (; count > 0; --count)
      write(callers);
    return callers;
  }
  /// Writes arrive at a fixed rate, whatever becomes of them.
  load& arrivals(replica_id at, duration interval, std::size_t bytes = 1) {
    auto& callers = loads_.emplace_back(at, bytes);
    arrive(callers, interval);
    return callers;
  }
  /// Each caller writes again when it has its reply, and pauses first if that is a failure.
  load& waiting_callers(replica_id at, std::int64_t count, duration pause = 1ms) {
    auto& callers = loads_.emplace_back(at);
    for (; count > 0; --count)
      repeat(callers, pause);
    return callers;
  }

  answers observe(load& callers, duration length) {
    callers.got = {};
    run_for(length);
    return callers.got;
  }
  void finish(load& callers) {
    callers.is_on = false;
    REQUIRE(run_until([&] { return callers.pending == 0; }, now() + 1h));
  }

 private:
  void write(load& callers, std::function<void(outcome)> then = nullptr) {
    ++callers.pending;
    const auto on_reply = [&callers, then = std::move(then)](const reply& result) {
      --callers.pending;
      auto& [ok, no_effect, unknown] = callers.got;
      ++(result.outcome == outcome::ok ? ok : result.outcome == outcome::no_effect ? no_effect : unknown);
      if (then)
        then(result.outcome);
    };
    submit({"SET", "k", std::string(callers.bytes, 'x')}, on_reply, testkit::first_client, callers.at);
  }
  void arrive(load& callers, duration interval) {
    if (!callers.is_on)
      return;
    write(callers);
    schedule_at(now() + interval, [this, &callers, interval] { arrive(callers, interval); });
  }
  void repeat(load& callers, duration pause) {
    if (callers.is_on)
      write(callers, [this, &callers, pause](outcome result) {
        schedule_at(now() + (result == outcome::ok ? 0s : pause),
                    [this, &callers, pause] { repeat(callers, pause); });
      });
  }

  std::deque<load> loads_;
};

enum class incident { burst, overload, slow_commands, pause_of_others, restart_of_another, count };

void cause(incident kind, loaded_nodes& cluster, replica_id loaded, duration timeout, duration cost,
           random_source& rng) {
  auto others = cluster.ids();
  std::erase(others, loaded);
  const auto factor = static_cast<int>(2 + rng.below(9));
  const auto outage = std::min<duration>(timeout * factor / 5, 30s);
  if (kind == incident::overload) {
    auto& excess = cluster.arrivals(loaded, cost / factor);
    cluster.run_for(2 * timeout);
    cluster.finish(excess);
  } else if (kind == incident::slow_commands) {
    cluster.set_cost(cost * factor);
    cluster.run_for(2 * timeout);
    cluster.set_cost(cost);
  } else if (kind == incident::burst || others.empty()) {
    cluster.finish(cluster.burst(loaded, timeout * factor / 2 / cost));
  } else if (kind == incident::pause_of_others) {
    for (const auto id : others)
      cluster.pause(id);
    cluster.run_for(outage);
    for (const auto id : others)
      cluster.resume(id);
  } else {
    const auto victim = rng.pick(others);
    cluster.crash(victim);
    cluster.run_for(outage);
    cluster.start(victim);
  }
}

} // namespace

TEST_CASE("admission: after any incident, the cluster serves as it did before") {
  for (std::uint64_t seed = 1; seed <= seed_count(12); ++seed) {
    random_source rng(seed, 0);
    const auto timeout = std::chrono::duration_cast<std::chrono::milliseconds>(
        100ms * std::pow(6'000, static_cast<double>(rng.below(101)) / 100));
    const duration cost =
        std::min<duration>(duration(timeout) / static_cast<int>(20 + rng.below(130)), 900ms);
    loaded_nodes cluster(timeout, cost, rng.pick<std::size_t>({1, 3, 3, 5}), seed);
    const auto loaded = rng.pick(cluster.ids());
    const auto tenths = static_cast<int>(1 + rng.below(7));
    const bool do_callers_wait = rng.bernoulli(0.6);
    const auto kind = static_cast<incident>(rng.below(std::to_underlying(incident::count)));
    INFO("seed ", seed, ": a timeout of ", in_seconds(timeout), " s, writes of ", in_seconds(cost), " s, ",
         tenths, do_callers_wait ? " tenths of the timeout in waiting callers" : " tenths of the capacity",
         ", incident ", std::to_underlying(kind), "; replay with TROUPE_SEEDS=", seed);
    auto& usual = do_callers_wait ? cluster.waiting_callers(loaded, timeout * tenths / 10 / cost,
                                                            timeout / static_cast<int>(10 + rng.below(90)))
                                  : cluster.arrivals(loaded, cost * 10 / tenths);
    const auto period = std::max<duration>(timeout, 1s);
    const auto before = cluster.observe(usual, period);
    REQUIRE(before.failed() == 0);
    cause(kind, cluster, loaded, timeout, cost, rng);
    cluster.run_for(timeout + 5s); // the writes of the incident have had their answers for five seconds
    const auto after = cluster.observe(usual, period);
    CHECK(after.failed() == 0);
    CHECK(after.ok >= 0.8 * before.ok);
  }
}

TEST_CASE(
    "admission: an overload gets most of the capacity, and hardly any unknown outcome, at any timeout") {
  constexpr duration cost = 10ms;
  for (const duration timeout : {300ms, 1'000ms, 10'000ms})
    for (const int factor : {2, 10}) {
      INFO(in_seconds(timeout), " s, ", factor, " times the capacity");
      loaded_nodes cluster(timeout, cost);
      const auto length = 3s + 2 * timeout;
      auto& excess = cluster.arrivals(cluster.follower(), cost / factor);
      CHECK(cluster.observe(excess, length).ok >= length * 8 / 10 / cost);
      const auto ended_at = cluster.now();
      cluster.finish(excess);
      CHECK(cluster.now() - ended_at < 3s);
      CHECK(100 * excess.got.unknown <= excess.got.ok);
    }
}

TEST_CASE("admission: a short timeout also limits the bytes on a slow link") {
  loaded_nodes cluster(1s, 0s);
  cluster.network().set_quality(testkit::link_quality{.bandwidth = 2'500'000});
  auto& excess = cluster.arrivals(cluster.elect(), 4ms, 20'000);
  CHECK(cluster.observe(excess, 6s).ok >= 0.8 * 6 * 125);
  cluster.finish(excess);
  CHECK(100 * excess.got.unknown <= excess.got.ok);
}

TEST_CASE("admission: a burst that a slow link cannot carry is refused, and not left unknown") {
  loaded_nodes cluster(10s, 0s);
  const auto origin = cluster.follower();
  cluster.network().set_quality(origin, cluster.elect(), testkit::link_quality{.bandwidth = 125'000});
  cluster.finish(cluster.burst(origin, 20));
  auto& large = cluster.burst(origin, 300, 10'000);
  cluster.finish(large);
  CHECK(large.got.ok >= 70);
  CHECK(large.got.unknown == 0);
}

TEST_CASE("admission: callers that wait for their replies are not refused five seconds after an incident") {
  loaded_nodes cluster(10s, 10ms);
  const auto loaded = cluster.elect(), first = cluster.follower(0), second = cluster.follower(1);
  for (const duration pause : {1ms, 1'000ms}) {
    auto& callers = cluster.waiting_callers(loaded, 250, pause);
    REQUIRE(cluster.observe(callers, 5s).failed() == 0);
    SUBCASE("a pause of the others") {
      cluster.pause(first);
      cluster.pause(second);
      cluster.run_for(8s);
      cluster.resume(first);
      cluster.resume(second);
    }
    SUBCASE("a burst") { cluster.finish(cluster.burst(loaded, 3'000)); }
    SUBCASE("an overload") {
      auto& excess = cluster.arrivals(loaded, 2ms);
      cluster.run_for(15s);
      cluster.finish(excess);
    }
    cluster.run_for(5s);
    CHECK(cluster.observe(callers, 10s).failed() == 0);
    cluster.finish(callers);
  }
}

TEST_CASE("admission: cheap writes behind an expensive one are not refused") {
  loaded_nodes cluster(10s, 6'500ms);
  const auto loaded = cluster.follower();
  cluster.burst(loaded, 1);
  cluster.run_for(10ms);
  cluster.set_cost(100us);
  auto& cheap = cluster.burst(loaded, 100);
  cluster.finish(cheap);
  CHECK(cheap.got.ok == 100);
}

TEST_CASE("admission: a member that was away catches up under a full load, and its status shows that") {
  loaded_nodes cluster(10s, 20ms);
  const auto loaded = cluster.elect(), away = cluster.follower();
  auto& callers = cluster.waiting_callers(loaded, 25);
  bool restarts = false;
  SUBCASE("a pause") {}
  SUBCASE("a restart") { restarts = true; }
  cluster.run_for(2s);
  restarts ? cluster.crash(away) : cluster.pause(away);
  cluster.run_for(20s);
  restarts ? cluster.start(away) : cluster.resume(away);
  std::set<std::string> problems;
  for (int second = 0; second < 230; second += 10) {
    CHECK(cluster.observe(callers, 10s).ok >= 0.85 * 500);
    problems.insert(cluster.status(away).problem);
  }
  CHECK(problems.size() > 10);
  CHECK(cluster.status(away).problem == "");
  auto& own = cluster.burst(away, 1);
  CHECK(cluster.observe(own, 2s).ok == 1);
  CHECK(cluster.observe(callers, 10s).ok >= 0.99 * 500);
}

TEST_CASE("admission: a member that is slower for good, or hangs, gets no share of the others' time") {
  loaded_nodes cluster(10s, 20ms);
  SUBCASE("a fifth slower") { cluster.set_call_times(cluster.follower(), {.apply = 24ms}); }
  SUBCASE("it hangs") { cluster.set_call_times(cluster.follower(), {.apply = 1h}); }
  auto& callers = cluster.waiting_callers(cluster.elect(), 25);
  CHECK(cluster.observe(callers, 30s).ok >= 0.98 * 1'500);
}

} // namespace troupe::test::node_admission_test
