// Linearizable reads without a log entry: ReadIndex (section 8, thesis 6.4) and leases (thesis 6.4.1).

#include "protocol/raft/quorum_value.hpp"

#include <limits>

namespace troupe::raft {

void core::take(reads& in) {
  auto* l = std::get_if<leader>(&role_);
  for (const auto id : in.ids) {
    if (!l) {
      out_.refused_reads.push_back({id, refusal::not_leader});
    } else if (l->reads.size() >= options_.max_waiting_reads) {
      l->turned_away = true;
      out_.refused_reads.push_back({id, refusal::busy});
    } else {
      // Only responses to messages sent after the read arrived can confirm leadership.
      l->reads.push_back({id, l->next_sequence});
    }
  }
}

bool core::leads_by_itself() const { return is_voter() && quorum() == 1; }

/// The lease starts when the acknowledged messages were sent. Each follower's stickiness period starts later,
/// on receipt, and so outlasts the lease.
instant core::lease_until() const {
  const auto* l = as_leader();
  constexpr instant long_ago{duration::min() / 2};
  if (!l || l->lease_void)
    return long_ago;
  if (leads_by_itself()) // no other replica can be elected, regardless of clocks
    return now_ + std::max(options_.lease, options_.heartbeat_interval);
  if (options_.lease == duration::zero())
    return long_ago;
  const auto confirmed = [&](const progress& p) { return p.answered.value ? p.answered_sent_at : long_ago; };
  return quorum_value(now_, confirmed) + options_.lease;
}

/// Releases the reads confirmed by the lease or a ReadIndex round, and starts a round for the rest. Reads
/// wait until an entry of this term commits, because the commit index may be stale until then (section 8).
void core::serve_reads() {
  auto& l = leading();
  if (l.reads.empty() || commit_ < l.term_start)
    return;
  const auto lease = lease_until();
  constexpr sequence_number all{std::numeric_limits<std::uint64_t>::max()};
  const auto confirmed = quorum_value(all, [](const progress& p) { return p.answered; });

  while (!l.reads.empty() && (now_ < lease || l.reads.front().after <= confirmed)) {
    const bool by_lease = now_ < lease;
    out_.ready_reads.push_back({l.reads.front().id, by_lease ? lease : never});
    l.reads.pop_front();
  }
  if (l.round && *l.round <= confirmed)
    l.round.reset();
  // One round confirms all reads that are pending now.
  if (l.reads.empty())
    l.round.reset();
  else if (!l.round)
    l.round = l.next_sequence;
}

void core::refuse_reads(refusal why) {
  for (const auto& r : leading().reads)
    out_.refused_reads.push_back({r.id, why});
  leading().reads.clear();
}

} // namespace troupe::raft
