#include "server/resp/clients/disconnections.hpp"

#include "server/resp/connection/connection.hpp"

#include <fmt/format.h>

#include <utility>

namespace troupe::resp {

void disconnect(server_state& server, connection& client, client_limit limit) {
  if (client.is_closed())
    return;
  record_disconnection(server, client, limit);
  client.close();
}

void record_disconnection(server_state& server, const connection& client, client_limit limit) {
  ++server.statistics().disconnections[static_cast<std::size_t>(limit)];
  server.node().disconnections().add(limit, client);
}

void disconnection_log::add(client_limit limit, const connection& client) {
  auto& waiting = backlogs_[static_cast<std::size_t>(limit)];
  ++total_count_;
  if (waiting.count++ == 0)
    waiting.first_client =
        fmt::format("id={} addr={} name={} tot-mem={}", client.id(), client.address(),
                    client.session().name.substr(0, max_name_bytes), client.memory_usage());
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
