#include "actors/node/submission.hpp"

#include <array>
#include <charconv>

namespace troupe::actors {

request_id make_request_id(replica_id node, session_id session, request_ticket ticket) {
  constexpr std::uint64_t session_mask = (std::uint64_t{1} << 40U) - 1; // eight characters
  constexpr int base = 36;
  std::array<char, 32> text{};
  auto* end = std::to_chars(text.data(), text.data() + 8, session.value & session_mask, base).ptr;
  *end++ = '-';
  end = std::to_chars(end, text.data() + text.size(), ticket).ptr;
  return {to_string(node), std::string(text.data(), end)};
}

const command* submission::command() const {
  const auto* const write = as<write_call>();
  const auto* const read = as<read_call>();
  return write ? &write->command : read ? &read->command : nullptr;
}

bool submission::is_stale() const {
  const auto* const read = as<read_call>();
  const auto* const task = as<task_call>();
  return (read && read->wanted == freshness::stale) || (task && task->wanted == freshness::stale);
}

void submission::end_stream() const {
  if (const auto* const write = as<write_call>(); write && write->stream)
    write->stream->has_failed = true;
}

std::size_t pending_bytes_of(const command* cmd) {
  constexpr std::size_t overhead_bytes = 512;
  return overhead_bytes + (cmd ? cmd->total_bytes() + cmd->size() * sizeof(std::string_view) : 0);
}

} // namespace troupe::actors
