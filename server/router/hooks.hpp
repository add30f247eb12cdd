#pragma once

#include "protocol/raft/entry.hpp"
#include "server/cluster/cluster_link.hpp"
#include "server/resp/node_status.hpp"
#include "server/router/clients/saved_pops.hpp"

#include <functional>
#include <map>
#include <optional>

namespace troupe::router {

/// What the router needs from the process that hosts it, beyond `actors::host`. Each hook runs on the
/// router's thread, and may be null.
struct hooks {
  /// Called with an entry just before the state machine applies each of its writes, and with null afterwards.
  /// If the write throws, the second call is omitted, so that `host::fatal` can name it.
  /// @param offset  the number of writes that precede it in the entry
  /// @param is_replay  the node is catching up, and so does nothing else that needs memory
  std::function<void(const raft::entry* entry, std::size_t offset, bool is_replay)> on_applying = nullptr;
  /// The members in the applied state, once the stored log is replayed and after each change. They exclude
  /// this node while it applies the entries that precede its join.
  std::function<void(const std::vector<cluster::peer_info>& members)> on_members_changed = nullptr;
  /// See `client_sockets::has_peer_closed`. `actors::server` sets it.
  std::function<bool(std::uint64_t client)> has_client_left = nullptr;
  /// Fills in the version, the operating system, its memory figures and the CPU times.
  std::function<void(resp::node_stats&)> read_process_stats = nullptr;
  /// What would keep this node from starting again. Called once per second.
  std::function<cluster::restart_obstacle()> find_restart_obstacle = nullptr;
  /// At startup. Returns what `save_pops` has got in an earlier run. It need not be the latest.
  std::function<std::optional<saved_pops>()> load_pops = nullptr;
  /// When the router stops, unless the node crashes.
  std::function<void(const std::optional<saved_pops>& pops)> save_pops = nullptr;
  /// Traces this node's actors for `length`, and then calls `on_done` once, on any thread.
  using recording_callback = std::function<void(std::string path, std::string error)>;
  std::function<void(duration length, std::map<replica_id, std::string> member_names,
                     recording_callback on_done)>
      record_trace = nullptr;
  /// How long loading a snapshot should take. Only the simulator sets it, where work takes no time.
  std::function<duration()> load_time = nullptr;
  /// The same for an entry. It waits for that long, and the hook is then asked again.
  std::function<duration(const raft::entry& entry)> apply_time = nullptr;
  /// Reports a violated invariant at the end of a step. Only the simulator sets it; if null, none is checked.
  std::function<void(const char* invariant, const char* detail)> on_violation = nullptr;
};

} // namespace troupe::router
