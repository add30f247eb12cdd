#pragma once
// troupe-sim play: serves the page of docs/playground.md. Each request brings a whole drill, so there is no
// state.

#include "app/program.hpp"

namespace troupe::sim {

void add_play_command(CLI::App& app);

} // namespace troupe::sim
