// Leadership transfer (thesis 3.10) and single-server membership changes (thesis 4.1 and 4.2).

#include "protocol/raft/core.hpp"

#include <fmt/format.h>

namespace troupe::raft {

// ---- leadership transfer

void core::take(transfer& in) {
  auto* l = std::get_if<leader>(&role_);
  if (!l)
    return refuse("only a leader can transfer leadership");
  if (in.to == self_ || !active_configuration().is_voter(in.to))
    return refuse(fmt::format("cannot transfer leadership to {}: not another voter", to_string(in.to)));
  if (is_silent(*follower_of_mine(in.to)))
    return refuse(fmt::format("cannot transfer leadership to {}: unreachable", to_string(in.to)));
  const auto timeout = options_.election_timeout_min * backoff_.replication_scale();
  // A repeated request does not extend the deadline: writes wait for one election timeout at most.
  const auto give_up_at = l->handover ? l->handover->give_up_at : now_ + timeout;
  l->handover = raft::handover{in.to, give_up_at};
  l->lease_void = true;
  out_.lease_over = true;
}

/// Brings the transferee up to date, then sends timeout_now. Writes are blocked meanwhile. The transfer is
/// aborted after an election timeout.
void core::continue_handover() {
  auto& l = leading();
  if (!l.handover)
    return;
  auto* p = follower_of_mine(l.handover->to);
  if (now_ >= l.handover->give_up_at)
    return l.handover.reset();
  if (l.handover->asked)
    return;
  if (p->match == log_.last_index()) {
    if (commit_ < log_.last_index()) // commit and reply to pending writes first
      return;
    if (p->told_commit < commit_)
      send(p->id, commit_notice{hard_.term, commit_});
    p->told_commit = commit_;
    l.handover->asked = true;
    return send(p->id, timeout_now{hard_.term});
  }
  if (p->installing) // snapshot responses trigger the next chunk
    return;
  const bool late = p->is_late(now_, options_);
  if (late ? now_ >= p->retry_at(options_) : p->next <= log_.last_index() && !p->window_is_full(options_))
    send_append(*p);
}

void core::on(replica_id from, timeout_now& m) {
  if (!observe_term(m.term))
    return;
  if (known_leader() != from || role() == role_kind::leader || !is_voter())
    return refuse("timeout_now from a non-leader or to a non-voter");
  start_election(true);
}

// ---- membership

namespace {

bool is_strictly_sorted(const std::vector<replica_id>& ids) {
  return std::adjacent_find(ids.begin(), ids.end(), std::greater_equal<>()) == ids.end();
}

std::optional<std::string> find_fault(const configuration& from, const configuration& to) {
  if (to.voters.empty())
    return "a configuration needs a voter";
  if (!is_strictly_sorted(to.voters) || !is_strictly_sorted(to.learners))
    return "configuration ids must be sorted and unique";
  if (std::any_of(to.learners.begin(), to.learners.end(), [&](replica_id id) { return to.is_voter(id); }))
    return "a member cannot be both voter and learner";
  std::vector<replica_id> changed;
  std::set_symmetric_difference(from.voters.begin(), from.voters.end(), to.voters.begin(), to.voters.end(),
                                std::back_inserter(changed));
  if (changed.size() > 1)
    return "majorities before and after must overlap: change one voter at a time";
  return std::nullopt;
}

} // namespace

const char* core::obstacle_to_change() const {
  const auto* l = as_leader();
  if (!l)
    return "only a leader can change the configuration";
  if (l->handover)
    return "no change during a leadership transfer";
  // Otherwise two leaders could each rely on a change that the other has not seen (thesis 4.1, 2015 errata).
  if (commit_ < l->term_start)
    return "no change before an entry of this term is committed";
  if (configurations_.back().first > commit_)
    return "no change before the last one is committed";
  return nullptr;
}

void core::take(reconfigure& in) {
  if (const auto* const obstacle = obstacle_to_change())
    return refuse(obstacle);
  if (auto fault = find_fault(active_configuration(), in.configuration))
    return refuse(std::move(*fault));
  out_.lease_over = leads_by_itself(); // the sole voter's implicit lease ends
  append_new(std::move(in.configuration));
  leading().uncommitted_bytes += log_.bytes_at(log_.last_index());
  track_followers();
  // Probe new members immediately, since they may count towards the quorum
  for (auto& p : leading().followers)
    if (p.last_sequence == sequence_number{})
      send_append(p);
}

} // namespace troupe::raft
