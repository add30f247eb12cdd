// Writes the leaders and the pauses that `troupe-trace stats` prints, for app/web/src/model/leaders.ts.

#include "app/web/report/tables.hpp"

namespace troupe::web {

void add_leaders(tables& out, const trace::timeline& timeline, const trace::leader_history& leaders) {
  column replica{"leader_replica"}, term{"leader_term", true}, first{"leader_first"}, last{"leader_last"},
      inherited{"leader_inherited"}, inferred{"leader_inferred"}, reason{"leader_reason"}, row{"change_row"},
      period{"change_leader"}, rival{"change_rival"}, outage{"change_outage"};
  for (const auto& led : leaders.periods) {
    replica.add(out.replica(led.leader));
    term.add(static_cast<std::int64_t>(std::min(led.term, max_exact_term)));
    first.add(row_of(timeline, *led.first));
    last.add(led.last ? row_of(timeline, *led.last) : -1);
    inherited.add(led.is_from_before_trace ? 1 : 0);
    inferred.add(led.is_inferred ? 1 : 0);
    reason.add(out.strings.intern(led.elected_because));
  }
  for (const auto& change : leaders.changes) {
    row.add(row_of(timeline, *change.at));
    period.add(change.period ? static_cast<std::int64_t>(*change.period) : -1);
    rival.add(change.has_rival ? 1 : 0);
    outage.add(out.strings.intern(change.outage));
  }
  for (auto* col :
       {&replica, &term, &first, &last, &inherited, &inferred, &reason, &row, &period, &rival, &outage})
    out.columns.push_back(std::move(*col));
}

void add_pauses(tables& out, const trace::timeline& timeline, const trace::outages& known) {
  column replica{"pause_replica"}, first{"pause_first"}, last{"pause_last"};
  for (const auto& [id, activity] : known.replicas())
    for (const auto& pause : activity.pauses)
      if (out.replica(id) >= 0) {
        replica.add(out.replica(id));
        first.add(row_of(timeline, *pause.first));
        last.add(pause.last ? row_of(timeline, *pause.last) : -1);
      }
  for (auto* col : {&replica, &first, &last})
    out.columns.push_back(std::move(*col));
}

} // namespace troupe::web
