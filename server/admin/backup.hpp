#pragma once
// The steps of a backup, which `recover` shares. They throw usage_error or disk_error.

#include "app/command_line.hpp"
#include "server/recovery/replayed_state.hpp"

namespace troupe::admin {

void require_empty_target(const std::string& directory);

/// Installs the crash report, which names the entry of this directory that the result was last told of.
recovery::replayed_state::applying_hook report_crashes(const std::string& directory);

} // namespace troupe::admin
