#include "testkit/cluster/chaos/run_monitor.hpp"

#include <fmt/format.h>

namespace troupe::testkit::chaos {

void run_monitor::log(const std::string& line) const {
  if (logger_)
    logger_(clock_(), line);
}

note_logger run_monitor::notes(std::string prefix) const {
  return [this, prefix = std::move(prefix)](const std::string& line) { log(prefix + line); };
}

void run_monitor::watch(node_driver& nodes, const std::string& prefix) {
  nodes.cluster().internals().on_delivery_status(
      [this, &nodes, prefix](replica_id from, replica_id to, std::string_view bytes, delivery_status status) {
        constexpr std::size_t max_shown_bytes = 200;
        count_message(from, bytes, status);
        if (!logger_)
          return;
        const auto text = nodes.describe_message(from, to, bytes);
        log(fmt::format("{}{} -> {} {}: {}{}", prefix, to_string(from), to_string(to), to_string(status),
                        text.substr(0, max_shown_bytes), text.size() > max_shown_bytes ? "..." : ""));
      });
  if (logger_)
    nodes.cluster().internals().on_log(
        [this, prefix](replica_id id, actors::log_level, const std::string& text) {
          log(fmt::format("{}{}: {}", prefix, to_string(id), text));
        });
}

void run_monitor::count_message(replica_id from, std::string_view bytes, delivery_status status) {
  ++result.messages;
  hash.add(static_cast<char>('0' + static_cast<int>(status)), clock_(), from, bytes);
}

void run_monitor::count_progress(cluster_controls& cluster) {
  result.steps += cluster.steps();
  for (const auto& entry : cluster.internals().committed())
    result.member_changes += entry && std::holds_alternative<raft::configuration>(entry->payload) ? 1 : 0;
}

} // namespace troupe::testkit::chaos
