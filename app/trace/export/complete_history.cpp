#include "app/trace/export/complete_history.hpp"

#include "app/trace/export/exporter.hpp"
#include "testkit/check/history/from_command.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::trace {

client_history finish_history(history_collector& clients) {
  auto observed = clients.finish();
  if (observed.observations.empty())
    throw export_error("the trace contains no client requests");
  if (observed.has_other_commands) {
    const auto other = std::find_if(observed.observations.begin(), observed.observations.end(),
                                    [](const auto& op) { return !history::from_command(op.command); });
    throw export_error(fmt::format("histories support only single-key GET, SET, APPEND and DEL, but the "
                                   "trace contains {}; use troupe-check trace instead",
                                   other->command[0]));
  }
  if (observed.is_truncated)
    throw export_error("the trace contains truncated values, but checking APPEND requires complete ones");
  return observed;
}

} // namespace troupe::trace
