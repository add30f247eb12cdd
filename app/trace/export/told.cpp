#include "app/trace/export/told.hpp"

#include "app/trace/export/exporter.hpp"
#include "testkit/check/history/from_command.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::trace {

client_history take_whole_history(history_collector& clients) {
  auto told = clients.finish();
  if (told.seen.empty())
    throw export_error("no client asked anything in this trace");
  if (told.has_others) {
    const auto other = std::find_if(told.seen.begin(), told.seen.end(),
                                    [](const auto& o) { return !history::from_command(o.command); });
    throw export_error(fmt::format("a history can tell GET, SET, APPEND and DEL of one key, and this trace "
                                   "has other commands, such as {}; troupe-check trace judges all of them",
                                   other->command[0]));
  }
  if (told.is_cut)
    throw export_error("long values are cut in a trace, and appends need whole ones");
  return told;
}

} // namespace troupe::trace
