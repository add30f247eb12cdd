#pragma once
// Helpers for building and inspecting a replica's state machine.

#include "actors/replica.hpp"
#include "actors/router/exactly_once.hpp"
#include "testkit/check/history/from_command.hpp"

#include <string>
#include <vector>

namespace troupe::test {

inline actors::exactly_once empty_state() { return actors::exactly_once(actors::make_keyspace()); }

inline std::string apply(state_machine& state, const client_request& request) {
  return state.apply(request.command, {{1}, {1}, {}, request.id});
}

/// The value of a key; empty if the key does not exist.
inline std::string value_of(state_machine& state, std::string_view key) {
  return std::string(history::bulk_payload(state.read({"GET", key}, {})).value_or(""));
}

inline std::string snapshot_data(state_machine& state) { return serialize(state); }

/// The snapshot of an empty state after applying the requests.
inline std::string snapshot_after(const std::vector<client_request>& requests) {
  auto state = empty_state();
  for (const auto& request : requests)
    apply(state, request);
  return snapshot_data(state);
}

} // namespace troupe::test
