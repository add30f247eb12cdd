#include "protocol/quote.hpp"
#include "testkit/check/history/readers.hpp"

#include <fmt/format.h>

namespace troupe::history {

void line_pairing::on_invoke(std::size_t line, operation op) {
  const auto [entry, inserted] = pending_.try_emplace(op.client, pending_operation{history_.size()});
  if (!inserted) {
    const auto& other = history_[entry->second.index];
    throw read_error(line, fmt::format("process {} invokes an operation while its {} of line {} is pending",
                                       printable(op.client), to_string(other.kind), other.line));
  }
  op.call_time = next_time(line);
  op.line = line;
  op.completion = completion::unknown;
  history_.push_back(std::move(op));
}

operation& line_pairing::on_complete(std::size_t line, const std::string& process, operation_kind kind,
                                     std::optional<std::string_view> key, completion completion_type) {
  const auto entry = pending_.find(process);
  if (entry == pending_.end() || entry->second.indeterminate)
    throw read_error(
        line, fmt::format("process {} completes an operation that is not pending", printable(process)));
  auto& op = history_[entry->second.index];
  if (op.kind != kind || op.key != key.value_or(op.key))
    throw read_error(line,
                     fmt::format("process {} completes a {} of key {}, but invoked a {} of key {} in line {}",
                                 printable(process), to_string(kind), quote(key.value_or(op.key)),
                                 to_string(op.kind), quote(op.key), op.line));
  op.completion = completion_type;
  if (completion_type == completion::unknown) {
    entry->second.indeterminate = true; // Jepsen retires a process after :info
    return op;
  }
  op.return_time = next_time(line);
  pending_.erase(entry);
  return op;
}

} // namespace troupe::history
