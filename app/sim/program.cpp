#include "app/sim/program.hpp"

#include "app/command_line.hpp"
#include "app/sim/commands/chaos.hpp"
#include "app/sim/commands/diagnose.hpp"
#include "app/sim/commands/drill_command.hpp"
#include "app/sim/commands/runner.hpp"
#include "app/sim/options.hpp"
#include "app/sim/play/playground.hpp"

namespace troupe::sim {

int run_simulator(int argc, char** argv) {
  return app::run_program("troupe-sim", bad_input, [&] {
    app::command_line app(
        "Grades replicas of a key-value store as the course's simulator does, and replays, shrinks and "
        "explains their failures.",
        "troupe-sim");
    int status = all_passed;
    add_diagnose_command(app, status);
    add_chaos_command(app, status);
    add_drill_command(app, status);
    add_play_command(app);
    const auto options = parse_options(app, argc, argv);
    return options ? simulate(*options) : status;
  });
}

} // namespace troupe::sim
