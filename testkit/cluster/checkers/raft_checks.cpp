#include "testkit/cluster/checkers/raft_checks.hpp"

#include <algorithm>

namespace troupe::testkit {

raft_checks::raft_checks(const raft::configuration& members, const std::vector<raft::entry_ptr>& committed,
                         const raft::options& options, lookups find, const violation_handler& report)
    : invariants(members, committed),
      leases(options.election_timeout_min, std::move(find.lease_expiry), report),
      elections_(invariants, report),
      commits_({committed.size()}, invariants, std::bind_front(&raft_checks::has_stored, this), report),
      storage_(options.election_timeout_max * options.max_timeout_scale, report),
      storage_of_(std::move(find.storage_of)), report_(report) {}

bool raft_checks::has_stored(replica_id member, log_index index, term_number term) const {
  if (const auto* const stored = storage_of_(member); stored && stored->contains(index, term))
    return true;
  const auto [first, last] = lost_.equal_range(member);
  return std::any_of(first, last, [&](const auto& lost) { return lost.second.contains(index, term); });
}

void raft_checks::on_start(const replica_view& replica, bool has_recovered) {
  if (has_recovered)
    storage_.on_start(replica);
  elections_.on_start(replica);
  invariants.on_start(replica.core);
}

void raft_checks::on_step(const replica_view& replica, const raft::effects& effects) {
  if (auto violation = invariants.observe(replica.core, effects))
    report_(std::move(*violation));
  elections_.on_step(replica);
  commits_.on_step(replica, effects);
  storage_.on_step(replica);
  leases.on_step(replica, effects);
}

void raft_checks::on_send(const replica_view& replica, replica_id to, const peer_message& message) {
  storage_.on_send(replica, to, message);
  leases.on_send(replica, to, message);
  elections_.on_send(replica, to, message);
  commits_.on_send(replica, to, message);
}

void raft_checks::compare(const std::vector<replica_state>& replicas) const {
  std::map<log_index, const replica_state*> first; // the first replica seen at each applied index
  for (const auto& replica : replicas) {
    if (!replica.checksum)
      continue;
    const auto applied = replica.core.commit_index();
    const auto& other = *first.try_emplace(applied, &replica).first->second;
    if (replica.checksum != other.checksum)
      report_(fmt::format("state machine safety: {} and {} have applied {} entries and differ",
                          to_string(other.core.self()), to_string(replica.core.self()), applied.value));
  }
  for (auto a = replicas.begin(); a != replicas.end(); ++a)
    for (auto b = a + 1; b != replicas.end(); ++b)
      if (auto violation = raft::invariant_checker::compare_logs(a->core, b->core))
        report_(std::move(*violation));
}

} // namespace troupe::testkit
