#pragma once

namespace troupe {

/// How serious a line of a log is.
enum class log_level { error, warning, info, debug };

} // namespace troupe
