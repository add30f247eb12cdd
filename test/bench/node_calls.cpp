// Times each call of a typed node, directly and through CAF, for features.py. Prints one line for each: its
// name, a tab, and seconds. The three nodes share this process, and the calls go to a follower.
//
//   bench_node_calls COUNT    so many values of 100 bytes, in a new directory below the current one

#include "troupe/caf.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>

#include <latch>
#include <print>

namespace {

struct put {
  std::uint64_t key = 0;
  std::string value = std::string(100, 'x');
  TROUPE_FIELDS("put", key, value);
};
struct get {
  std::uint64_t key = 0;
  TROUPE_FIELDS("get", key);
};
struct store {
  using commands = troupe::commands<put, get>;
  std::map<std::uint64_t, std::string> values;
  TROUPE_FIELDS("store", values);

  void apply(put cmd) { values[cmd.key] = std::move(cmd.value); }
  std::string read(const get& cmd) const { return values.at(cmd.key); }
};
using store_node = troupe::typed_node<store>;

/// Ends the program unless `work` returns true.
void measure(std::string_view name, const std::function<bool()>& work) {
  const auto start = std::chrono::steady_clock::now();
  if (!work()) {
    std::println(stderr, "bench_node_calls: {} has failed", name);
    std::_Exit(1);
  }
  std::println("{}\t{:.4f}", name, troupe::in_seconds(std::chrono::steady_clock::now() - start));
  std::fflush(stdout);
}

bool is_ok(const troupe::reply& result) { return result.outcome == troupe::outcome::ok; }

bool repeat(std::uint64_t count, const std::function<bool()>& call) {
  return std::ranges::all_of(std::views::iota(std::uint64_t{0}, count),
                             [&](std::uint64_t) { return call(); });
}

/// Counts the results of a burst.
struct burst {
  explicit burst(std::uint64_t count) : pending(static_cast<std::ptrdiff_t>(count)) {}
  void add(bool is_success) {
    failures += is_success ? 0 : 1;
    pending.count_down();
  }
  bool succeeds() {
    pending.wait();
    return failures == 0;
  }
  std::latch pending;
  std::atomic<int> failures = 0;
};

struct actor_burst : burst {
  explicit actor_burst(std::uint64_t count) : burst(count), unsent(count) {}
  troupe::typed_handle<store> handle{};
  std::uint64_t unsent;
};

template <class Command>
void ask_next(caf::event_based_actor* self, actor_burst* run) {
  if (run->unsent == 0)
    return;
  troupe::ask(self, run->handle, Command{--run->unsent}, std::chrono::minutes(10))
      .then([self, run](const troupe::result_of<store, Command>& result) {
        ask_next<Command>(self, run);
        run->add(result.has_value());
      });
}

template <class Command>
void ask_first(caf::event_based_actor* self, actor_burst* run, std::uint64_t in_flight) {
  for (; in_flight > 0; --in_flight)
    ask_next<Command>(self, run);
}

template <class Command, class... Freshness>
void measure_burst(std::string_view name, store_node& node, std::uint64_t count, Freshness... wanted) {
  measure(std::format("{}, futures", name), [&] {
    std::vector<std::future<troupe::result_of<store, Command>>> results;
    results.reserve(count);
    for (std::uint64_t key = 0; key < count; ++key)
      results.push_back(node.submit(Command{key}, wanted...));
    return std::ranges::all_of(results, [](auto& result) { return result.get().has_value(); });
  });
  measure(std::format("{}, callbacks", name), [&] {
    const auto results = std::make_shared<burst>(count);
    for (std::uint64_t key = 0; key < count; ++key)
      node.submit(Command{key}, wanted..., [results](const troupe::result_of<store, Command>& result) {
        results->add(result.has_value());
      });
    return results->succeeds();
  });
}

/// CAF searches all of an actor's pending requests for each response.
template <class Command>
void measure_actor(std::string_view name, store_node& node, std::uint64_t count) {
  for (const auto in_flight : {count, std::uint64_t{1'000}}) {
    actor_burst run(count);
    caf::actor_system_config config;
    caf::actor_system system(config);
    run.handle = troupe::spawn_handle(system, node);
    measure(std::format("{}, an actor, {} at once", name, in_flight == count ? "all" : "1,000"), [&] {
      system.spawn(ask_first<Command>, &run, in_flight);
      return run.succeeds();
    });
    run.handle = {};
  }
}

void measure_actors(store_node& node, std::uint64_t count) {
  measure_actor<put>("writes", node, count);
  measure_actor<get>("reads", node, count);
  caf::actor_system_config config;
  caf::actor_system system(config);
  const auto handle = troupe::spawn_admin_handle(system, node);
  const caf::scoped_actor self(system);
  measure("1 % as lone reads, an actor", [&] {
    return repeat(count / 100, [&] { return troupe::ask(self, handle, get{}).get().has_value(); });
  });
}

} // namespace

int main(int argc, char** argv) try {
  if (argc != 2)
    throw std::invalid_argument("usage: bench_node_calls COUNT");
  const std::uint64_t count = std::stoull(argv[1]);
  const std::filesystem::path directory = std::format("calls-{}", count), file = directory / "backup";
  std::map<std::string, store_node> nodes;
  for (const std::string name : {"a", "b", "c"})
    nodes.try_emplace(name, troupe::node_options{.application = "bench",
                                                 .name = name,
                                                 .initial_cluster = {{"a", "127.0.0.1:7191"},
                                                                     {"b", "127.0.0.1:7192"},
                                                                     {"c", "127.0.0.1:7193"}},
                                                 .data = directory / name,
                                                 .timeout = std::chrono::minutes(1),
                                                 .max_pending_bytes = 1 << 30});
  for (auto& [name, each] : nodes)
    if (!each.wait_until_ready())
      throw std::runtime_error(each.status().problem);
  const auto leader = nodes.at("a").status().leader;
  auto& node = nodes.at(leader == "a" ? "b" : "a");

  measure_burst<put>("writes", node, count);
  measure("writes, a stream", [&] {
    const auto puts = std::views::iota(std::uint64_t{0}, count) |
                      std::views::transform([](std::uint64_t key) { return put{key}; });
    return node.submit_stream(puts).executed == count;
  });
  measure_burst<get>("reads", node, count);
  measure_burst<get>("stale reads", node, count, troupe::freshness::stale);
  measure_actors(node, count);
  measure("1 % as lone reads",
          [&] { return repeat(count / 100, [&] { return node.submit(get{}).get().has_value(); }); });
  measure("1 % as with_state", [&] {
    return repeat(count / 100, [&] { return is_ok(node.with_state([](const store&) {}).get()); });
  });
  measure("1 % as status",
          [&] { return repeat(count / 100, [&] { return node.status().members.size() == 3; }); });
  measure("1 % as metrics, printed",
          [&] { return repeat(count / 100, [&] { return !to_prometheus(node.metrics()).empty(); }); });
  measure("snapshot", [&] { return is_ok(node.snapshot().get()); });
  measure("compare_states", [&] { return node.compare_states().get().all_agree(); });
  measure("backup", [&] { return is_ok(node.backup(file).get()); });
  measure("load_backup", [&] { return troupe::load_backup<store>(file, "bench")->values.size() == count; });
  measure("transfer_leadership", [&] { return is_ok(node.transfer_leadership().get()); });
  measure("remove_member", [&] { return is_ok(node.remove_member("c").get()); });
} catch (const std::exception& error) {
  std::println(stderr, "bench_node_calls: {}", error.what());
  return 2;
}
