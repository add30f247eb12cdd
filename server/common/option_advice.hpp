#pragma once
// Advice on the arguments that a program does not know: typing errors, and the habits of Redis users.

#include "app/command_line.hpp"

#include <optional>
#include <span>

namespace troupe::common {

/// Options of a Redis program, and what to do instead.
struct redis_habit {
  std::string_view names;  ///< separated by spaces; one that ends in a dash stands for all that begin with it
  std::string_view advice; ///< `{0}` stands for the dashes before an option
  /// What a line of redis.conf becomes: `{0}` is its value, `{1}` its name, and `{2}` its value for a shell.
  /// May be empty.
  std::string_view equivalent{};
};

/// The first of `habits` that has this name; null if there is none.
const redis_habit* find_habit(std::span<const redis_habit> habits, std::string_view name);

/// Converts `PASSWORD_FILE` to `password-file`.
std::string in_option_style(std::string_view name);

/// The Levenshtein distance.
std::size_t edit_distance(std::string_view from, std::string_view to);

/// The candidate that `word` misspells or abbreviates; empty if there is none.
std::string closest_word(std::string_view word, const std::vector<std::string>& candidates);

/// What to do instead of an option that `command` lacks, such as `did you mean --port?`.
/// @param habits  the first match counts
/// @param name  without leading dashes
/// @param dashes  what precedes the options that the advice names: `--`, or nothing in a configuration file
std::string advise_on_option(const CLI::App& command, std::span<const redis_habit> habits,
                             std::string_view name, std::string_view dashes);

/// The first argument that the parser has left over, if any. If that is an option, throws a usage_error with
/// advice instead. `command` must allow extras.
std::optional<std::string> find_unknown_word(const CLI::App& command, std::span<const redis_habit> habits);

/// Refers to the --help of `command`.
app::usage_error unexpected_argument_error(const CLI::App& command, std::string_view word);

} // namespace troupe::common
