#pragma once
// Checks client replies by replaying the committed log. Works for every command, in a single pass. When no
// log is available, use the search in testkit/check/history.

#include "protocol/raft/entry.hpp"
#include "protocol/state_machine.hpp"

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace troupe::replay {

/// A request as seen by its client. All timestamps come from one clock, in any unit.
struct observation {
  request_id id;
  troupe::command command;
  std::int64_t call_time = 0;
  static constexpr std::int64_t never_returned = std::numeric_limits<std::int64_t>::max();
  std::int64_t return_time = never_returned;
  std::optional<std::string> reply; ///< absent if the content of the reply is unknown
  bool has_no_effect = false;       ///< the client got a definite failure; treated as unanswered
  /// Set for a read that may be stale: it must see only the operations that returned before this time. All
  /// operations of its client must then take effect in the order of their observations.
  std::optional<std::int64_t> stale_call_time{};
};

/// A request whose reply or effect is wrong.
struct violation {
  std::string text; ///< starts with the name of the invariant
  request_id request;
};
std::vector<std::string> texts_of(std::vector<violation> violations);

/// The version of a cluster of nodes at each index. It is 1 before the first that is set.
class version_history {
 public:
  void set_from(log_index index, std::uint32_t version) { versions_[index] = version; }
  std::uint32_t at(log_index index) const {
    const auto later = versions_.upper_bound(index);
    return later == versions_.begin() ? 1 : std::prev(later)->second;
  }
  apply_context context_of(const raft::entry& entry, const request_id& id) const {
    return {entry.index, entry.term, entry.time, id, at(entry.index)};
  }

 private:
  std::map<log_index, std::uint32_t> versions_;
};

/// All that is needed to replay what a cluster has done.
struct recorded_run {
  std::vector<observation> observations;
  std::vector<raft::entry_ptr> log;
  state_machine_factory make_state;
  version_history versions{};
  bool has_final_state = true; ///< false if the log lacks the last writes
};

/// Replays the log, and returns the violations.
///
/// Every acknowledged write must be in the log and produce the same reply on replay. Every read must match
/// the state at some log position. The resulting order must respect real time.
/// @param log  starts at index 1, and holds the output of `encode_request`; only the first entry of a
///             retried request is applied
/// @param state  the state machine in its initial state; modified by the replay
/// @param current  if not null, it is set to each request that `state` gets, and so names the one that throws
std::vector<violation> check(const std::vector<observation>& observations,
                             std::span<const raft::entry_ptr> log, state_machine& state,
                             request_id* current = nullptr, const version_history& versions = {});

/// The state on which a log is replayed, for callers that need their own rules. An operation is named
/// by its position among the observations, so that a model can keep more about each than its `command`.
class model {
 public:
  virtual ~model() = default;
  /// Whether the operation must match a state, rather than a log entry.
  virtual bool is_read(std::size_t op) const = 0;
  /// Whether a read may have returned its reply in the current state.
  virtual bool matches(std::size_t op) = 0;
  /// Whether a read of the current state may be stale; see `observation::stale_call_time`.
  virtual bool allows_stale_reads() const { return false; }
  /// Called first for every entry. Returns the ids of the requests that it holds, in order.
  virtual std::vector<request_id> begin_entry(const raft::entry& entry) = 0;
  /// Called for each of those requests, or once if there is none. A read may see the state between two
  /// calls. Returns the reply, or nullopt if the request has no effect.
  /// @param offset  the number of requests that precede this one in the entry
  /// @param is_retry  the request has already taken effect
  virtual std::optional<std::string> apply(const raft::entry& entry, std::size_t offset, bool is_retry) = 0;
};

/// Like the above, but returns only the texts.
std::vector<std::string> check(const std::vector<observation>& observations,
                               std::span<const raft::entry_ptr> log, model& state);

} // namespace troupe::replay
