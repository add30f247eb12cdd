#pragma once
// Converts a timeline to columnar tables. Private to app/web/report.

#include "app/web/report/pack.hpp"
#include "testkit/check/trace/delays.hpp"
#include "testkit/check/trace/leaders.hpp"

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace troupe::web {

/// The viewer adds up the differences between terms, which must therefore be exact in JavaScript.
inline constexpr std::uint64_t max_exact_term = std::uint64_t{1} << 50U;

/// The columns of all tables and the data that they share.
struct tables {
  string_table strings;
  std::vector<std::string> replicas;        ///< ids, sorted
  std::map<std::string, std::string> names; ///< of servers, by id
  /// The replicas recorded nothing themselves, so only their messages and their output are known.
  bool is_foreign = false;
  std::int64_t zero_ns = 0; ///< all times are relative to this
  std::vector<column> columns;

  /// Returns the index in `replicas`, or -1 if the name is unknown.
  std::int64_t replica(const std::string& name) const;
};

/// Creates empty tables with the run's replicas and start time. A leader counts even if its file is missing.
tables make_tables(const trace::timeline& timeline, const trace::leader_history& leaders);

/// Adds one row per record.
void add_rows(tables& out, const trace::timeline& timeline);
/// Adds the full Raft state after each change, all log writes, and the applied indexes. The state of a
/// foreign replica is what its messages claim.
void add_states(tables& out, const trace::timeline& timeline);

/// Adds the periods of the leaders, and who leads or why nobody does.
void add_leaders(tables& out, const trace::timeline& timeline, const trace::leader_history& leaders);
/// Adds the times in which a process did not run.
void add_pauses(tables& out, const trace::timeline& timeline, const trace::outages& known);

/// Adds the values of clients that each message carries.
void add_carried_values(tables& out, const trace::timeline& timeline);

/// Adds the messages of a user's own actors, and the paths through them. Adds no column if there are none.
void add_actor_paths(tables& out, const trace::timeline& timeline);

/// A set of (client, MID) pairs.
using operation_ids = std::set<std::pair<std::string, std::string>>;

/// Adds the client operations.
void add_operations(tables& out, const trace::timeline& timeline, const trace::request_list& requests,
                    const trace::delay_finder& finder);
/// Marks operations. `culprits` are not linearizable, and `counterexample` shows why.
void add_highlights(tables& out, const trace::request_list& requests, const operation_ids& culprits,
                    const operation_ids& counterexample);

/// The record's index in the timeline.
inline std::int64_t row_of(const trace::timeline& timeline, const trace::trace_record& record) {
  return &record - timeline.records().data();
}

} // namespace troupe::web
