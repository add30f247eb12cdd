// AppendEntries at the receiver: section 5.3, figure 2.

#include "protocol/invariant.hpp"
#include "protocol/raft/core.hpp"

namespace troupe::raft {

/// Records contact with the leader of `term`. Returns false if the term is stale, if the term has another
/// leader, or if the message is an old one from a leader that has already timed out.
bool core::accept_leader(replica_id from, term_number term, sequence_number sequence) {
  if (!observe_term(from, term))
    return false;
  if (role() == role_kind::leader || (known_leader() != no_replica && known_leader() != from)) {
    reject("two leaders in the same term");
    return false;
  }
  // A duplicated or reordered message may be arbitrarily old, so it does not prove that the leader is alive.
  const message_id id{.term = term, .sequence = sequence};
  if (id <= latest_leader_message_) {
    if (known_leader() != from)
      decide(act::disregards_message, from, {.kind = because::overtaken_message});
    return known_leader() == from;
  }
  latest_leader_message_ = id;
  advisor_.on_leader_contact();
  is_leader_lost_ = false;
  // A candidate steps down on any message from the leader of its term, even if the logs do not match.
  if (known_leader() != from) {
    decide(act::follows, from, {.kind = because::leads_term, .term = term});
    role_ = follower{.leader = from};
  }
  restart_election_timer();
  sticks_until_ = now_ + options_.election_timeout_min;
  return true;
}

/// Sends the current term to a stale leader. Omits the sequence number, because those restart in each term:
/// if re-elected, that leader could mistake the response for an acknowledgement of a newer message. Drill:
/// pitfall-20-stale-sequence-number.
void core::reject_stale_leader(replica_id to, term_number sender_term) {
  if (sender_term < hard_state_.term)
    send_after_persist(to, append_rejected{.term = hard_state_.term,
                                           .sequence = {},
                                           .conflict_term = {},
                                           .conflict_index = log_.last_index() + 1});
}

/// Accepts entries only if this log has the one before them (section 5.3).
///
/// A term has one leader, which creates one entry for each index. So an index and a term identify an entry.
/// Every replica that has it has made this same check for its predecessor, and so on back to the start. One
/// matching entry thus proves that the two logs are equal up to there. Drill: figure-7.
///
/// The acknowledgement waits for the disk. The leader may reply to a client on the strength of it, and a
/// crash must not then leave the entry on a minority. Drill: pitfall-16-persist-before-sending.
void core::on_message(replica_id from, append_request& message) {
  if (!accept_leader(from, message.term, message.sequence))
    return reject_stale_leader(from, message.term);
  if (!skip_compacted(message))
    return reject("append conflicts with the snapshot");
  if (log_.term_at(message.previous_index) != message.previous_term)
    return refuse_append(from, message);
  if (!store_entries(from, message))
    return;
  // Commit only entries that this request proved to match. Later ones may come from an earlier leader, and
  // differ from those that the commit index refers to. Drill: pitfall-11-commit-only-matched-entries.
  auto& role = std::get<follower>(role_);
  const auto last_matched = message.previous_index + message.entries.size();
  role.verified = std::max(role.verified, last_matched);
  adopt_commit(from, std::min(message.commit, last_matched));
  send_after_persist(
      from, append_accepted{.term = hard_state_.term, .sequence = message.sequence, .match = last_matched});
}

/// Refuses an append whose previous entry is not in this log. The reply says where the leader should try next
/// (the end of section 5.3).
void core::refuse_append(replica_id from, const append_request& message) {
  const auto index = message.previous_index;
  append_rejected reply{.term = hard_state_.term,
                        .sequence = message.sequence,
                        .conflict_term = {},
                        .conflict_index = log_.last_index() + 1};
  if (const auto local_term = log_.term_at(index)) {
    if (index <= commit_)
      return reject("append conflicts with a committed entry");
    reply.conflict_term = *local_term;
    reply.conflict_index = log_.first_index_of_term_at(index);
    decide(act::refuses_append, from,
           {.kind = because::terms_differ,
            .term = message.previous_term,
            .own_term = *local_term,
            .index = index});
  } else {
    decide(act::refuses_append, from,
           {.kind = because::log_too_short, .index = index, .own_index = log_.last_index()});
  }
  send_after_persist(from, reply);
}

/// Drops the request's entries that the snapshot covers. They are committed, so they must match; returns
/// false if the last one does not.
bool core::skip_compacted(append_request& message) const {
  if (message.previous_index >= log_.base_index())
    return true;
  const auto base_term = *log_.term_at(log_.base_index());
  const auto compacted = log_.base_index() - message.previous_index;
  if (message.entries.size() >= compacted && message.entries[compacted - 1]->term != base_term)
    return false;
  message.entries.erase(message.entries.begin(),
                        message.entries.begin() + static_cast<std::ptrdiff_t>(std::min<std::uint64_t>(
                                                      compacted, message.entries.size())));
  message.previous_index = log_.base_index();
  message.previous_term = base_term;
  return true;
}

/// Appends missing entries and replaces conflicting ones. Returns false on a conflict with a committed entry.
///
/// The end of a request is not the end of the leader's log. A request can arrive after a longer one, which
/// this replica has acknowledged, and the leader has perhaps committed. Truncating there would take back that
/// acknowledgement. Drill: pitfall-10-stale-appends.
///
/// Only a different term at the same index proves that the leader lacks an entry. No commit has then counted
/// this copy. An earlier leader's commit would have put the entry into this leader's log (section 5.4.3), and
/// a later leader has not reached this replica, or it would refuse the request. That later leader may well
/// have committed the entry with other copies. Drills: pitfall-10-real-conflict and
/// pitfall-10-committed-elsewhere.
bool core::store_entries(replica_id from, append_request& message) {
  require_role(role_kind::follower, "stores a leader's entries");
  require(log_.term_at(message.previous_index) == message.previous_term,
          "entries are stored after entry {}, which does not match", message.previous_index.value);
  for (auto& entry : message.entries) {
    const auto local_term = log_.term_at(entry->index);
    if (local_term == entry->term)
      continue;
    if (local_term) {
      if (entry->index <= commit_) {
        reject("append conflicts with a committed entry");
        return false;
      }
      decide(act::truncates, from,
             {.kind = because::terms_differ,
              .term = entry->term,
              .own_term = *local_term,
              .index = entry->index});
      truncate_log_after(entry->index - 1);
    }
    append_to_log(std::move(entry));
  }
  if (!effects_.write.entries.empty())
    decide(act::stores_entries, from, {.kind = because::log_matches, .index = log_.last_index()});
  return true;
}

/// A notice has no sequence number and may be stale, so it does not reset the election timer.
void core::on_message(replica_id from, commit_notice& message) {
  if (observe_term(from, message.term) && role() == role_kind::follower && known_leader() == from)
    adopt_commit(from, std::min(message.commit, std::get<follower>(role_).verified));
}

} // namespace troupe::raft
