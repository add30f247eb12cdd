#pragma once
// The steps of a backup, which `recover` shares. They throw usage_error or disk_error.

#include "app/command_line.hpp"
#include "server/recovery/replayed_state.hpp"

namespace troupe::admin {

/// Refuses a target that is not empty, and one whose creation would change `source`, a data directory or a
/// backup.
/// @param source  empty if it is no directory
void require_safe_target(const std::string& target, const std::string& source);

/// Installs the crash report, which names the entry of this directory that the result was last told of.
recovery::replayed_state::applying_hook report_crashes(const std::string& directory);

} // namespace troupe::admin
