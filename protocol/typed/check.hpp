#pragma once
// Turns the mistakes in a typed state machine into one compiler error each, which says what to change.

#include "troupe/protocol/typed/kinds.hpp"
#include "troupe/protocol/typed/program.hpp"

#include <string>
#include <string_view>

namespace troupe {

/// Lists the commands of a state: `using commands = troupe::commands<deposit, balance>;`.
template <class... Command>
using commands = typed::type_list<Command...>;

namespace typed {

/// The name of a type, as the compiler shows it.
template <class T>
constexpr std::string_view name_in_source() {
  const std::string_view signature = __PRETTY_FUNCTION__;
  const auto name = signature.substr(signature.find("T = ") + 4);
  return name.substr(0, name.contains(';') ? name.find(';') : name.size() - 1);
}

/// A mistake, unless `text` is empty. In the text, @ stands for the subject, and $ for the state.
struct mistake {
  std::string_view text{};
  std::string_view (*subject)() = nullptr;
  std::string_view field{};              ///< the innermost field that has the subject in it
  std::string_view (*owner)() = nullptr; ///< of that field
  std::string_view (*state)() = nullptr;
  bool is_in_reply = false; ///< to the command `owner`

  constexpr explicit operator bool() const { return !text.empty(); }
};

/// The text of a mistake. Its size is fixed, because GCC would build a `std::string` anew for each letter.
class mistake_text {
 public:
  constexpr explicit mistake_text(const mistake& found) {
    if (!found)
      return;
    append("troupe: ");
    if (!found.field.empty())
      append("in the field ", found.field, " of ", found.owner(), ": ");
    else if (found.is_in_reply)
      append("in the reply to ", found.owner(), ": ");
    for (const char letter : found.text)
      append(letter == '@' ? found.subject() : letter == '$' ? found.state() : std::string_view(&letter, 1));
  }
  constexpr const char* data() const { return letters_; }
  constexpr std::size_t size() const { return size_; }

 private:
  constexpr void append(auto... parts) {
    for (const auto part : {std::string_view(parts)...})
      for (std::size_t i = 0; i < part.size() && size_ < sizeof letters_; ++i)
        letters_[size_++] = part[i];
  }

  char letters_[1'000]{};
  std::size_t size_ = 0;
};

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wc++26-extensions" // both compilers accept a computed message in C++23 too
/// Fails to compile if there is a mistake, once for each.
template <const mistake& Found>
struct report {
  static constexpr mistake_text what_to_change{Found};
  static_assert(what_to_change.size() == 0, what_to_change);
  static constexpr bool is_done = true;
};
#pragma GCC diagnostic pop

template <class T>
constexpr std::string_view why_unsupported() {
  if (std::is_const_v<T>)
    return "@ cannot be loaded. Remove the const";
  if (is_local<T>)
    return "a troupe::local must be a member of the state itself";
  if (std::is_pointer_v<T> || requires { typename T::element_type; })
    return "@ points to memory that the other nodes lack. Store the value itself, or wrap a member of the "
           "state that is not replicated in troupe::local";
  if (requires { typename T::hasher; })
    return "@ iterates in another order after a load. Use std::map or std::set";
  if (std::is_array_v<T>)
    return "@ cannot be stored. Use std::array";
  if (std::is_enum_v<T>)
    return "@ needs a list of its enumerators. Write TROUPE_ENUM(@, first, second, ...); in its namespace";
  if (requires { typename T::clock; })
    return "@ means another time on each node. Use troupe::wall_time, as in context.time";
  if (requires(T view) { view.remove_prefix(0); })
    return "@ does not own its bytes. Use std::string";
  if (std::is_class_v<T> && !name_in_source<T>().starts_with("std::"))
    return "@ needs a list of its fields. Add a public TROUPE_FIELDS(\"name\", first, second, ...); to it, "
           "or specialize troupe::stored_as";
  return "@ cannot be stored. Use another type, specialize troupe::stored_as, or wrap a member of the state "
         "that is not replicated in troupe::local";
}

/// Whether the compiler can tell that the list of a struct lacks a member.
template <class T>
constexpr bool lacks_a_member() {
  std::size_t count = 0, max_bytes = std::is_polymorphic_v<T> ? sizeof(void*) : 0;
  list_members<T>([&]<class Member, class Class>(std::string_view, Member Class::*) {
    ++count;
    max_bytes += (sizeof(Member) + alignof(T) - 1) / alignof(T) * alignof(T);
  });
#if __cpp_impl_reflection
  return count < [] consteval { return all_fields_of(^^T).size(); }
  ();
#else
  if constexpr (requires { T::template troupe_member_count<T>(); })
    if (count < T::template troupe_member_count<T>())
      return true;
  return !std::is_empty_v<T> && max_bytes < sizeof(T);
#endif
}

template <class Member, class Class>
Class declaring_class(Member Class::*);

/// Whether a class derives from a standard container, and has members of its own.
template <class T>
constexpr bool extends_a_container() {
  if constexpr (requires { declaring_class(&T::clear); }) {
    using container = decltype(declaring_class(&T::clear));
    if constexpr (sizeof(T) > sizeof(container))
      return name_in_source<container>().starts_with("std::");
  }
  return false;
}

/// @tparam Outer  the types around it, which ends the search in a type that contains itself
template <class T, bool IsState, class... Outer>
constexpr mistake check_type() {
  if constexpr ((std::is_same_v<T, Outer> || ...) || std::is_void_v<T>) {
    return {};
  } else if constexpr (!is_supported<T>) {
    return {why_unsupported<T>(), name_in_source<T>};
  } else if constexpr (kind_of<T>::what == kind::record) {
    if (lacks_a_member<T>())
      return {"the TROUPE_FIELDS of @ lacks a member. List all of them, also a troupe::local",
              name_in_source<T>};
    mistake found;
    list_members<T>([&]<class Member, class Class>(std::string_view name, Member Class::*) {
      if constexpr (!IsState || !is_local<Member>)
        if (!found) {
          found = check_type<Member, false, T, Outer...>();
          if (found && found.field.empty())
            found.field = name, found.owner = name_in_source<T>;
        }
    });
    if (!found && !std::is_default_constructible_v<T>)
      return {"@ needs a default constructor, because Troupe loads into a new object", name_in_source<T>};
    return found;
  } else if constexpr (kind_of<T>::what == kind::converted && !std::is_default_constructible_v<T>) {
    return {"@ needs a default constructor, because Troupe loads into a new object", name_in_source<T>};
  } else if constexpr (kind_of<T>::what != kind::converted && extends_a_container<T>()) {
    return {"only the items of @ would be stored. Make its container a member instead of a base class",
            name_in_source<T>};
  } else {
    return []<class... Part>(type_list<Part...>) {
      mistake found;
      std::ignore = ((found = check_type<Part, false, T, Outer...>()) || ...);
      return found;
    }(typename kind_of<T>::parts{});
  }
}

template <class State, class Command>
concept has_apply = requires(State& state, const apply_context& context) {
  state.apply(std::declval<Command>(), context);
}
|| requires(State& state) { state.apply(std::declval<Command>()); };

template <class State, class Command>
concept has_read = requires(State& state, const read_context& context) {
  state.read(std::declval<Command>(), context);
}
|| requires(State& state) { state.read(std::declval<Command>()); };

/// Calls the handler of a command.
template <class State, class Command>
decltype(auto) call_handler(State& state, Command&& cmd, const invocation& call) {
  if constexpr (requires { state.apply(std::forward<Command>(cmd), *call.write); })
    return state.apply(std::forward<Command>(cmd), *call.write);
  else if constexpr (requires { state.apply(std::forward<Command>(cmd)); })
    return state.apply(std::forward<Command>(cmd));
  else if constexpr (requires { std::as_const(state).read(std::forward<Command>(cmd), call.read); })
    return std::as_const(state).read(std::forward<Command>(cmd), call.read);
  else if constexpr (requires { std::as_const(state).read(std::forward<Command>(cmd)); })
    return std::as_const(state).read(std::forward<Command>(cmd));
}

/// What a state replies to a command.
template <class State, class Command>
using reply_type = std::remove_cvref_t<decltype(call_handler(std::declval<State&>(), std::declval<Command>(),
                                                             std::declval<const invocation&>()))>;

template <class State, class Command>
constexpr mistake check_command() {
  const auto about_it = [](std::string_view text) { return mistake{text, name_in_source<Command>}; };
  if constexpr (constexpr auto found = check_type<Command, false>())
    return found;
  else if constexpr (kind_of<Command>::what != kind::record)
    return about_it("the command @ must be a struct");
  else if constexpr (has_apply<State, Command> && has_read<State, Command>)
    return about_it("$ has both an apply and a read for @. Remove one of them");
  else if constexpr (has_read<State, Command> && !has_read<const State, Command>)
    return about_it("the read of $ for @ must be const. If it changes the state, name it apply");
  else if constexpr (!has_apply<State, Command> && !has_read<State, Command>)
    return about_it(
        "$ has no public handler for @. Add apply(const @&) or read(const @&) const. Their optional "
        "second argument is a const troupe::apply_context&, or a const troupe::read_context&");
  else {
    auto in_reply = check_type<reply_type<State, Command>, false>();
    if (in_reply.field.empty())
      in_reply.is_in_reply = true, in_reply.owner = name_in_source<Command>;
    return in_reply;
  }
}

template <class State>
concept lists_commands = requires {
  []<class... Command>(type_list<Command...>) {}(typename State::commands{});
};

template <class State>
constexpr mistake check_state() {
  mistake found;
  if constexpr (std::is_base_of_v<state_machine, State>)
    found = {"$ is a state machine with strings. Use troupe::node and test_cluster for it"};
  else if constexpr (!lists_commands<State>)
    found = {"$ needs a public list of its commands: using commands = troupe::commands<first, second, ...>;"};
  else if (found = check_type<State, true>(); !found)
    [&]<class... Command>(type_list<Command...>) {
      std::ignore = ((found = check_command<State, Command>()) || ...);
    }(typename State::commands{});
  found.state = name_in_source<State>;
  return found;
}

template <class State>
inline constexpr mistake mistake_in = check_state<State>();
template <class T>
inline constexpr mistake mistake_in_value = check_type<T, true>();

/// Returns the position of a command in its state's list, or -1.
template <class State, class Command>
constexpr int position_of() {
  if constexpr (lists_commands<State>)
    return []<class... Listed>(type_list<Listed...>) {
      int position = 0;
      return ((std::is_same_v<Command, Listed> || (++position, false)) || ...) ? position : -1;
    }(typename State::commands{});
  else
    return 0; // `check_state` reports that
}

template <class State, class Command>
inline constexpr mistake mistake_in_submission =
    position_of<State, Command>() >= 0
        ? mistake{}
        : mistake{.text = "@ is not a command of $. Add it to its troupe::commands<...>",
                  .subject = name_in_source<Command>,
                  .state = name_in_source<State>};

} // namespace typed
} // namespace troupe
