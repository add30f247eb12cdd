#pragma once
// Helpers for building and inspecting a replica's state machine, with or without `exactly_once`.

#include "actors/state/exactly_once.hpp"
#include "actors/state/key_value_store.hpp"

#include <string>
#include <vector>

namespace troupe::test {

/// The reply cache of troupe-replica.
inline constexpr auto course_limits = actors::for_course_protocol({.reply_overflow_bytes = 0});

inline actors::exactly_once empty_state(const actors::router_options& limits = course_limits) {
  return actors::exactly_once(actors::make_key_value_store, limits);
}

template <class State>
auto apply(State& state, const client_request& request) {
  return state.apply(request.command, {{1}, {1}, {}, request.id});
}

/// The value of a key; empty if the key does not exist.
template <class State>
std::string value_of(State& state, std::string_view key) {
  return state.read({"GET", key}, {});
}

inline std::string snapshot_data(snapshottable& state) { return serialize(state); }

/// The snapshot of an empty state after applying the requests.
inline std::string snapshot_after(const std::vector<client_request>& requests) {
  auto state = empty_state();
  for (const auto& request : requests)
    test::apply(state, request);
  return snapshot_data(state);
}

} // namespace troupe::test
