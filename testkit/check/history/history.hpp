#pragma once
// A history of client operations on a key-value store: the input of the linearizability checker.

#include "troupe/protocol/library_layout.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::history {

enum class operation_kind { get, put, append, cas, erase };

/// The name in the native history format: get, put, append, cas, delete.
std::string_view to_string(operation_kind kind);

/// Corresponds to Jepsen's :ok, :fail and :info.
enum class completion {
  ok,      ///< took effect atomically between call and return
  refused, ///< definitely had no effect
  unknown  ///< no reply: may take effect at any time after the call, or never
};

std::string_view to_string(completion completion_type);

/// One client request. Each key is modelled as a string register; a missing or deleted key holds "".
struct operation {
  std::string client; ///< used only in messages
  std::string id;     ///< request ID, used only in messages; may be empty
  operation_kind kind = operation_kind::get;
  std::string key;
  std::string value;            ///< argument of put and append; new value of cas
  std::string expected;         ///< cas only
  std::int64_t call_time = 0;   ///< nanoseconds or any other monotonic counter
  std::int64_t return_time = 0; ///< at least `call_time`; ignored if the completion is unknown
  history::completion completion = history::completion::unknown;
  /// The value returned by a get, or the current value if reported by a write that was not applied.
  std::optional<std::string> result;
  /// False if a cas comparison failed, or if the reply to another write says that nothing changed.
  bool applied = true;
  std::size_t line = 0; ///< 1-based source line; 0 if not read from a file
  bool operator==(const operation&) const = default;
};

/// May be in any order. If one operation returns at the exact time another is called, they are concurrent.
using operations = std::vector<operation>;

/// Appends a put that precedes all operations, for each of their keys whose initial value is not empty.
/// @param client  where the values come from, for messages
void add_initial_puts(operations& history, const std::string& client,
                      const std::function<std::string(const std::string& key)>& initial_value);

/// Whether the operation is known to have had no effect: it was refused, or not applied.
bool has_failed(const operation& op);

/// The return time, or INT64_MAX if the completion is unknown.
std::int64_t latest_effect_time(const operation& op);

/// The sequential model (Porcupine's Step). Returns the value after `op`, or nullopt if its result is
/// illegal.
/// @param state  the value before `op`; empty for a missing key
std::optional<std::string> value_after(const operation& op, const std::string& state);

} // namespace troupe::history
