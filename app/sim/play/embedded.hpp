#pragma once

#include <string_view>

namespace troupe::sim {

/// The page that is built from app/web/src/play.
std::string_view playground_page();
/// The files of lessons/, each followed by a line `---`.
std::string_view lesson_texts();

} // namespace troupe::sim
