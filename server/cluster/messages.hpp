#pragma once
// Messages between nodes other than Raft's own. Any node serves clients: a follower forwards writes to the
// leader, and requests a read index for reads.

#include "protocol/cluster/clock_messages.hpp"
#include "protocol/fields.hpp"
#include "protocol/raft/entry_data.hpp"
#include "protocol/types.hpp"
#include "server/cluster/client_messages.hpp"
#include "server/cluster/script_effects.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace troupe::cluster {

/// Writes forwarded to the leader, in sequence order (see `write_id`).
struct forward_request {
  std::uint64_t round = 0; ///< incremented each time the sender retransmits its unapplied writes
  std::vector<raft::entry_data> writes;
  TROUPE_CODED_FIELDS("forward_request", 1, round, writes);
};

/// The leader could not append a write of this round. The sender must retransmit.
struct forward_rejected {
  std::uint64_t round = 0;
  TROUPE_CODED_FIELDS("forward_rejected", 2, round);
};

/// ReadIndex: asks the leader for its commit index (thesis 6.4).
struct read_index_request {
  std::uint64_t id = 0;
  term_number term = {}; ///< the sender's; see raft::forwarded_read
  TROUPE_CODED_FIELDS("read_index_request", 3, id, term);
};

/// Sent once the leader has confirmed its leadership after the reads began, or under a lease.
struct read_index_response {
  std::uint64_t id = 0;
  log_index read_index;
  wall_time log_time = {}; ///< the leader's; a follower that has just started has no other source
  TROUPE_CODED_FIELDS("read_index_response", 4, id, read_index, log_time);
};

/// Tells the receiver that it was removed from the cluster.
struct removed_notice {
  std::string reason;
  TROUPE_CODED_FIELDS("removed_notice", 5, reason);
};

/// From the leader: the receiver has lost entries that it acknowledged, and must rejoin under a new id.
struct loss_notice {
  replica_id member; ///< a late notice may reach this member's replacement, which ignores it
  log_index match;   ///< the highest index that it acknowledged
  TROUPE_CODED_FIELDS("loss_notice", 6, member, match);
};

/// The leader is running a slow script, for which requests have to wait. Repeated until `leader_idle`.
struct leader_busy {
  static constexpr duration interval = std::chrono::milliseconds(250);
  script_kind kind = script_kind::script;
  duration elapsed{0}; ///< since the script started
  TROUPE_CODED_FIELDS("leader_busy", 7, kind, elapsed);
};

struct leader_idle {
  TROUPE_CODED_FIELDS("leader_idle", 12);
};

/// Asks the leader to abort the script that it is running.
struct kill_script {
  std::uint64_t id = 0;
  script_kind kind = script_kind::script;
  client_origin origin = {};
  TROUPE_CODED_FIELDS("kill_script", 8, id, kind, origin);
};

enum class kill_result : std::uint8_t {
  killed,
  not_busy,
  other_kind, ///< a function is running instead of a script, or the reverse
  denied,     ///< by the users that the script runs under
};

constexpr std::string_view to_string(kill_result result) {
  return result == kill_result::killed     ? "killed"
         : result == kill_result::not_busy ? "not_busy"
         : result == kill_result::denied   ? "denied"
                                           : "other_kind";
}

struct kill_response {
  std::uint64_t id = 0;
  kill_result result = kill_result::not_busy;
  TROUPE_CODED_FIELDS("kill_response", 9, id, result);
};

/// Asks a member for a `progress_report` now, and whenever it has applied more, for the next `lifetime`.
struct progress_request {
  static constexpr duration lifetime = std::chrono::seconds(1);
  bool is_too_slow = false; ///< the sender's bulk writes wait for the receiver only if that leads
  TROUPE_CODED_FIELDS("progress_request", 14, is_too_slow);
};

struct progress_report {
  log_index applied{}; ///< it stands still while the sender's snapshot is behind
  /// What the snapshot or checksum in progress had read when it last excused the sender; 0: there is none.
  std::uint64_t snapshot_bytes = 0;
  TROUPE_CODED_FIELDS("progress_report", 15, applied, snapshot_bytes);
};

/// For the receiver's client network actor instead of its router.
struct to_clients {
  client_message message;
  TROUPE_CODED_FIELDS("to_clients", 13, message);
};

using message =
    std::variant<forward_request, forward_rejected, read_index_request, read_index_response, removed_notice,
                 loss_notice, leader_busy, leader_idle, kill_script, kill_response, clock_request,
                 clock_response, to_clients, progress_request, progress_report>;

} // namespace troupe::cluster
