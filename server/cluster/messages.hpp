#pragma once
// Messages between nodes other than Raft's own. Any node serves clients: a follower forwards writes to the
// leader, and requests a read index for reads.

#include "protocol/fields.hpp"
#include "protocol/raft/entry_data.hpp"
#include "protocol/types.hpp"
#include "server/cluster/client_messages.hpp"
#include "server/cluster/script_effects.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <variant>
#include <vector>

namespace troupe::cluster {

/// Writes forwarded to the leader, in sequence order (see `write_id`).
struct forward_request {
  static constexpr std::string_view type_name = "forward_request";
  static constexpr std::uint8_t code = 1;
  std::uint64_t round = 0; ///< incremented each time the sender retransmits its unapplied writes
  std::vector<raft::entry_data> writes;
  static constexpr auto fields() {
    return std::tuple{field{"round", &forward_request::round}, field{"writes", &forward_request::writes}};
  }
};

/// The leader could not append a write of this round. The sender must retransmit.
struct forward_rejected {
  static constexpr std::string_view type_name = "forward_rejected";
  static constexpr std::uint8_t code = 2;
  std::uint64_t round = 0;
  static constexpr auto fields() { return std::tuple{field{"round", &forward_rejected::round}}; }
};

/// ReadIndex: asks the leader for its commit index (thesis 6.4).
struct read_index_request {
  static constexpr std::string_view type_name = "read_index_request";
  static constexpr std::uint8_t code = 3;
  std::uint64_t id = 0;
  term_number term = {}; ///< the sender's; see raft::forwarded_read
  static constexpr auto fields() {
    return std::tuple{field{"id", &read_index_request::id}, field{"term", &read_index_request::term}};
  }
};

/// Sent once the leader has confirmed its leadership after the reads began, or under a lease.
struct read_index_response {
  static constexpr std::string_view type_name = "read_index_response";
  static constexpr std::uint8_t code = 4;
  std::uint64_t id = 0;
  log_index read_index;
  wall_time log_time = {}; ///< the leader's; a follower that has just started has no other source
  static constexpr auto fields() {
    return std::tuple{field{"id", &read_index_response::id},
                      field{"read_index", &read_index_response::read_index},
                      field{"log_time", &read_index_response::log_time}};
  }
};

/// Tells the receiver that it was removed from the cluster.
struct removed_notice {
  static constexpr std::string_view type_name = "removed_notice";
  static constexpr std::uint8_t code = 5;
  std::string reason;
  static constexpr auto fields() { return std::tuple{field{"reason", &removed_notice::reason}}; }
};

/// From the leader: the receiver has lost entries that it acknowledged, and must rejoin under a new id.
struct loss_notice {
  static constexpr std::string_view type_name = "loss_notice";
  static constexpr std::uint8_t code = 6;
  replica_id member; ///< a late notice may reach this member's replacement, which ignores it
  log_index match;   ///< the highest index that it acknowledged
  static constexpr auto fields() {
    return std::tuple{field{"member", &loss_notice::member}, field{"match", &loss_notice::match}};
  }
};

/// The leader is running a slow script, for which requests have to wait. Repeated until `leader_idle`.
struct leader_busy {
  static constexpr std::string_view type_name = "leader_busy";
  static constexpr std::uint8_t code = 7;
  static constexpr duration interval = std::chrono::milliseconds(250);
  script_kind kind = script_kind::script;
  duration elapsed{0}; ///< since the script started
  static constexpr auto fields() {
    return std::tuple{field{"kind", &leader_busy::kind}, field{"elapsed", &leader_busy::elapsed}};
  }
};

struct leader_idle {
  static constexpr std::string_view type_name = "leader_idle";
  static constexpr std::uint8_t code = 12;
  static constexpr auto fields() { return std::tuple{}; }
};

/// Asks the leader to abort the script that it is running.
struct kill_script {
  static constexpr std::string_view type_name = "kill_script";
  static constexpr std::uint8_t code = 8;
  std::uint64_t id = 0;
  script_kind kind = script_kind::script;
  client_origin origin = {};
  static constexpr auto fields() {
    return std::tuple{field{"id", &kill_script::id}, field{"kind", &kill_script::kind},
                      field{"origin", &kill_script::origin}};
  }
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
  static constexpr std::string_view type_name = "kill_response";
  static constexpr std::uint8_t code = 9;
  std::uint64_t id = 0;
  kill_result result = kill_result::not_busy;
  static constexpr auto fields() {
    return std::tuple{field{"id", &kill_response::id}, field{"result", &kill_response::result}};
  }
};

/// Asks a peer to read its clocks.
struct clock_request {
  static constexpr std::string_view type_name = "clock_request";
  static constexpr std::uint8_t code = 10;
  instant sent; ///< on the sender's monotonic clock
  static constexpr auto fields() { return std::tuple{field{"sent", &clock_request::sent}}; }
};

struct clock_response {
  static constexpr std::string_view type_name = "clock_response";
  static constexpr std::uint8_t code = 11;
  instant sent; ///< copied from the request
  wall_time wall_clock;
  std::int64_t log_time_us = 0; ///< 0: the node has seen no timestamp yet
  bool is_synchronized = false; ///< false: `log_time_us` may not include downtime yet
  static constexpr auto fields() {
    return std::tuple{field{"sent", &clock_response::sent}, field{"wall_clock", &clock_response::wall_clock},
                      field{"log_time_us", &clock_response::log_time_us},
                      field{"is_synchronized", &clock_response::is_synchronized}};
  }
};

/// For the receiver's client network actor instead of its router.
struct to_clients {
  static constexpr std::string_view type_name = "to_clients";
  static constexpr std::uint8_t code = 13;
  client_message message;
  static constexpr auto fields() { return std::tuple{field{"message", &to_clients::message}}; }
};

using message = std::variant<forward_request, forward_rejected, read_index_request, read_index_response,
                             removed_notice, loss_notice, leader_busy, leader_idle, kill_script,
                             kill_response, clock_request, clock_response, to_clients>;

} // namespace troupe::cluster
