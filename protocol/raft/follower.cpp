// AppendEntries at the receiver: section 5.3, figure 2.

#include "protocol/invariant.hpp"
#include "protocol/raft/core.hpp"

namespace troupe::raft {

/// Notes that `from` leads `term` and is alive. False if that term is over, if the sender cannot be its
/// leader, or if an older message arrives late and this replica has given up that leader.
bool core::accept_leader(replica_id from, term_number term, sequence_number sequence) {
  if (!observe_term(term))
    return false;
  if (role() == role_kind::leader || (known_leader() != nobody && known_leader() != from)) {
    refuse("a second leader in one term");
    return false;
  }
  // The follower receives 4, then 5, then 4 again. The second 4 may have been on its way for long, so it does
  // not show that the leader is still alive.
  const message_number number{term, sequence};
  if (number <= newest_heard_)
    return known_leader() == from;
  newest_heard_ = number;
  backoff_.on_leader_heard();
  // A candidate gives up on any message of the leader of its term, even if the log does not match.
  if (known_leader() != from)
    role_ = follower{from, {}};
  restart_election_timer();
  loyal_until_ = now_ + options_.election_timeout_min;
  return true;
}

/// Tells the leader of an earlier term that its term is over. The answer does not name the message's number.
/// Numbers begin anew with each term: if the sender leads again, this number could confirm a message that
/// nobody has received.
void core::tell_of_newer_term(replica_id to, term_number its_term) {
  if (its_term < hard_.term)
    reply(to, append_rejected{hard_.term, {}, {}, log_.last_index() + 1});
}

void core::on(replica_id from, append_request& m) {
  if (!accept_leader(from, m.term, m.sequence))
    return tell_of_newer_term(from, m.term);
  if (!skip_compacted(m))
    return refuse("an append that contradicts the snapshot");
  if (m.previous_index > log_.last_index())
    return reply(from, append_rejected{hard_.term, m.sequence, {}, log_.last_index() + 1});
  const auto term_here = log_.term_at(m.previous_index);
  if (term_here != m.previous_term) {
    if (m.previous_index <= commit_)
      return refuse("an append that contradicts what is committed");
    return reply(from, append_rejected{hard_.term, m.sequence, *term_here,
                                       log_.first_index_of_term_at(m.previous_index)});
  }
  if (!store_entries(m))
    return;
  // This message commits only the entries that it proved to match. What follows in the log may come from an
  // earlier leader.
  auto& role = std::get<follower>(role_);
  const auto proved = m.previous_index + m.entries.size();
  role.verified = std::max(role.verified, proved);
  commit_up_to(std::min(m.commit, proved), false);
  reply(from, append_accepted{hard_.term, m.sequence, proved});
}

/// Drops entries that the snapshot has replaced. They were committed, so they must match. False if the last
/// one does not.
bool core::skip_compacted(append_request& m) const {
  if (m.previous_index >= log_.base_index())
    return true;
  const auto base_term = *log_.term_at(log_.base_index());
  const auto behind = log_.base_index() - m.previous_index;
  if (m.entries.size() >= behind && m.entries[behind - 1]->term != base_term)
    return false;
  m.entries.erase(m.entries.begin(), m.entries.begin() + static_cast<std::ptrdiff_t>(std::min<std::uint64_t>(
                                                             behind, m.entries.size())));
  m.previous_index = log_.base_index();
  m.previous_term = base_term;
  return true;
}

/// Adds missing entries and replaces conflicting ones. Other entries stay: an old or short message must not
/// cut the log. False if the message contradicts a committed entry.
bool core::store_entries(append_request& m) {
  for (auto& e : m.entries) {
    const auto term_here = log_.term_at(e->index);
    if (term_here == e->term)
      continue;
    if (term_here) {
      if (e->index <= commit_) {
        refuse("an append that contradicts what is committed");
        return false;
      }
      truncate_log_behind(e->index - 1);
    }
    append_to_log(std::move(e));
  }
  return true;
}

/// A notice has no number, so nobody can tell whether it is late. It does not show that the leader is alive.
void core::on(replica_id from, commit_notice& m) {
  if (observe_term(m.term) && role() == role_kind::follower && known_leader() == from)
    commit_up_to(std::min(m.commit, std::get<follower>(role_).verified), false);
}

} // namespace troupe::raft
