#pragma once
// Strict access to JSON fields: checks types and ranges, and rejects unknown and duplicate fields.

#include "actors/json/rapidjson.hpp"

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

namespace troupe::course {

/// Throws scenario_error with the origin, the line and the column.
/// @param kind  what the file is, for messages
json::json_document parse_json(std::string_view text, const std::string& origin,
                               const char* kind = "scenario");

/// An object in a scenario file. `path` is its location, such as `tests.benchmarks`, and is empty for the
/// root. Errors throw scenario_error with the origin and path.
class scenario_fields {
 public:
  scenario_fields(const json::json_value& object, std::string origin, std::string path,
                  const char* kind = "scenario");

  /// Rejects duplicate fields and fields that are not in `names`.
  void allow_only(std::initializer_list<std::string_view> names) const;

  bool has(std::string_view name) const;
  /// A required field.
  const json::json_value& at(std::string_view name) const;
  /// A number in [low, high], or `fallback` if the field is missing.
  double number(std::string_view name, double low, double high, double fallback) const;
  /// A required number in [low, high].
  double number(std::string_view name, double low, double high) const;
  /// A required integer in [low, high].
  std::uint64_t count(std::string_view name, std::uint64_t low, std::uint64_t high) const;
  /// A required nested object.
  scenario_fields child(std::string_view name) const;

  /// Throws scenario_error with `<origin>: <field path> <error>`.
  [[noreturn]] void reject(std::string_view name, const std::string& error) const;

 private:
  const json::json_value& object_;
  std::string origin_;
  std::string path_;
  const char* kind_;
};

/// Returns an empty string if `value` is a number in [low, high], otherwise an error message.
std::string validate_number(const json::json_value& value, double low, double high);

} // namespace troupe::course
