#pragma once
#include <string_view>

namespace troupe::app {

/// The page that shows a living cluster, made of app/web/src/live. It asks for live.json, which `chronicle`
/// writes.
std::string_view live_page();

} // namespace troupe::app
