#pragma once
// Lets a check of steps take the types of a struct.

#include "troupe/actors/node/typed_result.hpp"
#include "troupe/testkit/cluster/api/state_invariant.hpp"

#include <tuple>

namespace troupe::testkit {

/// Adapts a function to a `step_check`. It takes a command, its reply unless that is `void`, the `const
/// State&` before it, the one after it, and optionally the `wall_time`. It returns what is wrong, or nullopt.
/// It gets only the commands that it can take, so it may be a plain lambda, a generic one, or a struct with
/// overloads.
template <class State>
class check_of {
 public:
  check_of() = default;
  template <class Function>
  requires(!std::is_same_v<Function, check_of>) check_of(Function function) {
    [&]<class... Command>(typed::type_list<Command...>) {
      static_assert((takes<Function, Command>() || ...),
                    "troupe: a check must take a command, the reply of its handler, and the states before "
                    "and after, as in (const bid&, verdict, const auction& before, const auction& after)");
      check_ = [function = std::move(function)](const step& seen) mutable {
        const auto* const found = typed::program_of<State>().find(seen.command);
        std::optional<std::string> problem;
        ((found == &typed::handler_of<State, Command>() ? void(problem = run<Command>(function, seen))
                                                        : void()),
         ...);
        return problem;
      };
    }(typename State::commands{});
  }

  operator step_check() const { return check_; }

 private:
  template <class Function, class Command, class... Time>
  static constexpr bool takes_with() {
    using returned = typed::reply_type<State, Command>;
    if constexpr (std::is_void_v<returned>)
      return std::is_invocable_v<Function&, const Command&, const State&, const State&, Time...>;
    else
      return std::is_invocable_v<Function&, const Command&, const returned&, const State&, const State&,
                                 Time...>;
  }
  template <class Function, class Command>
  static constexpr bool takes() {
    return takes_with<Function, Command>() || takes_with<Function, Command, wall_time>();
  }

  template <class Command, class Function>
  static std::optional<std::string> run([[maybe_unused]] Function& function,
                                        [[maybe_unused]] const step& seen) {
    if constexpr (takes<Function, Command>()) {
      const auto result = decode_reply<State, Command>(seen.command, {outcome::ok, std::string(seen.reply)});
      if (!result) // the command was refused, and no handler has run
        return std::nullopt;
      Command cmd{};
      typed::handler_of<State, Command>().decode(seen.command, std::addressof(cmd));
      const auto call = [&](const auto&... returned) -> std::optional<std::string> {
        const auto &before = state_of<State>(seen.before), &after = state_of<State>(seen.after);
        if constexpr (takes_with<Function, Command>())
          return function(std::as_const(cmd), returned..., before, after);
        else
          return function(std::as_const(cmd), returned..., before, after, seen.time);
      };
      if constexpr (std::is_void_v<typed::reply_type<State, Command>>)
        return call();
      else
        return call(*result);
    }
    return std::nullopt;
  }

  step_check check_;
};

} // namespace troupe::testkit
