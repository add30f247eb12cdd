#pragma once
// The content of a trace record, as a tree. It is parsed only when a tool asks for it.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::trace {

/// Values are traversed recursively, so unbounded nesting would overflow the stack. Real records stay below
/// ten.
inline constexpr std::size_t max_nesting_depth = 100;

struct member;

/// A JSON value.
struct value {
  std::string text; ///< of a scalar, or the printed line of a typed value
  bool is_string = false;
  std::vector<member> members; ///< objects only
  std::vector<value> items;    ///< arrays only

  /// Returns an empty value if the member is missing.
  const value& operator[](std::string_view name) const;
  bool has(std::string_view name) const;
  std::uint64_t number() const; ///< 0 if not a number
  std::string bytes() const;    ///< of a string, without the escapes of bytes that are not UTF-8
  /// Whether it is a typed reply, or the fields of a typed command.
  bool is_typed() const;
  /// Whether it is the array of a typed command: its name and its fields.
  bool is_typed_command() const { return items.size() == 2 && items[1].is_typed(); }
  /// Formats the value for humans, as `name=value` pairs.
  std::string print() const;
};

/// A member of a JSON object.
struct member {
  std::string name;
  value val;
};

/// Parses `trace_record::content` or `trace_record::raft`. Returns an empty value for invalid JSON.
value parse(std::string_view json);
/// The same, but the `payload` of a log entry has only its JSON, in `text`. That is much faster.
value parse_without_payloads(std::string_view json);

} // namespace troupe::trace
