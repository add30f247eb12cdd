#pragma once
// Extracts the client history from a trace.

#include "actors/trace/read.hpp"
#include "testkit/check/history/history.hpp"
#include "testkit/check/replay/replay.hpp"

#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace troupe::trace {

/// Client operations as the routers observed them. Each interval lies within the one that the client
/// observed, and contains the linearization point.
struct client_history {
  history::operations operations; ///< single-key string operations only
  /// Indexes into `operations`, in commit order.
  std::vector<std::size_t> writes_in_log;
  /// The check needs values that the trace truncated.
  bool is_cut = false;
  /// Some committed entries are not in the trace, for example those in a snapshot. Reads may return values
  /// that no recorded operation wrote.
  bool lacks_entries = false;
  /// Some commands are not in `operations`, so replies can only be checked by replaying the log.
  bool has_others = false;
  std::vector<replay::observation> seen; ///< all commands
  std::vector<raft::entry_ptr> log;      ///< committed entries
};
client_history history_of(const story& s);

/// Replays the log and describes each mismatching reply. Precondition: no truncated values or missing
/// entries.
std::vector<std::string> replay_log(const client_history& told);

/// Returns a file that starts mid-run, and whose initial state is therefore unknown, or nullptr.
const recording* find_late_beginning(const story& s);

/// The incremental form of history_of.
class history_collector {
 public:
  void take(const record& r);
  client_history finish();

 private:
  std::size_t add(const value& id, const value& words, std::int64_t call);
  void answer(const record& r, const value& reply);
  void commit(const value& entries);
  void install(const value& snapshot);

  std::vector<replay::observation> seen_;
  std::unordered_map<std::string, std::size_t> places_; ///< by client and MID
  std::vector<raft::entry_ptr> log_;
  std::vector<std::size_t> writes_; ///< indexes of committed operations, in log order
  std::vector<bool> listed_;        ///< whether an operation is in `writes_`
  std::uint64_t committed_ = 0;
  std::optional<std::int64_t> began_; ///< earliest timestamp; a lower bound for call times
  bool lacks_entries_ = false;
  bool any_cut_ = false;
};

} // namespace troupe::trace
