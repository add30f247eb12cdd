#pragma once
#include <string_view>

namespace troupe::app {

/// The dashboard's HTML, built from server/dashboard/src. It polls /live.json; see `status_history`.
std::string_view live_page();

} // namespace troupe::app
