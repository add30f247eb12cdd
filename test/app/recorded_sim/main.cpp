// troupe-sim with a recording in the place of the replica processes:
//
//   recorded_sim FILE ARGUMENT...
//
// The arguments are those of troupe-sim, and must include `--jobs 1`, so that the runs keep their order. If
// TROUPE_RECORD is set, the processes do run, and FILE is written. The exit status is 3 if FILE is missing or
// does not fit the runs.

#include "app/sim/program.hpp"
#include "app/sim/runs/cluster_starter.hpp"
#include "test/app/recorded_sim/taped_cluster.hpp"

#include <cstdlib>
#include <utility>

int main(int argc, char** argv) {
  using namespace troupe;
  if (argc < 2)
    test::give_up("usage: recorded_sim FILE ARGUMENT...");
  static const bool is_recording = std::getenv("TROUPE_RECORD") != nullptr;
  static test::tape events;
  const std::filesystem::path file = std::exchange(argv[1], argv[0]);
  if (!is_recording)
    events.load(file);
  sim::cluster_starter = [](sim::process_config config,
                            sim::process_listener& listener) -> std::unique_ptr<sim::process_cluster> {
    return std::make_unique<test::taped_cluster>(std::move(config), listener, events, is_recording);
  };
  const int status = sim::run_simulator(argc - 1, argv + 1);
  if (is_recording)
    events.save(file);
  else if (events.read().kind != 0)
    test::give_up("the recording has further runs");
  return status;
}
