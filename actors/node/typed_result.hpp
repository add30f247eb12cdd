#pragma once
// What the caller of a typed command gets.

#include "troupe/actors/node/types.hpp"
#include "troupe/protocol/typed/machine.hpp"

#include <expected>
#include <optional>
#include <string>

namespace troupe {

TROUPE_ENUM(outcome, ok, no_effect, unknown);

/// Why a typed command has no reply.
struct failure {
  troupe::outcome outcome = outcome::unknown; ///< `no_effect` or `unknown`
  std::string message;                        ///< one sentence
  TROUPE_FIELDS("failure", outcome, message);
  bool operator==(const failure&) const = default;
};

/// What the handler of this command has returned, unless the outcome is not `ok`.
template <class State, class Command>
using result_of = std::expected<typed::reply_type<State, Command>, failure>;

namespace typed {
/// Decodes the reply into `value`, or says why there is none.
std::optional<failure> decode_reply(const handler& chosen, const command& sent, const reply& received,
                                    void* value);
/// Returns a function that fails for each command which the state machine would refuse.
/// @param has_reached  whether the cluster has this version
std::function<std::expected<void, std::string>(const command&)>
make_command_check(const handler& chosen, std::function<bool(std::uint32_t)> has_reached);
} // namespace typed

/// Decodes the reply to a command that `encode_command` has made.
template <class State, class Command>
result_of<State, Command> decode_reply(const command& sent, const reply& received) {
  result_of<State, Command> result;
  void* value = nullptr;
  if constexpr (!std::is_void_v<typed::reply_type<State, Command>>)
    value = std::addressof(*result);
  if (auto problem = typed::decode_reply(typed::handler_of<State, Command>(), sent, received, value))
    result = std::unexpected(std::move(*problem));
  return result;
}

/// The result of `load_backup<State>` and `load_directory<State>`, and the argument of `restore`.
template <class State>
struct typed_loaded_state : loaded_state {
  /// Takes a loaded `typed_machine<State>`, and makes the changes that later versions of `State` declare.
  /// @throws std::invalid_argument for any other state machine
  explicit typed_loaded_state(loaded_state loaded) : loaded_state(std::move(loaded)) {
    state_of<State>(*state);
    version = std::max(version, version_of<State>());
    static_cast<typed_machine<State>&>(*state).upgrade_to(version);
  }
  /// Replaces the state machine of `loaded`, which may be of any class, and keeps its position in the log.
  typed_loaded_state(loaded_state loaded, State converted) : loaded_state(std::move(loaded)) {
    version = std::max(version, version_of<State>());
    state = std::make_unique<typed_machine<State>>(std::move(converted), version);
  }

  State& operator*() const { return static_cast<typed_machine<State>&>(*state).state(); }
  State* operator->() const { return std::addressof(**this); }
};

namespace typed {

/// A callback takes the result of a command, and optionally the `reply`, which has its MID and its index.
template <class Callback, class State, class Command>
concept result_callback =
    std::is_invocable_v<Callback&, result_of<State, Command>> || std::is_invocable_v < Callback&,
        result_of<State, Command>,
const reply& > ;

/// Calls a `result_callback`.
template <class State, class Command, class Callback>
void deliver(Callback& on_result, const command& sent, const reply& received) {
  static_assert(
      result_callback<Callback, State, Command>,
      "troupe: the callback must take a troupe::result_of<State, Command>, which is a std::expected "
      "of the reply and a troupe::failure");
  if constexpr (std::is_invocable_v<Callback&, result_of<State, Command>>)
    on_result(troupe::decode_reply<State, Command>(sent, received));
  else if constexpr (result_callback<Callback, State, Command>)
    on_result(troupe::decode_reply<State, Command>(sent, received), received);
}

/// Completes the options of a node or a cluster for a struct.
/// @throws std::invalid_argument if `make_state` creates another state machine
template <class State, class Options>
Options with_program(Options options) {
  if (!options.make_state)
    options.make_state = make_typed_machine<State>;
  else if (const auto sample = options.make_state())
    state_of<State>(*sample);
  if (options.version != 0) // which is refused
    options.version = std::max(options.version, version_of<State>());
  return options;
}

/// Adapts a function of `const State&`, and optionally of the index.
template <class State, class Function>
state_function on_typed_state(Function function) {
  return [function = std::move(function)](const state_machine& machine,
                                          [[maybe_unused]] log_index index) mutable {
    if constexpr (std::is_invocable_v<Function&, const State&, log_index>)
      function(state_of<State>(machine), index);
    else
      function(state_of<State>(machine));
  };
}

} // namespace typed
} // namespace troupe
