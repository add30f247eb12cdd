#include "server/resp/node/disconnections.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::resp {

void disconnection_log::add(client_limit limit, std::string client) {
  auto& waiting = backlogs_[static_cast<std::size_t>(limit)];
  ++total_count_;
  if (waiting.count++ == 0)
    waiting.first_client = std::move(client);
}

std::vector<disconnection_log::line> disconnection_log::take_lines(std::chrono::microseconds now) {
  std::vector<line> lines;
  for (std::size_t n = 0; n < backlogs_.size() && total_count_ > 0; ++n) {
    auto& waiting = backlogs_[n];
    if (waiting.count == 0 || now < waiting.due_at)
      continue;
    const auto others = waiting.count > 1 ? fmt::format(" and {} more", waiting.count - 1) : "";
    lines.push_back(
        {static_cast<client_limit>(n),
         fmt::format("disconnected client {}{}: {}", waiting.first_client, others, limit_infos[n].reason)});
    total_count_ -= std::exchange(waiting.count, 0);
    waiting.due_at = now + interval;
  }
  return lines;
}

} // namespace troupe::resp
