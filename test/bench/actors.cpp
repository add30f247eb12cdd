// Compares the chaos runs of the configuration store in docs/examples with runs that have the same faults and
// the same mix of commands, but no actors. The two take turns, so that a busy machine slows both alike.

#include "config_clients.hpp"

#include <sys/resource.h>

#include <cstdio>
#include <cstdlib>

namespace {

using namespace cfg;
using options = troupe::testkit::typed_chaos_options<store>;

constexpr std::size_t runs_per_round = 20;

double user_seconds() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return static_cast<double>(usage.ru_utime.tv_sec) + static_cast<double>(usage.ru_utime.tv_usec) / 1e6;
}

double measure(options chosen, std::size_t round) {
  chosen.seed = 1 + round * runs_per_round;
  chosen.runs = runs_per_round;
  const auto start = user_seconds();
  if (const auto failure = troupe::testkit::run_chaos<store>(std::move(chosen)))
    throw std::runtime_error(failure->report);
  return user_seconds() - start;
}

/// A watcher sends a command too, because each request of a run without actors is one.
caf::behavior act_with_command(client_ptr client, const caf::actor& gateway, troupe::random_source& rng,
                               model& seen) {
  auto watching = act(client, gateway, rng, seen);
  if (watching)
    put_or_get(client, gateway, rng, seen);
  return watching;
}

} // namespace

int main(int argc, char** argv) try {
  const auto rounds = argc == 1 ? 10 : std::strtoul(argv[1], nullptr, 10);
  if (rounds == 0 || argc > 2) {
    std::printf("usage: scripts/bench actors [ROUNDS]    of %zu runs each; the default is 10\n",
                runs_per_round);
    return std::string_view(argv[1]) == "--help" ? 0 : 2;
  }
  const auto make_command = [seen = model()](troupe::random_source& rng) mutable {
    using any = troupe::testkit::any_command<store>;
    const auto key = rng.pick<std::string>({"colour", "size", "shape"});
    return rng.bernoulli(0.5) ? any(seen.next_put(key)) : any(get{key});
  };
  double without = 0, with = 0;
  for (std::size_t round = 0; round < rounds; ++round) {
    without += measure({.make_command = make_command}, round);
    with +=
        measure({.on_start = spawn_actors, .action = act_with_command, .final_check = check_watchers}, round);
  }
  std::printf(
      "%zu runs take %.2f s of user CPU time without actors, and %.2f s with them: %.2f of the speed\n",
      rounds * runs_per_round, without, with, without / with);
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
