#pragma once
// Extracts the client history from a trace.

#include "testkit/check/history/history.hpp"
#include "testkit/check/replay/replay.hpp"
#include "testkit/check/trace/client_attempts.hpp"
#include "testkit/trace/reader.hpp"

#include <string>
#include <vector>

namespace troupe::trace {

/// Client operations as the routers observed them. Each interval lies within the one that the client
/// observed, and contains the linearization point. If no router recorded any, `operations` has the attempts
/// in the network records, and the other members are empty.
struct client_history {
  history::operations operations; ///< single-key string operations only
  /// Indexes into `operations`, in commit order.
  std::vector<std::size_t> writes_in_log;
  /// The check needs values that the trace truncated.
  bool is_truncated = false;
  /// Some committed entries are not in the trace, for example those in a snapshot. Reads may return values
  /// that no recorded operation wrote.
  bool has_log_gaps = false;
  /// Some commands are not in `operations`, so replies can only be checked by replaying the log.
  bool has_other_commands = false;
  /// The run has recorded that its state machine is not an empty key-value store. Implies
  /// `has_other_commands`.
  bool has_custom_state = false;
  std::vector<replay::observation> observations; ///< all commands
  std::vector<raft::entry_ptr> log;              ///< committed entries
};
client_history history_of(const timeline& timeline, const request_list& requests);
client_history history_of(const timeline& timeline);

struct replay_result {
  std::vector<std::string> mismatches{}; ///< describes each wrong reply
  std::string unknown_reason{};          ///< why the log was not replayed; empty if it was
};
/// Replays the log on the state machine that produced it. That is impossible for a custom state machine, and
/// for a server unless `register_server_replay` was called. Precondition: no truncated values or missing
/// entries.
replay_result replay_log(const timeline& timeline, const client_history& observed);

using log_replay = std::vector<std::string> (*)(const timeline&, const client_history&);
/// Tells `replay_log` how to replay a server's log. Not thread-safe: call it at startup.
void register_server_replay(log_replay replay);
/// Whether the timeline is that of a server, and `register_server_replay` was not called.
bool lacks_server_replay(const timeline& timeline);

/// Returns a file that starts mid-run, and whose initial state is therefore unknown, or nullptr.
const recording* find_mid_run_start(const timeline& timeline);

} // namespace troupe::trace
