#pragma once
// A state machine that is a plain struct, with structs as its commands. See docs/library.md.
//
//   struct add { std::int64_t amount; TROUPE_FIELDS("add", amount); };
//   struct get { TROUPE_FIELDS("get"); };
//
//   struct counter {
//     using commands = troupe::commands<add, get>;
//     std::int64_t total = 0;
//     TROUPE_FIELDS("counter", total);
//
//     void apply(const add& cmd) { total += cmd.amount; }
//     std::int64_t read(const get&) const { return total; }
//   };
//
// `apply` may take a `const troupe::apply_context&` too, and `read` a `const troupe::read_context&`. The
// state may also have these two functions:
//
//   void on_snapshot_loaded(troupe::log_index);   // as for `state_machine`
//   void on_upgrade(std::uint32_t version);       // before the first write of a version that changes its
//   fields
//
// `typed_node`, `typed_cluster` and `run_chaos` take such a struct. What this header declares is for the
// places that want a `state_machine` or a `command`.

#include "troupe/protocol/typed/basic_machine.hpp"
#include "troupe/protocol/typed/check.hpp"
#include "troupe/protocol/typed/describe.hpp"

#include <stdexcept>

namespace troupe {
namespace typed {

template <class State, class Command>
void run_handler(void* state, invocation& call) {
  Command cmd{};
  if (!call.begin(std::addressof(cmd)))
    return;
  if constexpr (std::is_void_v<reply_type<State, Command>>) {
    call_handler(*static_cast<State*>(state), std::move(cmd), call);
    call.finish(nullptr);
  } else {
    const auto& reply = call_handler(*static_cast<State*>(state), std::move(cmd), call);
    call.finish(std::addressof(reply));
  }
}

/// Returns the description of a state machine, which is built once, and never freed.
/// @throws std::invalid_argument if a name repeats, or a declared change is impossible
template <class State>
const program& program_of() {
  static const program* const described = [] -> const program* {
    if constexpr (mistake_in<State>)
      return nullptr; // the caller reports it
    else
      return []<class... Command>(type_list<Command...>) {
        return new program(
            build_type(describe<State>),
            {{&build_type(describe<Command>), &build_type(describe<reply_type<State, Command>>),
              !has_apply<State, Command>, run_handler<State, Command>}...});
      }(typename State::commands{});
  }();
  return *described;
}

template <class State, class Command>
const handler& handler_of() {
  return program_of<State>().handlers()[static_cast<std::size_t>(position_of<State, Command>())];
}

template <class State, class Command>
void require_read() {
  static_assert(!has_apply<State, Command>,
                "troupe: only a read can be stale. Submit a write without a freshness");
}

} // namespace typed

/// Makes a `state_machine` out of a struct. It saves and loads the state in one step.
template <class State>
class typed_machine final : public typed::basic_machine {
  static_assert(typed::report<typed::mistake_in<State>>::is_done);

 public:
  typed_machine() : basic_machine(typed::program_of<State>(), 1), state_() {}
  /// @param version  the fields that later versions add get their absent values at the first write of theirs
  explicit typed_machine(State initial, std::uint32_t version = 1)
      : basic_machine(typed::program_of<State>(), version), state_(std::move(initial)) {}

  State& state() { return state_; }
  const State& state() const { return state_; }

  void on_snapshot_loaded([[maybe_unused]] log_index index) override {
    if constexpr (requires { state_.on_snapshot_loaded(index); })
      state_.on_snapshot_loaded(index);
  }

 private:
  void* erased_state() override { return std::addressof(state_); }
  std::unique_ptr<basic_machine> make_empty() const override {
    return std::unique_ptr<basic_machine>(new typed_machine());
  }
  void take_state([[maybe_unused]] void* other) override {
    if constexpr (!typed::mistake_in<State>)
      typed::list_members<State>([&]<class Member, class Class>(std::string_view, Member Class::*field) {
        if constexpr (!typed::is_local<Member>)
          state_.*field = std::move(static_cast<State*>(other)->*field);
      });
  }
  void on_upgrade([[maybe_unused]] std::uint32_t version) override {
    if constexpr (requires { state_.on_upgrade(version); })
      state_.on_upgrade(version);
  }

  State state_;
};

/// A `state_machine_factory` for a struct.
template <class State>
std::unique_ptr<state_machine> make_typed_machine() {
  return std::unique_ptr<state_machine>(new typed_machine<State>());
}

/// The highest version that the changes of a state, its commands and their replies declare; otherwise 1.
template <class State>
std::uint32_t version_of() {
  static_assert(typed::report<typed::mistake_in<State>>::is_done);
  return typed::program_of<State>().version();
}

/// Returns the struct within a `typed_machine<State>`.
/// @throws std::invalid_argument for any other state machine
template <class State>
const State& state_of(const state_machine& machine) {
  if (const auto* const found = typed::basic_machine::running(machine, typed::program_of<State>()))
    return static_cast<const typed_machine<State>*>(found)->state();
  throw std::invalid_argument("the state machine is not a " + std::string(typed::name_in_source<State>()));
}

/// Returns any value that Troupe can store as one line for people, such as `{amount: 30, from: "ann"}`.
template <class T>
std::string show(const T& value) {
  static_assert(typed::report<typed::mistake_in_value<T>>::is_done);
  static const auto* const described = &typed::build_type(typed::describe<T>);
  return typed::show(*described, std::addressof(value));
}

/// Encodes a command of this state.
template <class State, class Command>
command encode_command(const Command& cmd) {
  static_assert(typed::report<typed::mistake_in<State>>::is_done);
  static_assert(typed::report<typed::mistake_in_submission<State, Command>>::is_done);
  return typed::handler_of<State, Command>().encode(std::addressof(cmd));
}

} // namespace troupe
