#pragma once

#include "actors/trace/decisions.hpp"
#include "protocol/raft/core.hpp"

#include <fmt/format.h>

#include <string>
#include <vector>

namespace troupe::actors {

/// Describes the progress of snapshot transfers that take long, for the log.
class transfer_reporter {
 public:
  /// Returns one line per transfer every few seconds, and otherwise nothing.
  std::vector<std::string> poll(const raft::core& core, instant now,
                                const trace::replica_namer& name_of = nullptr) {
    constexpr duration interval = std::chrono::seconds(2);
    if (now < next_poll_)
      return {};
    next_poll_ = now + interval;
    auto lines = describe(core, now, name_of);
    return std::exchange(was_transferring_, !lines.empty()) ? lines : std::vector<std::string>();
  }

 private:
  /// Returns one line for each transfer. Without names, a follower is identified by its id, which is the
  /// `raft_node_id` in the INFO of a server.
  static std::vector<std::string> describe(const raft::core& core, instant now,
                                           const trace::replica_namer& name_of) {
    std::vector<std::string> lines;
    if (const auto& incoming = core.snapshot_in_transit())
      lines.push_back(fmt::format("receiving the snapshot at index {}: {} MiB so far",
                                  incoming->header.last_index.value, incoming->size >> 20));
    if (const auto* const leader = core.as_leader())
      for (const auto& peer : leader->followers)
        if (peer.in_transit.acked > 0 && !peer.is_unreachable(now, core.response_timeout()))
          lines.push_back(fmt::format("sending the snapshot at index {} to {}: {} of {} MiB",
                                      peer.in_transit.snapshot->last_index.value,
                                      name_of ? name_of(peer.id) : "the node with id " + to_string(peer.id),
                                      peer.in_transit.acked >> 20,
                                      peer.in_transit.snapshot->data->size() >> 20));
    return lines;
  }

  instant next_poll_;
  bool was_transferring_ = false;
};

} // namespace troupe::actors
