// A variant of `troupe-sim chaos` in which every run fails: one client waits for a request that exceeds
// the message size limit.

#include "app/command_line.hpp"
#include "app/sim/commands/chaos.hpp"

namespace {

using namespace troupe;

testkit::chaos::run_result run_with_oversized_request(const testkit::chaos::replica_schedule& schedule,
                                                      const testkit::chaos::event_logger& logger,
                                                      trace::recorder* recorder) {
  auto failing = schedule;
  testkit::chaos::planned_request request;
  request.client = {0xC000};
  request.to = no_replica;
  request.command = command{"SET", "k0", std::string(100'000, 'x')};
  // The run waits for a multiple of the longest retry interval, and longer still if a fault remains. Each
  // attempt adds 100 KB to the trace.
  request.retry = {.retry_after = std::chrono::milliseconds(1), .max_attempts = 1};
  failing.faults.clear();
  failing.requests.push_back(std::move(request));
  return testkit::chaos::run_schedule(failing, logger, recorder);
}

} // namespace

int main(int argc, char** argv) {
  return app::run_program("troupe-sim", 2, [&] {
    app::command_line parser("", "troupe-sim");
    int status = 0;
    sim::add_chaos_command(parser, status, run_with_oversized_request);
    std::string subcommand = "chaos";
    std::vector<char*> arguments(argv, argv + argc);
    arguments.insert(arguments.begin() + 1, subcommand.data());
    app::parse_command_line(parser, argc + 1, arguments.data());
    return status;
  });
}
