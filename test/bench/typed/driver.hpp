#pragma once
// What the two programs of `scripts/bench typed` share. It is compiled apart from them, so that their compile
// times are those of their state machines.

#include "actors/node/node.hpp"

namespace troupe::bench {

struct store_program {
  state_machine_factory make_state;
  /// Creates the node, and returns it with a function that submits a put, and says whether that has
  /// succeeded.
  using submit_put =
      std::function<void(std::string key, const std::string& value, std::function<void(bool)>)>;
  std::function<std::pair<std::shared_ptr<node>, submit_put>(node_options)> start;
  std::function<command(std::string key, std::string value)> put;
  std::function<command(std::uint32_t sensor, std::int64_t value)> record;
  std::function<command(std::uint32_t row, std::uint32_t column, std::uint64_t color)> paint;
};

/// Prints one line for each measurement: its name, a tab, and its value.
///
///   PROGRAM writes BYTES COUNT       on three nodes, in a new directory below the current one
///   PROGRAM SHAPE MEGABYTES ROUNDS   saves and loads a state of about that size
///
/// The shapes are `keys`, a map of strings; `samples`, a vector of structs; and `cells`, a map whose keys are
/// structs.
int run(int argc, char** argv, const store_program& program);

} // namespace troupe::bench
