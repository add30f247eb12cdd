#pragma once
// What has held up the replicas of a run: other work, pauses, partitions and elections. delays.cpp charges
// the time of requests to these.

#include "testkit/trace/reader.hpp"

#include <map>

namespace troupe::trace {

/// In nanoseconds.
struct interval {
  std::int64_t from = 0, to = 0;
};

/// A time in which a process did not run.
struct pause_span : interval {
  const trace_record* first = nullptr; ///< the record at `from`
  const trace_record* last = nullptr;  ///< the one at `to`; null if the pause lasts to the end
};

struct replica_activity {
  std::string name; ///< printable
  /// The messages of each actor, in the order of their beginnings.
  std::map<std::string, std::vector<const trace_record*>, std::less<>> handled = {};
  std::vector<pause_span> pauses = {};
  std::vector<interval> isolations = {}; ///< a partition has cut it off from a majority
  bool is_real = false;                  ///< it is a process on real time, which cannot record a pause

  /// The actor that runs the state machine.
  std::string_view state_actor() const { return handled.contains("applier") ? "applier" : "router"; }
  const std::vector<const trace_record*>& handled_by(std::string_view actor) const;
  /// The longest time within the span in which a real node's network actor has begun nothing. It is 0 for any
  /// other replica, whose pauses are recorded.
  std::int64_t longest_silence(interval span) const;
};

struct election {
  const trace_record* won = nullptr;
  std::int64_t leaderless_since = INT64_MIN;
  std::string text = {};                     ///< who has won, and the `reason`
  std::string reason = {};                   ///< what has become of its predecessor, or why it has campaigned
  std::string campaigned_because = {};       ///< the reason for the first of its attempts
  const trace_record* resignation = nullptr; ///< in which the previous leader gave up, if it did
};

/// It refers to the timeline, which must outlive it.
class outages {
 public:
  explicit outages(const timeline& run);

  /// Returns null for a client, or a replica without records.
  const replica_activity* find(std::string_view replica) const;
  /// By their ids.
  const std::map<std::string, replica_activity, std::less<>>& replicas() const { return replicas_; }
  /// Of a replica or a client.
  std::string_view name_of(std::string_view id) const;
  /// The reason for one of the record's decisions, with the members' names.
  std::string reason_of(const trace_record& record, const raft::decision& made) const;
  /// In the order of their wins.
  const std::vector<election>& elections() const { return elections_; }

 private:
  class election_finder;

  replica_activity& add(std::string_view replica);
  void find_recorded_pauses(const std::vector<const trace_record*>& notes);
  void find_isolations(const std::vector<const trace_record*>& notes);

  std::map<std::string, replica_activity, std::less<>> replicas_;
  std::vector<election> elections_;
};

} // namespace troupe::trace
