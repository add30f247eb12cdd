#pragma once

#include "app/command_line.hpp"

namespace troupe::app {

/// Regenerates the part `subcommands` of docs/reference/admin.md. Throws usage_error.
std::string fill_admin_reference(const CLI::App& app, std::string_view page);

} // namespace troupe::app
