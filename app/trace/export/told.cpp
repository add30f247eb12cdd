#include "app/trace/export/told.hpp"

#include "app/trace/export/exporter.hpp"
#include "testkit/check/history/from_command.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::trace {

client_history take_whole_history(history_collector& clients) {
  auto told = clients.finish();
  if (told.seen.empty())
    throw export_error("the trace contains no client requests");
  if (told.has_others) {
    const auto other = std::find_if(told.seen.begin(), told.seen.end(),
                                    [](const auto& o) { return !history::from_command(o.command); });
    throw export_error(fmt::format("histories support only single-key GET, SET, APPEND and DEL, but the "
                                   "trace contains {}; use troupe-check trace instead",
                                   other->command[0]));
  }
  if (told.is_cut)
    throw export_error("the trace contains truncated values, but checking APPEND requires complete ones");
  return told;
}

} // namespace troupe::trace
