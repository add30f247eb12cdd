#pragma once
// Generates the tables in server/docs/reference from the options and the command table. See
// server/scripts/reference.

#include "app/command_line.hpp"

namespace troupe::app {

/// Returns a Markdown page with new contents between each `<!-- generated: NAME -->` and the next
/// `<!-- end -->`. Throws usage_error.
/// @param app  has all options of troupe-server
std::string fill_reference_page(const CLI::App& app, std::string_view page);

} // namespace troupe::app
