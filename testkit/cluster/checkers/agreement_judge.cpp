#include "testkit/cluster/checkers/agreement_judge.hpp"

#include "protocol/raft/invariants.hpp"

#include <fmt/format.h>

#include <map>

namespace troupe {

void judge_agreement(const std::vector<held_state>& replicas, const report_violation& report) {
  std::map<log_index, const held_state*> first; // the first replica seen at each applied index
  for (const auto& r : replicas) {
    if (!r.digest)
      continue;
    const auto applied = r.core.commit_index();
    const auto& other = *first.try_emplace(applied, &r).first->second;
    if (r.digest != other.digest)
      report(fmt::format("state machine safety: {} and {} have applied {} entries and differ",
                         to_string(other.core.self()), to_string(r.core.self()), applied.value));
  }
  for (auto a = replicas.begin(); a != replicas.end(); ++a)
    for (auto b = a + 1; b != replicas.end(); ++b)
      if (auto broken = raft::observer::compare_logs(a->core, b->core))
        report(std::move(*broken));
}

} // namespace troupe
