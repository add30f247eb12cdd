#pragma once
// The server's part of founding and joining: its first log entries, and a member's answer to a node with an
// empty directory. protocol/cluster/bootstrapper.hpp has that node's side.

#include "protocol/cluster/bootstrapper.hpp"
#include "protocol/raft/step.hpp"
#include "server/cluster/cluster_state.hpp"

#include <optional>

namespace troupe::cluster {

/// What every founder stores before it starts Raft: the voters and their names, committed in term 1.
/// @param founders  sorted by id and not empty
raft::storage_write founding_log(const std::vector<initial_member>& founders);

/// What a member knows beyond the replicated state.
struct admission_context {
  std::string cluster_name;
  bool has_leader = false;
  bool is_name_running = false; ///< a member with the requester's name may be running
  /// The nodes that must show first that they are empty; see `forming_gate::awaits_empty_nodes`.
  std::vector<std::string> awaited = {};
};

struct admission {
  bootstrap_response response;
  std::optional<add_member> proposal = std::nullopt;
};

/// A member's side of the protocol. The response reports only what is committed, so the requester learns of
/// the proposal's outcome from a later one.
admission answer_bootstrap(const bootstrap_requested& requested, const cluster_state& cluster,
                           const admission_context& context);

} // namespace troupe::cluster
