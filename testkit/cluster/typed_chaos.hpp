#pragma once
// Tests a struct with random commands, clusters and faults; see docs/library.md.
//
//   if (const auto failure = troupe::testkit::run_chaos<counter>({.runs = 100}))
//     std::puts(failure->report.c_str());

#include "troupe/testkit/cluster/api/typed_commands.hpp"
#include "troupe/testkit/cluster/machine_chaos.hpp"
#include "troupe/testkit/cluster/typed_cluster.hpp"

namespace troupe::testkit {

/// All are optional. `chaos_options` describes those without a comment.
template <class State>
struct typed_chaos_options {
  /// Must create a `typed_machine<State>`.
  state_machine_factory make_state{};
  /// Without an `action`, the default is `random_command<State>`.
  std::function<any_command<State>(random_source&)> make_command{};
  start_function on_start{};
  action_function action{};
  final_check_function final_check{};
  std::uint64_t seed = 1;
  std::size_t runs = 100;
  std::string keep{};
  /// Returns what is wrong with the state, or nullopt. It can be a member function, as in `&bank::audit`.
  std::function<std::optional<std::string>(const State&)> invariant{};
  check_of<State> check{};
  std::uint32_t version = 1; ///< raised to the highest one that the types declare
  /// With the struct `Previous`, these two default to that.
  state_machine_factory make_previous_state{};
  std::uint32_t previous_version = 1;
  std::size_t jobs = 1;
  std::function<void(const std::string&)> on_summary{};
};

/// Like `run_chaos` for a `state_machine`.
/// @tparam Previous  the struct of the previous program. Most runs then begin with it, and upgrade and
///   downgrade nodes among their faults
template <class State, class Previous = void>
std::optional<chaos_failure> run_chaos(typed_chaos_options<State> options = {}) {
  static_assert(typed::report<typed::mistake_in<State>>::is_done);
  options = typed::with_program<State>(std::move(options));
  chaos_options untyped{.make_state = options.make_state,
                        .make_command = [](random_source& rng) { return random_command<State>(rng).encoded; },
                        .on_start = options.on_start,
                        .action = options.action,
                        .final_check = options.final_check,
                        .seed = options.seed,
                        .runs = options.runs,
                        .keep = options.keep,
                        .invariant = options.invariant ? invariant_of<State>(options.invariant) : nullptr,
                        .check = options.check,
                        .version = options.version,
                        .make_previous_state = options.make_previous_state,
                        .previous_version = options.previous_version,
                        .jobs = options.jobs,
                        .on_summary = options.on_summary};
  if constexpr (!std::is_void_v<Previous>) {
    if (!untyped.make_previous_state)
      untyped.make_previous_state = make_typed_machine<Previous>;
    untyped.previous_version = std::max(untyped.previous_version, version_of<Previous>());
    untyped.make_command = [](random_source& rng) {
      return rng.bernoulli(0.5) ? random_command<State>(rng).encoded : random_command<Previous>(rng).encoded;
    };
  }
  if (options.make_command)
    untyped.make_command = [make = options.make_command](random_source& rng) { return make(rng).encoded; };
  else if (options.action)
    untyped.make_command = nullptr;
  return run_chaos(untyped);
}

} // namespace troupe::testkit
