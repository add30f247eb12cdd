#pragma once
// Helpers for building and inspecting a replica's state machine.

#include "actors/replica.hpp"
#include "actors/router/exactly_once.hpp"
#include "testkit/check/history/from_command.hpp"

#include <string>
#include <vector>

namespace troupe::test {

inline actors::exactly_once empty_state() { return actors::exactly_once(actors::make_keyspace()); }

inline std::string apply(state_machine& state, const client_request& r) {
  return state.apply(r.command, {{1}, {1}, {}, r.id});
}

/// The value of a key; empty if the key does not exist.
inline std::string value_of(state_machine& state, std::string_view key) {
  return std::string(history::text_in(state.read({"GET", key}, {})).value_or(""));
}

inline std::string text_of(state_machine& state) {
  std::string text;
  state.begin_saving();
  while (!state.save_some(text, 1'000'000)) {
  }
  return text;
}

/// The snapshot of an empty state after applying the requests.
inline std::string state_after(const std::vector<client_request>& all) {
  auto state = empty_state();
  for (const auto& r : all)
    apply(state, r);
  return text_of(state);
}

} // namespace troupe::test
