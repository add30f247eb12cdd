// Exports the client history for `troupe-check history`.

#include "app/trace/export/exporter.hpp"
#include "protocol/quote.hpp"
#include "protocol/utf8.hpp"
#include "testkit/check/history/from_command.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/write.hpp"
#include "testkit/check/trace/client_history.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::trace {

namespace {

client_history exportable_history(const timeline& run) {
  auto observed = history_of(run);
  if (observed.observations.empty() && observed.operations.empty())
    throw export_error("the trace contains no client requests");
  if (observed.has_custom_state)
    throw export_error(
        "histories support only a key-value store that starts empty, but the replicas ran a custom state "
        "machine, or began with keys");
  if (observed.has_other_commands) {
    const auto other = std::find_if(observed.observations.begin(), observed.observations.end(),
                                    [](const auto& op) { return !history::from_command(op.command); });
    throw export_error(
        fmt::format("histories support only single-key GET, SET, APPEND and DEL, but the "
                    "trace contains {}; use troupe-check trace instead, or for a server "
                    "troupe-server-tools trace",
                    other == observed.observations.end() ? "another database" : other->command[0]));
  }
  if (observed.is_truncated)
    throw export_error("the trace contains truncated values, but checking APPEND requires complete ones");
  if (observed.has_log_gaps &&
      history::check(observed.operations, {}).verdict == history::verdict::not_linearizable)
    throw export_error("the history is incomplete: a snapshot contains entries that are in no trace");
  return observed;
}

/// JSON has only UTF-8. If one string is not, all are escaped byte by byte, so that appends still add up.
void escape_if_binary(history::operations& operations) {
  std::vector<std::string*> texts;
  for (auto& op : operations) {
    texts.insert(texts.end(), {&op.key, &op.value, &op.expected});
    if (op.result)
      texts.push_back(&*op.result);
  }
  if (!std::ranges::all_of(texts, [](const auto* text) { return is_utf8(*text); }))
    for (auto* text : texts)
      *text = escape(*text);
}

} // namespace

std::string to_history(const timeline& run) {
  auto operations = exportable_history(run).operations;
  escape_if_binary(operations);
  std::string text;
  for (const auto& op : operations)
    history::write(op, text);
  return text;
}

} // namespace troupe::trace
