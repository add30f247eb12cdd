#pragma once
// Makes random commands out of their types.

#include "troupe/protocol/random_source.hpp"
#include "troupe/protocol/typed/machine.hpp"

namespace troupe::testkit {

/// @throws usage_error if it finds no value of a command that its `stored_as` accepts
command random_command(const typed::program& program, random_source& rng);

/// Any command of a state, for a function that returns commands of several types.
template <class State>
struct any_command {
  template <class Command>
  requires(!std::is_same_v<Command, any_command>) any_command(const Command& cmd)
      : encoded(encode_command<State>(cmd)) {}
  explicit any_command(command cmd) : encoded(std::move(cmd)) {}

  command encoded;
};

/// Returns a random command of a state. Its fields have few distinct values, so that commands conflict, and
/// now and then an extreme one.
template <class State>
any_command<State> random_command(random_source& rng) {
  static_assert(typed::report<typed::mistake_in<State>>::is_done);
  return any_command<State>(random_command(typed::program_of<State>(), rng));
}

} // namespace troupe::testkit
