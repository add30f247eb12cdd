#pragma once
// Handles the arguments and variables that troupe-server does not know: typing errors, and the habits of
// Redis users.

#include "app/command_line.hpp"

namespace troupe::app {

/// What to do instead of an option that the server lacks, such as `did you mean --port?`.
/// @param name  without leading dashes
/// @param dashes  what precedes the options that the advice names: `--`, or nothing in a configuration file
std::string advise_on_option(const CLI::App& app, std::string_view name, std::string_view dashes);

/// Unsets the variables of Kubernetes and Docker that happen to have the name of an option's variable.
void ignore_service_links(const CLI::App& app);
/// Names the variables that look like misspelled options. An unknown variable is no error, because service
/// links and scripts use the same prefix.
std::vector<std::string> environment_warnings(const CLI::App& app);

/// Makes the parser throw a usage_error with advice for the first unknown argument.
void explain_unknown_arguments(CLI::App& app);

/// Throws usage_error for a subcommand of troupe-admin, before its options are taken for those of the server.
void reject_admin_command(std::string_view first_argument);

} // namespace troupe::app
