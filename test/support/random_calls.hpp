#pragma once
// Calls the API of an in-process cluster in random order, with valid and invalid arguments.

#include "testkit/cluster/cluster_controls.hpp"
#include "testkit/cluster/simulation/simulation.hpp"

#include <doctest/doctest.h>

#include <cmath>
#include <cstdlib>
#include <sstream>

/// Adds `object.function(arguments...)` to the calls of a `random_caller`.
#define TROUPE_RANDOM_CALL(object, function, ...)                                                            \
  add(#function, [&] { (void)(object).function(__VA_ARGS__); })

namespace troupe::test {

/// The base of a class that owns a cluster, and adds its calls.
class random_caller {
 public:
  explicit random_caller(std::uint64_t seed) : seed_(seed), rng_(seed, 0) {}

  /// Runs `Caller(seed)` for many seeds. A refusal must name its call and have no effect, so a second run
  /// without the refused calls must end in the same state. Every call must succeed in some run.
  template <class Caller>
  static void check_seeds(std::uint64_t last_seed) {
    std::uint64_t seed = 1;
    const char* const range = std::getenv("TROUPE_API_SEEDS"); // such as 1-3000
    if (char dash = 0; range)
      std::istringstream(range) >> seed >> dash >> last_seed;
    std::map<std::string, bool> has_succeeded;
    for (; seed <= last_seed; ++seed) {
      INFO("replay with TROUPE_API_SEEDS=", seed, "-", seed);
      std::optional<Caller> first;
      try {
        first.emplace(seed);
      } catch (const testkit::usage_error& error) {
        CHECK_MESSAGE(std::string_view(error.what()).starts_with("option "), std::string(error.what()));
        continue;
      }
      Caller second(seed);
      second.run(first->run({}));
      CHECK(first->finish() == second.finish());
      for (const auto& call : first->calls_)
        has_succeeded[call.name] |= call.has_succeeded;
    }
    if (range)
      return;
    REQUIRE_FALSE(has_succeeded.empty());
    for (const auto& entry : has_succeeded)
      CHECK_MESSAGE(entry.second, entry.first, " never succeeded");
  }

 protected:
  using milliseconds = std::chrono::milliseconds;

  void add(std::string name, std::function<void()> make) {
    calls_.push_back({std::move(name), std::move(make)});
  }

  // ---- arguments

  template <class T>
  T one_of(std::initializer_list<T> choices) {
    return choices.begin()[rng_.below(choices.size())];
  }
  bool is_odd() { return rng_.bernoulli(0.12); }
  std::size_t number() { return is_odd() ? one_of<std::size_t>({0, 1'000, SIZE_MAX}) : 1 + rng_.below(4); }
  replica_id id() {
    return {is_odd() ? one_of<std::uint16_t>({3, 7, 0xC000, 0xFFFF}) : one_of<std::uint16_t>({0, 1, 2})};
  }
  std::vector<replica_id> some_ids() {
    std::vector<replica_id> ids(rng_.below(4));
    std::ranges::generate(ids, [this] { return id(); });
    return ids;
  }
  duration span() {
    return is_odd() ? one_of({duration::min(), duration(-1), duration(0), duration(1), duration::max()})
                    : milliseconds(one_of({1, 20, 500, 3'000}));
  }
  instant time_after(instant now) {
    return is_odd() ? one_of({never, instant{}, instant{duration::min()}})
                    : now + milliseconds(rng_.below(900));
  }
  std::int64_t rate() {
    return one_of<std::int64_t>({-1, 0, 10'000, 990'000, 1'010'000, 5'000'000, INT64_MAX});
  }
  double probability() {
    return is_odd() ? one_of({-0.1, 1.0, 10.0, std::nan("")}) : one_of({0.0, 0.0, 0.1});
  }
  testkit::link_quality quality() {
    return {probability(), probability(), span() / 100,           span() / 100,
            probability(), span(),        is_odd() ? number() : 0};
  }
  std::string text() { return is_odd() ? one_of<std::string>({"", "\xff ", std::string(70'000, 'x')}) : "k"; }
  command any_command() {
    return one_of<command>({{}, {"GET"}, {"GET", text()}, {"APPEND", "k", text()}, {text()}});
  }
  /// A function that makes one further call when it is first invoked.
  std::function<void()> callback() {
    if (is_odd())
      return nullptr;
    return [this, is_first = true]() mutable {
      if (std::exchange(is_first, false))
        make_call();
    };
  }
  /// Replaces the option in a few runs.
  template <class T>
  void vary(T& option, std::type_identity_t<T> value) {
    if (rng_.bernoulli(0.04))
      option = std::move(value);
  }
  void vary_size(std::size_t& option) { vary(option, one_of<std::size_t>({0, 1, 2'000, SIZE_MAX})); }

  // ---- what both kinds of cluster have

  template <class Options>
  Options common_options() {
    Options options{.seed = seed_};
    vary(options.replicas, one_of<std::size_t>({0, 1, 2, 5, 22, SIZE_MAX}));
    vary(options.network, quality());
    vary(options.client_network, quality());
    vary(options.clock_rates, std::vector(rng_.below(5), rate()));
    vary(options.clock_offsets, std::vector(rng_.below(5), span()));
    vary(options.storage_latency, span());
    vary(options.trace_file, one_of({"/dev/null", "/dev/full", "/"}));
    return options;
  }

  template <class Cluster>
  void add_time_and_clients(Cluster& cluster) {
    for (int weight = 0; weight < 5; ++weight) {
      TROUPE_RANDOM_CALL(cluster, run_for, span());
      TROUPE_RANDOM_CALL(cluster, start, id());
    }
    TROUPE_RANDOM_CALL(cluster, run_until, time_after(cluster.now()));
    add("run_until", [&] {
      const auto action = callback();
      const std::function condition = [&] { return action(), false; };
      cluster.run_until(action ? condition : nullptr, time_after(cluster.now()));
    });
    TROUPE_RANDOM_CALL(cluster, elect, span());
    TROUPE_RANDOM_CALL(cluster, schedule_at, time_after(cluster.now()), callback());
    TROUPE_RANDOM_CALL(cluster, put, text(), text());
    TROUPE_RANDOM_CALL(cluster, get, text());
    TROUPE_RANDOM_CALL(cluster, running, id());
    TROUPE_RANDOM_CALL(cluster, paused, id());
    TROUPE_RANDOM_CALL(cluster, has_converged, );
    TROUPE_RANDOM_CALL(cluster, members, id());
    TROUPE_RANDOM_CALL(cluster, core, id());
    TROUPE_RANDOM_CALL(cluster, state, id());
    TROUPE_RANDOM_CALL(cluster, history, );
    TROUPE_RANDOM_CALL(cluster, verify, );
  }

  template <class Cluster>
  void add_faults(Cluster& cluster) {
    TROUPE_RANDOM_CALL(cluster, crash, id());
    TROUPE_RANDOM_CALL(cluster, crash_leader, );
    TROUPE_RANDOM_CALL(cluster, shut_down, id());
    TROUPE_RANDOM_CALL(cluster, start_all, );
    TROUPE_RANDOM_CALL(cluster, pause, id());
    TROUPE_RANDOM_CALL(cluster, resume, id());
    TROUPE_RANDOM_CALL(cluster, isolate, some_ids());
    TROUPE_RANDOM_CALL(cluster, heal, );
    TROUPE_RANDOM_CALL(cluster, set_storage_latency, id(), span() / 100);
    TROUPE_RANDOM_CALL(cluster, wipe, id());
    TROUPE_RANDOM_CALL(cluster, fail_write, id(), number());
    TROUPE_RANDOM_CALL(cluster, clear_disk_faults, id());
    TROUPE_RANDOM_CALL(cluster, crash_in_write, id(), number());
    TROUPE_RANDOM_CALL(cluster, fail_reads, id());
    TROUPE_RANDOM_CALL(cluster, shrink_disk, id(), number());
    TROUPE_RANDOM_CALL(cluster, grow_disk, id());
    TROUPE_RANDOM_CALL(cluster, flip_bit, id(), rng_.below(UINT64_MAX));
    TROUPE_RANDOM_CALL(cluster, zero_log_tail, id());
    TROUPE_RANDOM_CALL(cluster, set_clock_rate, id(), rate());
    TROUPE_RANDOM_CALL(cluster, advance_clock, id(), span());
    TROUPE_RANDOM_CALL(cluster, set_clock_skew, id(), milliseconds(span().count()));
    TROUPE_RANDOM_CALL(cluster, transfer_leadership, cluster.leader().value_or(id()), id());
  }

  template <class Cluster>
  void add_reconfigurations(Cluster& cluster) {
    TROUPE_RANDOM_CALL(cluster, reconfigure, id(), {some_ids(), some_ids()});
    TROUPE_RANDOM_CALL(
        cluster, reconfigure, cluster.leader().value_or(id()),
        with_role({cluster.ids(), {}}, {id()}, static_cast<testkit::member_role>(rng_.below(3))));
  }

  void add_links(testkit::network_links& links) {
    TROUPE_RANDOM_CALL(links, set_quality, quality());
    TROUPE_RANDOM_CALL(links, set_quality, id(), id(), quality());
    TROUPE_RANDOM_CALL(links, set_client_quality, quality());
    TROUPE_RANDOM_CALL(links, quality, id(), id());
    TROUPE_RANDOM_CALL(links, cut, id(), id());
    TROUPE_RANDOM_CALL(links, cut, some_ids(), some_ids());
    TROUPE_RANDOM_CALL(links, cut_one_way, id(), id());
    TROUPE_RANDOM_CALL(links, heal_one_way, id(), id());
    TROUPE_RANDOM_CALL(links, heal, );
    TROUPE_RANDOM_CALL(links, is_cut, id(), id());
  }

  void add_internals(testkit::simulation& cluster) {
    TROUPE_RANDOM_CALL(cluster.loop(), step, );
    TROUPE_RANDOM_CALL(cluster.at(id(), "stall"), stall, static_cast<testkit::node_thread>(rng_.below(4)));
    TROUPE_RANDOM_CALL(cluster.at(id(), "end_stall"), end_stall,
                       static_cast<testkit::node_thread>(rng_.below(4)));
    TROUPE_RANDOM_CALL(cluster.at(id(), "after_steps"), after_steps, number(), callback());
    TROUPE_RANDOM_CALL(cluster.at(id(), "checksum"), checksum, );
    TROUPE_RANDOM_CALL(cluster, member_of, id());
    TROUPE_RANDOM_CALL(cluster, has_quorum_without, {id()});
    add("on_log", [&] { cluster.on_log([hook = callback()](auto&&...) { hook ? hook() : void(); }); });
    add("on_message",
        [&] { cluster.on_message([hook = callback()](auto&&...) { hook ? hook() : void(); }); });
  }

  /// Runs the cluster once more, and describes its state.
  template <class Cluster>
  std::string final_state(Cluster& cluster) {
    rng_ = {seed_, 0};
    cluster.start_all();
    cluster.run_for(std::chrono::seconds(3));
    const auto violations = cluster.verify().size();
    return fmt::format("{} steps and {} violations at {} ns", cluster.steps(), violations,
                       cluster.now().since_start.count());
  }

  std::uint64_t seed_;
  random_source rng_;

 private:
  struct api_call {
    std::string name;
    std::function<void()> make;
    bool has_succeeded = false;
  };

  /// Makes all calls of this seed but `skipped`, and returns the numbers of those that were refused.
  std::set<std::uint64_t> run(const std::set<std::uint64_t>& skipped) {
    constexpr std::uint64_t call_count = 120;
    std::set<std::uint64_t> refused;
    for (std::uint64_t call = 1; call <= call_count; ++call) {
      rng_ = {seed_, call};
      if (!skipped.contains(call) && !make_call())
        refused.insert(call);
    }
    return refused;
  }

  /// Returns false if the call was refused before it reached a replica.
  bool make_call() {
    auto& call = calls_[rng_.below(calls_.size())];
    INFO("in ", call.name);
    try {
      call.make();
      return call.has_succeeded = true;
    } catch (const testkit::usage_error& error) {
      const std::string message = error.what();
      CHECK_MESSAGE(message.starts_with(call.name + ": "), message);
      return call.name == "transfer_leadership" || call.name == "reconfigure";
    } catch (const std::exception& error) {
      FAIL_CHECK(std::string(error.what()));
      return true;
    }
  }

  std::vector<api_call> calls_;
};

} // namespace troupe::test
