#pragma once
// Turns an exception of the user's state machine into an error that names the call, the place in the log, and
// the way out. The code that makes a call knows its name, and the code around that knows the rest.

#include "protocol/command.hpp"
#include "protocol/quote.hpp"
#include "protocol/types.hpp"

#include <cxxabi.h>
#include <fmt/format.h>

#include <cstdlib>
#include <exception>
#include <memory>
#include <stdexcept>

namespace troupe::actors {

/// A call of the state machine has thrown. What it has thrown is nested.
struct state_machine_error : std::runtime_error, std::nested_exception {
  explicit state_machine_error(const std::string& text, const std::nested_exception& thrown = {})
      : runtime_error(text), nested_exception(thrown) {}
};

/// Returns the message and the type of the exception that is being handled. Many messages, such as "stoul",
/// say little without their type.
inline std::string describe_current_exception() {
  const auto* const type = abi::__cxa_current_exception_type();
  const std::unique_ptr<char, decltype(&std::free)> name(
      type ? abi::__cxa_demangle(type->name(), nullptr, nullptr, nullptr) : nullptr, &std::free);
  const std::string_view type_name = name ? name.get() : "unknown";
  constexpr std::size_t max_bytes = 1'000;
  try {
    throw;
  } catch (const std::exception& error) {
    return fmt::format("{} ({})", printable(error.what(), max_bytes), type_name);
  } catch (const std::string& text) {
    return printable(text, max_bytes);
  } catch (const char* text) {
    return printable(text ? text : "null", max_bytes);
  } catch (...) {
    return fmt::format("an exception of the type {}", type_name);
  }
}

/// Makes one call of the state machine, and returns its result.
/// @throws state_machine_error
decltype(auto) call_state(std::string_view name, const auto& call) try { return call(); } catch (...) {
  throw state_machine_error(fmt::format("{} has thrown: {}", name, describe_current_exception()));
}

/// Returns the result of `work`. Passes the text of a `state_machine_error` from it through `explain`.
decltype(auto) explaining(const auto& explain, const auto& work) try {
  return work();
} catch (const state_machine_error& error) {
  throw state_machine_error(explain(error.what()), error);
}

inline std::string cannot_apply(const command& cmd, log_index index, std::string_view reason) {
  constexpr std::size_t max_command_bytes = 300;
  return fmt::format(
      "cannot execute the command at index {}, {}: {}. The command stays in the log, so every "
      "replay gets to it. Change apply so that it returns a reply for this command, and run that "
      "program on the same directory",
      index.value, printable(to_string(cmd), max_command_bytes), reason);
}

inline std::string cannot_load(log_index index, std::string_view reason) {
  return fmt::format("cannot load snapshot at index {}: {}. Run the program that has saved it, or mend this "
                     "one, on the same directory",
                     index.value, reason);
}

/// Does work that loads the snapshot with this index.
decltype(auto) loading_snapshot(log_index index, const auto& work) {
  return explaining([&](std::string_view reason) { return cannot_load(index, reason); }, work);
}

/// Does work that saves or hashes the state, while the log has been applied up to this index.
decltype(auto) saving_state(log_index index, const auto& work) {
  const auto explain = [&](std::string_view reason) {
    return fmt::format(
        "cannot save the state at index {}: {}. The directory has lost nothing. Mend the state "
        "machine, and start the node again",
        index.value, reason);
  };
  return explaining(explain, work);
}

} // namespace troupe::actors
