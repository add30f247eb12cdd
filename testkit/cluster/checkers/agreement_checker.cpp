#include "testkit/cluster/checkers/agreement_checker.hpp"

#include "protocol/raft/invariants.hpp"

#include <fmt/format.h>

#include <map>

namespace troupe::testkit {

void check_agreement(const std::vector<replica_state>& replicas, const violation_handler& report) {
  std::map<log_index, const replica_state*> first; // the first replica seen at each applied index
  for (const auto& replica : replicas) {
    if (!replica.checksum)
      continue;
    const auto applied = replica.core.commit_index();
    const auto& other = *first.try_emplace(applied, &replica).first->second;
    if (replica.checksum != other.checksum)
      report(fmt::format("state machine safety: {} and {} have applied {} entries and differ",
                         to_string(other.core.self()), to_string(replica.core.self()), applied.value));
  }
  for (auto a = replicas.begin(); a != replicas.end(); ++a)
    for (auto b = a + 1; b != replicas.end(); ++b)
      if (auto violation = raft::invariant_checker::compare_logs(a->core, b->core))
        report(std::move(*violation));
}

} // namespace troupe::testkit
