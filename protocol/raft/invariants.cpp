#include "protocol/raft/invariants.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace troupe::raft {

namespace {

std::string describe(const core& c) {
  static constexpr const char* names[] = {"follower", "pre-candidate", "candidate", "leader"};
  return fmt::format("{} ({}, term {}, log {}..{} of term {}, commit {})", to_string(c.self()),
                     names[static_cast<int>(c.role())], c.term().value, c.log().first_index().value,
                     c.log().last_index().value, c.log().last_term().value, c.commit_index().value);
}

} // namespace

std::optional<message_number> answered_by(const peer_message& m) {
  const auto number = [](const auto* answer) -> std::optional<message_number> {
    if (!answer || answer->sequence == sequence_number{})
      return std::nullopt;
    return message_number{answer->term, answer->sequence};
  };
  if (const auto accepted = number(std::get_if<append_accepted>(&m)))
    return accepted;
  if (const auto rejected = number(std::get_if<append_rejected>(&m)))
    return rejected;
  return number(std::get_if<snapshot_reply>(&m));
}

std::optional<std::string> find_violation(const core& c) {
  const auto broken = [&](std::string_view rule) { return fmt::format("{}: {}", rule, describe(c)); };
  if (c.commit_index() > c.log().last_index())
    return broken("commit index must not exceed the last index");
  if (c.commit_index() < c.log().base_index())
    return broken("only committed entries may be compacted");
  if (c.stored_index() > c.log().last_index())
    return broken("stored index must not exceed the last index");
  if (c.log().last_term() > c.term())
    return broken("entry terms must not exceed the current term");
  const auto* l = c.as_leader();
  if (!l)
    return std::nullopt;
  if (c.voted_for() != c.self())
    return broken("a leader must have voted for itself");
  for (const auto& p : l->followers) {
    if (p.next <= p.match)
      return broken(fmt::format("next index must exceed match index: {} and {} for {}", p.next.value,
                                p.match.value, to_string(p.id)));
    if (p.match > c.log().last_index())
      return broken(
          fmt::format("match index of {} must not exceed the leader's last index", to_string(p.id)));
    if (p.flights.size() > c.settings().window_messages)
      return broken(fmt::format("too many messages in flight to {}", to_string(p.id)));
  }
  if (l->reads.size() > c.settings().max_waiting_reads)
    return broken("too many pending reads");
  return std::nullopt;
}

observer::observer(configuration initial, std::vector<entry_ptr> committed)
    : initial_(std::move(initial)), committed_(std::move(committed)) {
  // A leader commits only entries of its own term directly, so the last entry was committed in its own term.
  if (!committed_.empty())
    committed_in_.assign(committed_.size(), committed_.back()->term);
}

std::optional<std::string> observer::observe(const core& c, const effects& e) {
  auto before = std::move(seen_[c.self()]);
  auto members = newest_members(c, e, before);
  auto found = find_violation(c);
  if (!found)
    found = check_progress(c, e, before);
  if (!found)
    found = check_committed(c, e);
  if (!found)
    found = check_leader(c, before);
  for (const auto* messages : {&e.send_now, &e.send_once_stored}) {
    if (!found)
      found = check_numbers(c, *messages);
    if (!found)
      found = check_needed(c, *messages);
  }
  if (!found)
    found = check_sign_of_life(c, e, before);
  if (!found)
    found = check_changes(c, e, before);
  if (!found)
    found = check_standing(c, before, members);
  note(c, std::move(members));
  seen_[c.self()].answered = before.answered;
  return found;
}

void observer::started(const core& c) { note(c, members_up_to(c, c.log().last_index())); }

void observer::note(const core& c, placed_configuration members) {
  auto& known = seen_[c.self()];
  known = {
      c.term(), c.voted_for(),     c.commit_index(), c.role(), c.log().last_index(), {}, c.leader_heard_at(),
      {},       std::move(members)};
  if (const auto* l = c.as_leader())
    for (const auto& p : l->followers)
      known.match[p.id] = p.match;
}

std::optional<std::string> observer::check_progress(const core& c, const effects& e,
                                                    const seen& before) const {
  if (c.term() < before.term)
    return fmt::format("term monotonicity: {} was in term {}", describe(c), before.term.value);
  if (c.commit_index() < before.commit)
    return fmt::format("commit index monotonicity: {} had committed {}", describe(c), before.commit.value);
  auto next = (e.install ? e.install->last_index : before.commit) + 1;
  for (const auto& entry : e.committed) {
    if (entry->index != next)
      return fmt::format("applied exactly once and in order: {} emits entry {}, expected {}", describe(c),
                         entry->index.value, next.value);
    ++next;
  }
  if (c.term() == before.term && before.voted_for != nobody && c.voted_for() != before.voted_for)
    return fmt::format("one vote per term: {} had voted for {} and now for {}", describe(c),
                       to_string(before.voted_for), to_string(c.voted_for()));
  if (before.role == role_kind::leader && c.role() == role_kind::leader && c.term() == before.term &&
      c.log().last_index() < before.last_index)
    return fmt::format("leader append-only: the log of {} ended at {}", describe(c), before.last_index.value);
  if (before.role == role_kind::leader && c.role() == role_kind::leader && c.term() == before.term)
    for (const auto& p : c.as_leader()->followers)
      if (const auto known = before.match.find(p.id); known != before.match.end() && p.match < known->second)
        return fmt::format("match index monotonicity: {} lowered the match index of {} from {} to {}",
                           describe(c), to_string(p.id), known->second.value, p.match.value);
  return std::nullopt;
}

/// State machine safety: no two replicas apply different entries at an index (section 5.4.3).
std::optional<std::string> observer::check_committed(const core& c, const effects& e) {
  for (const auto& entry : e.committed) {
    const auto position = entry->index.value - 1;
    if (committed_.size() <= position) {
      committed_.resize(position + 1);
      committed_in_.resize(position + 1);
    }
    auto& first = committed_[position];
    if (!first) {
      first = entry;
      committed_in_[position] = c.term();
    } else if (first != entry && !(*first == *entry))
      return fmt::format(
          "state machine safety: {} commits an entry of term {} at index {}, where one of term {} was "
          "committed before",
          describe(c), entry->term.value, entry->index.value, first->term.value);
  }
  return std::nullopt;
}

std::optional<std::string> observer::check_leader(const core& c, const seen& before) {
  if (c.role() != role_kind::leader)
    return std::nullopt;
  // A sole voter's election counts only once it is durable. It sends nothing before that.
  if (c.active_configuration().voters.size() == 1 && c.stored_index() < c.as_leader()->term_start)
    return std::nullopt;
  const auto [known, is_new] = leaders_.emplace(c.term(), c.self());
  if (!is_new && known->second != c.self())
    return fmt::format("election safety: {} leads in the term of {}", describe(c), to_string(known->second));
  if (before.role == role_kind::leader && before.term == c.term())
    return std::nullopt;
  for (auto index = c.log().first_index(); index.value <= committed_.size(); ++index) {
    const auto& entry = committed_[index.value - 1];
    // Votes may be delayed for so long that a later leader has committed more entries.
    if (entry && committed_in_[index.value - 1] < c.term() && c.log().term_at(index) != entry->term)
      return fmt::format("leader completeness: {} lacks the entry of term {} that was committed at index {}",
                         describe(c), entry->term.value, index.value);
  }
  return std::nullopt;
}

/// Leases, ReadIndex and CheckQuorum rely on responses (thesis 6.2 and 6.4), so a response must refer to a
/// message that the leader sent in this term.
std::optional<std::string> observer::check_numbers(const core& c, const std::vector<outgoing>& messages) {
  std::optional<std::string> found;
  for (const auto& [to, message] : messages) {
    if (const auto* append = std::get_if<append_request>(&message))
      sent_[{c.self(), to}] = {append->term, append->sequence};
    if (const auto* piece = std::get_if<snapshot_piece>(&message))
      sent_[{c.self(), to}] = {piece->term, piece->sequence};
    if (const auto answered = answered_by(message); answered && sent_[{to, c.self()}] < *answered)
      found = fmt::format(
          "responses match a request of their term: {} responds to {} in term {} with sequence {}",
          describe(c), to_string(to), answered->term.value, answered->sequence.value);
  }
  return found;
}

/// A reordered message must not count as leader contact, because its sender may have crashed since.
std::optional<std::string> observer::check_sign_of_life(const core& c, const effects& e, seen& before) const {
  bool is_news = false;
  for (const auto& m : e.send_once_stored)
    if (const auto answered = answered_by(m.message); answered && *answered > before.answered) {
      before.answered = *answered;
      is_news = true;
    }
  if (is_news || c.leader_heard_at() <= before.leader_heard_at)
    return std::nullopt;
  return fmt::format("stale messages are not leader contact: {} recorded contact with {}, but had already "
                     "acknowledged message {} of term {}",
                     describe(c), to_string(c.known_leader()), before.answered.sequence.value,
                     before.answered.term.value);
}

/// A new leader first probes at the end of its log. It may back up only to an index that the follower
/// reported in a vote or a rejection, never because a response is late or lost.
std::optional<std::string> observer::check_needed(const core& c, const std::vector<outgoing>& messages) {
  for (const auto& [to, message] : messages) {
    if (const auto* vote = std::get_if<vote_reply>(&message); vote && vote->commit > log_index{})
      note_lacking({to, c.self(), vote->term}, vote->commit + 1);
    if (const auto* rejected = std::get_if<append_rejected>(&message))
      note_lacking({to, c.self(), rejected->term}, rejected->conflict_index);
    const relation follower{c.self(), to, c.term()};
    const auto* append = std::get_if<append_request>(&message);
    if (append && !lacks_.contains(follower))
      note_lacking(follower, append->previous_index + 1);
    const auto* piece = std::get_if<snapshot_piece>(&message);
    const auto known = lacks_.find(follower);
    const auto first = known == lacks_.end() ? log_index{} : known->second;
    if ((append && append->previous_index + 1 < first) || (piece && piece->last_index < first))
      return fmt::format(
          "no redundant replication: {} sends {} {} {}, but no entry before {} was reported missing",
          describe(c), to_string(to), append ? "entries after index" : "a snapshot at index",
          (append ? append->previous_index : piece->last_index).value, first.value);
  }
  return std::nullopt;
}

void observer::note_lacking(const relation& r, log_index first) {
  const auto [known, is_new] = lacks_.try_emplace(r, first);
  if (!is_new)
    known->second = std::min(known->second, first);
}

// ---- membership

/// The latest configuration at or before `index`. Compacted entries are looked up in the committed history,
/// because the snapshot's configuration is itself under test.
observer::placed_configuration observer::members_up_to(const core& c, log_index index) const {
  for (; index > log_index{}; index = index - 1) {
    const bool is_in_log = index > c.log().base_index();
    if (!is_in_log && index.value > committed_.size())
      continue;
    const auto& entry = is_in_log ? c.log().at(index) : committed_[index.value - 1];
    if (const auto* found = entry ? std::get_if<configuration>(&entry->payload) : nullptr)
      return {index, *found};
  }
  return {{}, initial_};
}

/// The configuration after a step. Avoids scanning the log where possible.
observer::placed_configuration observer::newest_members(const core& c, const effects& e,
                                                        const seen& before) const {
  for (auto i = e.write.entries.rbegin(); i != e.write.entries.rend(); ++i)
    if (const auto* appended = std::get_if<configuration>(&(*i)->payload))
      return {(*i)->index, *appended};
  const bool is_known = !before.members.what.voters.empty();
  return is_known && !e.write.truncate_behind && !e.install ? before.members
                                                            : members_up_to(c, c.log().last_index());
}

/// A leader changes one voter at a time, and only after committing the previous change and an entry of its
/// own term (thesis 4.1, 2015 errata).
std::optional<std::string> observer::check_changes(const core& c, const effects& e,
                                                   const seen& before) const {
  if (before.role != role_kind::leader || before.term != c.term())
    return std::nullopt;
  for (const auto& entry : e.write.entries) {
    const auto* next = std::get_if<configuration>(&entry->payload);
    if (!next)
      continue;
    const auto last = members_up_to(c, entry->index - 1);
    std::vector<replica_id> changed;
    std::set_symmetric_difference(last.what.voters.begin(), last.what.voters.end(), next->voters.begin(),
                                  next->voters.end(), std::back_inserter(changed));
    if (changed.size() > 1)
      return fmt::format("one voter changes at a time: {} changes {} of them", describe(c), changed.size());
    if (last.index > before.commit)
      return fmt::format("one membership change at a time: {} starts another before entry {} is committed",
                         describe(c), last.index.value);
    if (c.log().term_at(before.commit) != c.term())
      return fmt::format(
          "no membership change before an entry of the leader's term is committed: {} had committed {}",
          describe(c), before.commit.value);
  }
  return std::nullopt;
}

/// Only voters campaign, except that a removed voter may campaign and lead until its removal commits (thesis
/// 4.2.2). If elected after that, it leads until an entry of its term commits.
std::optional<std::string> observer::check_standing(const core& c, const seen& before,
                                                    const placed_configuration& members) const {
  const bool is_new = before.role != c.role() || before.commit != c.commit_index();
  if (!is_new || members.what.is_voter(c.self()))
    return std::nullopt;
  if (const auto* l = c.as_leader())
    return members.index <= c.commit_index() && c.commit_index() >= l->term_start
               ? std::optional(fmt::format("a removed leader steps down: {} was removed by entry {}",
                                           describe(c), members.index.value))
               : std::nullopt;
  if (c.role() != role_kind::candidate ||
      (members.index > c.commit_index() && members_up_to(c, members.index - 1).what.is_voter(c.self())))
    return std::nullopt;
  return fmt::format("only voters campaign: {} has not been a voter since entry {}", describe(c),
                     members.index.value);
}

std::optional<std::string> observer::compare_logs(const core& a, const core& b) {
  const auto first = std::max(a.log().first_index(), b.log().first_index());
  bool matched = false;
  for (auto index = std::min(a.log().last_index(), b.log().last_index()); index >= first; index = index - 1) {
    const auto& in_a = a.log().at(index);
    const auto& in_b = b.log().at(index);
    if (in_a == in_b) {
      matched = true;
      continue;
    }
    if (in_a->term == in_b->term && !(*in_a == *in_b))
      return fmt::format("log matching: {} and {} hold different entries of term {} at index {}", describe(a),
                         describe(b), in_a->term.value, index.value);
    if (matched && in_a->term != in_b->term)
      return fmt::format("log matching: {} and {} differ at index {} but agree on a later entry", describe(a),
                         describe(b), index.value);
    matched = matched || in_a->term == in_b->term;
  }
  return std::nullopt;
}

} // namespace troupe::raft
