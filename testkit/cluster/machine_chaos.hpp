#pragma once
// Tests a custom state machine with random commands, clusters and faults; see docs/library.md.
//
//   const auto failure = troupe::testkit::run_chaos({
//       .make_state = [] { return std::make_unique<counter>(); },
//       .make_command = [](troupe::random_source& rng) {
//         return troupe::command{rng.below(2) ? "ADD" : "GET"};
//       }});
//   if (failure)
//     std::puts(failure->report.c_str());

#include "troupe/actors/state/key_value_store.hpp"
#include "troupe/protocol/command.hpp"
#include "troupe/protocol/random_source.hpp"
#include "troupe/protocol/small_state_machine.hpp"
#include "troupe/testkit/cluster/api/actor_functions.hpp"
#include "troupe/testkit/cluster/api/state_invariant.hpp"
#include "troupe/testkit/cluster/api/usage_error.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace troupe::testkit {

/// What `run_chaos` tests, and how often.
struct chaos_options {
  state_machine_factory make_state;
  /// Returns a read or a write. For a seed to replay, it must use no other source of randomness. Each run
  /// calls a copy of it, so it may keep state in variables that it has captured by value.
  std::function<command(random_source&)> make_command{};
  /// These three are optional, and run your own CAF actors. Each run calls copies of them. With `action`,
  /// `make_command` is optional too; with both, each gets half of the requests.
  start_function on_start{};
  action_function action{};
  /// Runs when the faults have healed, the actions have ended or a minute has passed, and two more seconds
  /// have passed. Either has ended when it waits for no response and no timer.
  final_check_function final_check{};
  std::uint64_t seed = 1; ///< of the first run; incremented for each further run
  std::size_t runs = 100;
  /// Runs only these faults and requests of `seed`, once and without shrinking; see `chaos_failure::keep`.
  std::string keep{};
  /// Optional. A run that breaks it fails with the violation "custom invariant", and is shrunk like any
  /// other.
  state_invariant invariant{};
  step_check check{};        ///< likewise, with the violation "custom check"
  std::uint32_t version = 1; ///< of `make_state`; see `node_options`
  /// Optional. Most runs then begin with this program, and upgrade and downgrade nodes among their faults.
  state_machine_factory make_previous_state{};
  std::uint32_t previous_version = 1; ///< at most `version`
  /// The number of runs at a time; 0: one for each core. The result is the same. With more than 1, all the
  /// functions above and the state machines run on several threads, so they must share no variable.
  std::size_t jobs = 1;
  /// Optional. At the end, it gets a line for each command, which says how often that has had which reply.
  std::function<void(const std::string&)> on_summary{};
};

/// A run that has failed.
struct chaos_failure {
  std::uint64_t seed = 0;
  /// The faults and requests that remain after shrinking, such as "f3,r7-8". With "sequence:r8,r7", a single
  /// replica executes the requests in that order.
  std::string keep;
  std::string violation; ///< the first one of the shrunk run, as "invariant: details"
  /// The violation, the remaining faults and requests, and the options that replay them, in several lines.
  std::string report;
  std::string trace_file{}; ///< of the shrunk run; empty unless `TROUPE_TRACE_DIR` is set
};

/// Runs the state machine in random clusters of nodes, under random faults. Stops at the first run that
/// fails, and shrinks it. With your own actors, a failure that stays long may give way to a shorter one of
/// the same name from a later run. Returns nullopt if all runs pass. Exceptions from `make_state` and
/// `make_command` propagate. It is a failure too if runs with actions have executed no command at all. If
/// `TROUPE_TRACE_DIR` is set, each run leaves a trace there, and so does the shrunk one.
/// @throws usage_error if a function is missing, `runs` is 0, a version is invalid, `keep` is malformed, or
///         `test_cluster::submit` rejects a command
std::optional<chaos_failure> run_chaos(const chaos_options& options);

} // namespace troupe::testkit
