#pragma once
// Explains the arguments that troupe-server does not know: typing errors, and the habits of Redis users.

#include "app/command_line.hpp"

namespace troupe::app {

/// What to do instead of an option that the server lacks, such as `did you mean --port?`.
/// @param name  without leading dashes
/// @param dashes  what precedes the options that the advice names: `--`, or nothing in a configuration file
std::string advise_on_option(const CLI::App& app, std::string_view name, std::string_view dashes);

/// Throws usage_error if `text`, which was read from `path`, has directives of the form `name value`. Before
/// that, prints the equivalent configuration to standard error, without passwords.
void reject_redis_conf(const CLI::App& app, const std::string& path, const std::string& text);

/// The environment variable of the server that `variable` misspells. Empty if `variable` is known, or is not
/// close to a known one.
std::string intended_variable(const CLI::App& app, std::string_view variable);

/// The error for one of the earlier ways to start a node.
usage_error removed_error(std::string_view name);

/// Makes the parser throw a usage_error with advice for the first unknown argument.
void explain_unknown_arguments(CLI::App& app);

} // namespace troupe::app
