// AppendEntries at the receiver: section 5.3, figure 2.

#include "protocol/invariant.hpp"
#include "protocol/raft/core.hpp"

namespace troupe::raft {

/// Records contact with the leader of `term`. Returns false if the term is stale, if the term has another
/// leader, or if the message is an old one from a leader that has already timed out.
bool core::accept_leader(replica_id from, term_number term, sequence_number sequence) {
  if (!observe_term(term))
    return false;
  if (role() == role_kind::leader || (known_leader() != nobody && known_leader() != from)) {
    refuse("two leaders in the same term");
    return false;
  }
  // A duplicated or reordered message may be arbitrarily old, so it does not prove that the leader is alive.
  const message_number number{term, sequence};
  if (number <= newest_heard_)
    return known_leader() == from;
  newest_heard_ = number;
  backoff_.on_leader_heard();
  // A candidate steps down on any message from the leader of its term, even if the logs do not match.
  if (known_leader() != from)
    role_ = follower{from, {}};
  restart_election_timer();
  loyal_until_ = now_ + options_.election_timeout_min;
  return true;
}

/// Sends the current term to a stale leader. Omits the sequence number, because those restart in each term:
/// if the sender were re-elected, it could acknowledge a message that was never received.
void core::tell_of_newer_term(replica_id to, term_number its_term) {
  if (its_term < hard_.term)
    reply(to, append_rejected{hard_.term, {}, {}, log_.last_index() + 1});
}

void core::on(replica_id from, append_request& m) {
  if (!accept_leader(from, m.term, m.sequence))
    return tell_of_newer_term(from, m.term);
  if (!skip_compacted(m))
    return refuse("append conflicts with the snapshot");
  if (m.previous_index > log_.last_index())
    return reply(from, append_rejected{hard_.term, m.sequence, {}, log_.last_index() + 1});
  const auto term_here = log_.term_at(m.previous_index);
  if (term_here != m.previous_term) {
    if (m.previous_index <= commit_)
      return refuse("append conflicts with a committed entry");
    return reply(from, append_rejected{hard_.term, m.sequence, *term_here,
                                       log_.first_index_of_term_at(m.previous_index)});
  }
  if (!store_entries(m))
    return;
  // Commit only entries that this request proved to match. Later ones may come from an earlier leader.
  auto& role = std::get<follower>(role_);
  const auto proved = m.previous_index + m.entries.size();
  role.verified = std::max(role.verified, proved);
  commit_up_to(std::min(m.commit, proved), false);
  reply(from, append_accepted{hard_.term, m.sequence, proved});
}

/// Drops the request's entries that the snapshot covers. They are committed, so they must match; returns
/// false if the last one does not.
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

/// Appends missing entries and replaces conflicting ones. Keeps all others, because a stale or short request
/// must not truncate the log. Returns false on a conflict with a committed entry.
bool core::store_entries(append_request& m) {
  for (auto& e : m.entries) {
    const auto term_here = log_.term_at(e->index);
    if (term_here == e->term)
      continue;
    if (term_here) {
      if (e->index <= commit_) {
        refuse("append conflicts with a committed entry");
        return false;
      }
      truncate_log_behind(e->index - 1);
    }
    append_to_log(std::move(e));
  }
  return true;
}

/// A notice has no sequence number and may be stale, so it does not reset the election timer.
void core::on(replica_id from, commit_notice& m) {
  if (observe_term(m.term) && role() == role_kind::follower && known_leader() == from)
    commit_up_to(std::min(m.commit, std::get<follower>(role_).verified), false);
}

} // namespace troupe::raft
