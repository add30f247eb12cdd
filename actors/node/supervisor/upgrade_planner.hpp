#pragma once
// Decides from the members' reports which marks, records and versions the leader proposes. It has no clock
// and no socket, and does not wait for the leader's own state machine.

#include "actors/messages.hpp"
#include "actors/node/applier/node_members.hpp"

#include <map>

namespace troupe::actors {

/// The recent reports of the members that a node reaches, including its own.
using member_reports = std::map<replica_id, member_report>;

/// Whether most voters report exactly these hashes.
bool has_majority(const reply_hashes& hashes, const member_reports& reports,
                  const std::vector<replica_id>& voters);

/// A leader needs a new one for each term.
class upgrade_planner {
 public:
  /// The time between two marks, unless a node that has started waits for one.
  static constexpr duration mark_interval = std::chrono::seconds(1);
  /// How long an open result waits for the remaining voters. The longer time applies if the hashes differ,
  /// and one of those is working off the log.
  static constexpr duration short_patience = std::chrono::seconds(1),
                            long_patience = std::chrono::seconds(10);

  /// Returns the entry to propose now. Call after each report.
  /// @param reports  not empty
  /// @param has_one_program  all voters run the same. Otherwise no tie is recorded, so going back can end it
  std::optional<upgrade_entry> poll(const member_reports& reports, const node_members& members,
                                    const log_progress& log, instant now, bool has_one_program);

 private:
  struct proposal {
    upgrade_entry entry;
    instant at;
    std::optional<log_index> log_end = std::nullopt; ///< a while later
  };

  std::optional<upgrade_entry> next_mark(const reply_hashes& latest, const member_reports& reports,
                                         instant now) const;
  std::optional<upgrade_entry> next_record(log_index mark, const member_reports& reports,
                                           const node_members& members, const std::vector<replica_id>& voters,
                                           instant now, bool has_one_program);
  bool is_lost(const member_reports& reports, const log_progress& log, instant now);

  std::optional<proposal> proposed_; ///< the last one
  instant next_mark_at_;
  std::pair<log_index, instant> open_since_; ///< a quorum has reported on this mark, without a result
};

} // namespace troupe::actors
