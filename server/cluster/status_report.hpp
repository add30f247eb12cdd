#pragma once
#include "protocol/added_field.hpp"
#include "protocol/fields.hpp"
#include "protocol/state_checksum.hpp"
#include "protocol/types.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::cluster {

/// What a running node has found to be unfit for its next start.
enum class restart_obstacle : std::uint8_t {
  none,
  data_directory,
  configuration,
  credentials,
  client_certificate
};

constexpr std::string_view to_string(restart_obstacle obstacle) {
  switch (obstacle) {
  case restart_obstacle::none:
    return "none";
  case restart_obstacle::data_directory:
    return "data directory";
  case restart_obstacle::configuration:
    return "configuration";
  case restart_obstacle::credentials:
    return "certificates or password file";
  case restart_obstacle::client_certificate:
    return "certificate for clients";
  }
  return "environment"; // a later release may know more
}

/// Completes a sentence that begins with the node.
constexpr std::string_view consequence_of(restart_obstacle obstacle) {
  return obstacle == restart_obstacle::client_certificate ? "would restart, but clients may refuse it"
                                                          : "may not come back after a restart";
}

/// The status that each node broadcasts once per second. Ask `member_condition` instead of reading the flags
/// for loading, halting, reloading, catching up and slowness.
struct status_report {
  // The ports are the advertised ones.
  std::uint16_t client_port = 0;
  std::uint16_t sentinel_port = 0; ///< 0: disabled
  std::uint16_t http_port = 0;     ///< 0: disabled, or not reachable from other hosts
  term_number term;
  log_index applied; ///< applied index
  std::uint64_t clients = 0;
  std::uint64_t memory = 0; ///< dataset size in bytes
  // In the last second:
  std::uint64_t commands = 0; ///< commands completed
  duration latency_p50{0};
  duration latency_p99{0};

  log_index stored = {};        ///< last durable index
  bool is_loading = false;      ///< for long enough to refuse commands
  std::string client_host = {}; ///< advertised; empty: the host of its peer address
  bool is_snapshotting = false;
  std::uint64_t memory_limit = 0;                ///< the bytes that its process may use; 0: unknown
  std::uint64_t disk_available = UINT64_MAX;     ///< bytes; see `actors::disk_space`. The default: no limit
  encoding::added<1, std::string> topology = {}; ///< its `--topology`; empty: unknown
  encoding::added<2, std::vector<replica_id>> heard_peers = {}; ///< those whose reports currently reach it
  encoding::added<3, std::uint64_t> disk_capacity = {};         ///< 0: no limit, or unknown
  encoding::added<4, log_index> disk_index = {};     ///< the last entry that `disk_available` includes
  encoding::added<5, bool> is_memory_exhausted = {}; ///< see `store::memory_level`
  encoding::added<6, std::vector<std::string>> heard_shards =
      {}; ///< the other shards whose statuses reach it
  encoding::added<7, std::uint64_t> data_capacity =
      {};                                    ///< see `store::memory_budget`; 0: no limit, or unknown
  encoding::added<8, bool> is_draining = {}; ///< it has the parameter `draining`, or is shutting down
  encoding::added<9, bool> has_invalid_snapshot = {}; ///< its latest one has failed its verification
  encoding::added<10, restart_obstacle> obstacle = {};
  encoding::added<11, term_number> slow_term = {}; ///< a recent one in which it led, and was too slow
  encoding::added<12, bool> is_halted = {};        ///< it applies nothing until it gets more memory
  encoding::added<13, bool> is_reloading = {};
  encoding::added<14, bool> is_catching_up = {};
  encoding::added<15, bool> is_too_slow = {}; ///< see `progress_request`
  /// The most `memory` since its start. That includes an estimate for a snapshot that it has failed to load.
  encoding::added<16, std::uint64_t> peak_memory = {};
  TROUPE_CODED_FIELDS("status_report", 5, client_port, sentinel_port, http_port, term, applied, clients,
                      memory, commands, latency_p50, latency_p99, stored, is_loading, client_host,
                      is_snapshotting, memory_limit, disk_available, topology, heard_peers, disk_capacity,
                      disk_index, is_memory_exhausted, heard_shards, data_capacity, is_draining,
                      has_invalid_snapshot, obstacle, slow_term, is_halted, is_reloading, is_catching_up,
                      is_too_slow, peak_memory);
};

/// Asks a peer to record its part of a cluster-wide trace.
struct record_request {
  std::uint64_t id = 0; ///< echoed in the response
  duration length{0};
  TROUPE_CODED_FIELDS("record_request", 8, id, length);
};

/// Sent when the recording has finished.
struct record_response {
  std::uint64_t id = 0;
  std::string path;  ///< the trace file on the responder's host; empty if none was written
  std::string error; ///< why the file is missing or incomplete; empty on success
  TROUPE_CODED_FIELDS("record_response", 9, id, path, error);
};

/// Tells this node's own link to disconnect a peer, and to reject it with `reason` until it has restarted.
struct peer_refusal {
  std::string reason;
  TROUPE_CODED_FIELDS("peer_refusal", 31, reason);
};

/// Monitoring messages, which replication does not depend on. All but `peer_refusal` are sent to the peer.
using notice = std::variant<status_report, record_request, record_response, state_checksum, peer_refusal>;

/// Counters for one peer since this node started.
struct traffic_stats {
  std::uint64_t sent_messages = 0;
  std::uint64_t sent_bytes = 0;
  std::uint64_t dropped_messages = 0; ///< the peer was disconnected, or the send queue was full
  std::uint64_t received_messages = 0;
  std::uint64_t received_bytes = 0;
  duration round_trip{0}; ///< latest sample, including queueing on both nodes; 0: unknown
};

} // namespace troupe::cluster
