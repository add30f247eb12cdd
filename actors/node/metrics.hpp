#pragma once
// What a `troupe::node` counts and times. docs/operating-a-node.md says what to alert on.

#include "troupe/actors/node/types.hpp"
#include "troupe/protocol/histogram.hpp"

namespace troupe {

/// The commands of one kind that a node has answered, by their outcome.
struct request_metrics {
  std::uint64_t ok = 0, no_effect = 0, unknown = 0;
  histogram latency; ///< of those that were `ok`, from `submit` until the reply is ready for its callback
};

/// The counters and histograms begin at 0 with each start of the node. Those of the log, and the status, are
/// sampled five times per second.
struct node_metrics {
  node_status status;
  /// A command that is refused before `is_read` has answered counts as a write. One that a typed
  /// state machine refuses for its version counts as `ok`.
  request_metrics writes, reads;
  histogram apply_time;            ///< of each write that this node has executed, for any node
  histogram sync_time;             ///< of each batch that it has written to its log
  std::uint64_t pending_bytes = 0; ///< see `node_options::max_pending_bytes`
  std::uint64_t log_bytes = 0; ///< of the log and its snapshot, without the space reserved for later entries
  std::uint64_t snapshots_saved = 0;
  std::uint64_t snapshots_received = 0; ///< from a leader, because this node had fallen too far behind
  std::uint64_t elections = 0;          ///< the leaders that it has known after its first

  /// How many committed entries a member had yet to apply when it last reported. 0 if it has not reported.
  std::uint64_t lag_of(const member_status& member) const {
    return member.version == 0 ? 0
                               : status.commit_index - std::min(status.commit_index, member.applied_index);
  }
};

/// Returns the metrics in the text format of Prometheus. Their names begin with `troupe_node_`.
std::string to_prometheus(const node_metrics& metrics);

} // namespace troupe
