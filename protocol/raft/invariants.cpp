#include "protocol/raft/invariants.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace troupe::raft {

namespace {

std::string describe(const core& node) {
  static constexpr const char* names[] = {"follower", "pre-candidate", "candidate", "leader"};
  return fmt::format("{} ({}, term {}, last entry {} of term {}, commit {})", to_string(node.self()),
                     names[static_cast<int>(node.role())], node.term().value, node.log().last_index().value,
                     node.log().last_term().value, node.commit_index().value);
}

} // namespace

std::optional<message_id> responded_message_id(const peer_message& message) {
  const auto id_of = [](const auto* response) -> std::optional<message_id> {
    if (!response || response->sequence == sequence_number{})
      return std::nullopt;
    return message_id{response->term, response->sequence};
  };
  if (const auto accepted = id_of(std::get_if<append_accepted>(&message)))
    return accepted;
  if (const auto rejected = id_of(std::get_if<append_rejected>(&message)))
    return rejected;
  return id_of(std::get_if<snapshot_reply>(&message));
}

std::optional<std::string> find_violation(const core& node) {
  const auto violation = [&](std::string_view rule) { return fmt::format("{}: {}", rule, describe(node)); };
  if (node.commit_index() > node.log().last_index())
    return violation("commit index must not exceed the last index");
  if (node.commit_index() < node.log().base_index())
    return violation("only committed entries may be compacted");
  if (node.stored_index() > node.log().last_index())
    return violation("stored index must not exceed the last index");
  if (node.log().first_cached_index() >
      std::max(node.log().base_index(), std::min(node.commit_index(), node.stored_index())) + 1)
    return violation("only committed and stored entries may be evicted");
  if (node.log().last_term() > node.term())
    return violation("entry terms must not exceed the current term");
  const auto* state = node.as_leader();
  if (!state)
    return std::nullopt;
  if (node.voted_for() != node.self())
    return violation("a leader must have voted for itself");
  for (const auto& peer : state->followers) {
    if (peer.next <= peer.match)
      return violation(fmt::format("next index must exceed match index: {} and {} for {}", peer.next.value,
                                   peer.match.value, to_string(peer.id)));
    if (peer.match > node.log().last_index())
      return violation(
          fmt::format("match index of {} must not exceed the leader's last index", to_string(peer.id)));
    if ((peer.state == progress_state::snapshot) != (peer.in_transit.snapshot != nullptr))
      return violation(fmt::format("a snapshot must be in transit to {} exactly in the snapshot state",
                                   to_string(peer.id)));
    if (peer.inflights.size() > node.settings().max_inflight_messages)
      return violation(fmt::format("too many messages in flight to {}", to_string(peer.id)));
  }
  if (state->pending_reads.size() > node.settings().max_pending_reads)
    return violation("too many pending reads");
  return std::nullopt;
}

invariant_checker::invariant_checker(configuration initial, std::vector<entry_ptr> committed)
    : initial_(std::move(initial)), committed_(std::move(committed)) {
  // A leader commits only entries of its own term directly, so the last entry was committed in its own term.
  if (!committed_.empty())
    commit_terms_.assign(committed_.size(), committed_.back()->term);
}

std::optional<std::string> invariant_checker::observe(const core& node, const effects& output) {
  auto before = std::move(replicas_[node.self()]);
  auto members = latest_config(node, output, before);
  auto violation = find_violation(node);
  if (!violation)
    violation = check_monotonicity(node, output, before);
  if (!violation)
    violation = check_committed(node, output);
  if (!violation)
    violation = check_leader(node, before);
  for (const auto* messages : {&output.send_now, &output.send_after_persist}) {
    // These two also record what was sent, which later steps need even if this one has a violation.
    if (auto found = check_sequences(node, *messages); found && !violation)
      violation = std::move(found);
    if (auto found = check_no_redundant_sends(node, *messages); found && !violation)
      violation = std::move(found);
  }
  if (!violation)
    violation = check_leader_contact(node, output, before);
  if (!violation)
    violation = check_config_changes(node, output, before);
  if (!violation)
    violation = check_non_voter_role(node, before, members);
  record_state(node, std::move(members));
  replicas_[node.self()].acked = before.acked;
  return violation;
}

void invariant_checker::on_start(const core& node) {
  record_state(node, config_at(node, node.log().last_index()));
}

void invariant_checker::record_state(const core& node, indexed_configuration members) {
  auto& known = replicas_[node.self()];
  known = {node.term(),
           node.voted_for(),
           node.commit_index(),
           node.role(),
           node.log().last_index(),
           {},
           node.last_leader_contact(),
           {},
           std::move(members)};
  if (const auto* state = node.as_leader())
    for (const auto& peer : state->followers)
      known.match[peer.id] = peer.match;
}

std::optional<std::string> invariant_checker::check_monotonicity(const core& node, const effects& output,
                                                                 const replica_state& before) const {
  if (node.term() < before.term)
    return fmt::format("term monotonicity: {} was in term {}", describe(node), before.term.value);
  if (node.commit_index() < before.commit)
    return fmt::format("commit index monotonicity: {} had committed {}", describe(node), before.commit.value);
  auto next = output.replay_up_to.value_or(output.install_snapshot ? output.install_snapshot->last_index
                                                                   : before.commit) +
              1;
  for (const auto& entry : output.committed) {
    if (entry->index != next)
      return fmt::format("applied exactly once and in order: {} emits entry {}, expected {}", describe(node),
                         entry->index.value, next.value);
    ++next;
  }
  if (node.term() == before.term && before.voted_for != no_replica && node.voted_for() != before.voted_for)
    return fmt::format("one vote per term: {} had voted for {} and now for {}", describe(node),
                       to_string(before.voted_for), to_string(node.voted_for()));
  if (before.role == role_kind::leader && node.role() == role_kind::leader && node.term() == before.term &&
      node.log().last_index() < before.last_index)
    return fmt::format("leader append-only: the log of {} ended at {}", describe(node),
                       before.last_index.value);
  if (before.role == role_kind::leader && node.role() == role_kind::leader && node.term() == before.term)
    for (const auto& peer : node.as_leader()->followers)
      if (const auto known = before.match.find(peer.id);
          known != before.match.end() && peer.match < known->second)
        return fmt::format("match index monotonicity: {} lowered the match index of {} from {} to {}",
                           describe(node), to_string(peer.id), known->second.value, peer.match.value);
  return std::nullopt;
}

/// State machine safety: no two replicas apply different entries at an index (section 5.4.3).
std::optional<std::string> invariant_checker::check_committed(const core& node, const effects& output) {
  for (const auto& entry : output.committed) {
    const auto position = entry->index.value - 1;
    if (committed_.size() <= position) {
      committed_.resize(position + 1);
      commit_terms_.resize(position + 1);
    }
    auto& first = committed_[position];
    if (!first) {
      first = entry;
      commit_terms_[position] = node.term();
    } else if (first != entry && !(*first == *entry))
      return fmt::format(
          "state machine safety: {} commits an entry of term {} at index {}, where one of term {} was "
          "committed before",
          describe(node), entry->term.value, entry->index.value, first->term.value);
  }
  return std::nullopt;
}

std::optional<std::string> invariant_checker::check_leader(const core& node, const replica_state& before) {
  if (node.role() != role_kind::leader)
    return std::nullopt;
  // A sole voter's election counts only once it is durable. It sends nothing before that.
  if (node.active_configuration().voters.size() == 1 && node.stored_index() < node.as_leader()->term_start)
    return std::nullopt;
  const auto [known, is_new] = leaders_.emplace(node.term(), node.self());
  if (!is_new && known->second != node.self())
    return fmt::format("election safety: {} leads in the term of {}", describe(node),
                       to_string(known->second));
  if (before.role == role_kind::leader && before.term == node.term())
    return std::nullopt;
  for (auto index = node.log().first_index(); index.value <= committed_.size(); ++index) {
    const auto& entry = committed_[index.value - 1];
    // A candidate can win with delayed votes after a later leader has committed more entries, so only commits
    // of earlier terms count.
    if (entry && commit_terms_[index.value - 1] < node.term() && node.log().term_at(index) != entry->term)
      return fmt::format("leader completeness: {} lacks the entry of term {} that was committed at index {}",
                         describe(node), entry->term.value, index.value);
  }
  return std::nullopt;
}

/// Leases, ReadIndex and CheckQuorum rely on responses (thesis 6.2 and 6.4), so a response must refer to a
/// message that the leader sent in this term.
std::optional<std::string> invariant_checker::check_sequences(const core& node,
                                                              const std::vector<outgoing>& messages) {
  std::optional<std::string> violation;
  for (const auto& [to, message] : messages) {
    if (const auto* append = std::get_if<append_request>(&message))
      sent_[{node.self(), to}] = {append->term, append->sequence};
    if (const auto* chunk = std::get_if<snapshot_chunk>(&message))
      sent_[{node.self(), to}] = {chunk->term, chunk->sequence};
    if (const auto acked = responded_message_id(message); acked && sent_[{to, node.self()}] < *acked)
      violation = fmt::format(
          "responses match a request of their term: {} responds to {} in term {} with sequence {}",
          describe(node), to_string(to), acked->term.value, acked->sequence.value);
  }
  return violation;
}

/// A reordered message must not count as leader contact, because its sender may have crashed since.
std::optional<std::string> invariant_checker::check_leader_contact(const core& node, const effects& output,
                                                                   replica_state& before) const {
  bool is_newer = false;
  for (const auto& message : output.send_after_persist)
    if (const auto acked = responded_message_id(message.message); acked && *acked > before.acked) {
      before.acked = *acked;
      is_newer = true;
    }
  // A message with invalid content, such as a snapshot that cannot be loaded, is contact but gets no
  // response.
  if (is_newer || output.input_error || node.last_leader_contact() <= before.last_leader_contact)
    return std::nullopt;
  return fmt::format("stale messages are not leader contact: {} recorded contact with {}, but had already "
                     "acknowledged message {} of term {}",
                     describe(node), to_string(node.known_leader()), before.acked.sequence.value,
                     before.acked.term.value);
}

/// A new leader first probes at the end of its log. It may back up only to an index that the follower
/// reported in a vote or a rejection, never because a response is late or lost.
std::optional<std::string>
invariant_checker::check_no_redundant_sends(const core& node, const std::vector<outgoing>& messages) {
  for (const auto& [to, message] : messages) {
    if (const auto* vote = std::get_if<vote_reply>(&message); vote && vote->commit > log_index{})
      record_missing({to, node.self(), vote->term}, vote->commit + 1);
    if (const auto* rejected = std::get_if<append_rejected>(&message))
      record_missing({to, node.self(), rejected->term}, rejected->conflict_index);
    const follower_key follower{node.self(), to, node.term()};
    const auto* append = std::get_if<append_request>(&message);
    if (append && !first_missing_.contains(follower))
      record_missing(follower, append->previous_index + 1);
    const auto* chunk = std::get_if<snapshot_chunk>(&message);
    const auto known = first_missing_.find(follower);
    const auto first = known == first_missing_.end() ? log_index{} : known->second;
    if ((append && append->previous_index + 1 < first) || (chunk && chunk->last_index < first))
      return fmt::format(
          "no redundant replication: {} sends {} {} {}, but no entry before {} was reported missing",
          describe(node), to_string(to), append ? "entries after index" : "a snapshot at index",
          (append ? append->previous_index : chunk->last_index).value, first.value);
  }
  return std::nullopt;
}

void invariant_checker::record_missing(const follower_key& key, log_index first) {
  const auto [known, is_new] = first_missing_.try_emplace(key, first);
  if (!is_new)
    known->second = std::min(known->second, first);
}

// ---- membership

/// The latest configuration at or before `index`. Uncached entries are looked up in the committed history,
/// because the snapshot's configuration is itself under test.
invariant_checker::indexed_configuration invariant_checker::config_at(const core& node,
                                                                      log_index index) const {
  for (; index > log_index{}; index = index - 1) {
    const bool is_in_log = index >= node.log().first_cached_index();
    if (!is_in_log && index.value > committed_.size())
      continue;
    const auto& entry = is_in_log ? node.log().at(index) : committed_[index.value - 1];
    if (const auto* found = entry ? std::get_if<configuration>(&entry->payload) : nullptr)
      return {index, *found};
  }
  return {{}, initial_};
}

/// The configuration after a step. Avoids scanning the log where possible.
invariant_checker::indexed_configuration
invariant_checker::latest_config(const core& node, const effects& output, const replica_state& before) const {
  for (auto i = output.write.entries.rbegin(); i != output.write.entries.rend(); ++i)
    if (const auto* appended = std::get_if<configuration>(&(*i)->payload))
      return {(*i)->index, *appended};
  const bool is_known = !before.members.config.voters.empty();
  return is_known && !output.write.truncate_after && !output.install_snapshot
             ? before.members
             : config_at(node, node.log().last_index());
}

/// A leader changes one voter at a time, and only after committing the previous change and an entry of its
/// own term (thesis 4.1, 2015 errata).
std::optional<std::string> invariant_checker::check_config_changes(const core& node, const effects& output,
                                                                   const replica_state& before) const {
  if (before.role != role_kind::leader || before.term != node.term())
    return std::nullopt;
  for (const auto& entry : output.write.entries) {
    const auto* next = std::get_if<configuration>(&entry->payload);
    if (!next)
      continue;
    const auto previous = config_at(node, entry->index - 1);
    std::vector<replica_id> changed;
    std::set_symmetric_difference(previous.config.voters.begin(), previous.config.voters.end(),
                                  next->voters.begin(), next->voters.end(), std::back_inserter(changed));
    if (changed.size() > 1)
      return fmt::format("one voter changes at a time: {} changes {} of them", describe(node),
                         changed.size());
    if (previous.index > before.commit)
      return fmt::format("one membership change at a time: {} starts another before entry {} is committed",
                         describe(node), previous.index.value);
    if (node.log().term_at(before.commit) != node.term())
      return fmt::format(
          "no membership change before an entry of the leader's term is committed: {} had committed {}",
          describe(node), before.commit.value);
  }
  return std::nullopt;
}

/// Only voters campaign, except that a removed voter may campaign and lead until its removal commits (thesis
/// 4.2.2). If elected after that, it leads until an entry of its term commits.
std::optional<std::string>
invariant_checker::check_non_voter_role(const core& node, const replica_state& before,
                                        const indexed_configuration& members) const {
  const bool state_changed = before.role != node.role() || before.commit != node.commit_index();
  if (!state_changed || members.config.is_voter(node.self()))
    return std::nullopt;
  if (const auto* state = node.as_leader())
    return members.index <= node.commit_index() && node.commit_index() >= state->term_start
               ? std::optional(fmt::format("a removed leader steps down: {} was removed by entry {}",
                                           describe(node), members.index.value))
               : std::nullopt;
  if (node.role() != role_kind::candidate ||
      (members.index > node.commit_index() &&
       config_at(node, members.index - 1).config.is_voter(node.self())))
    return std::nullopt;
  return fmt::format("only voters campaign: {} has not been a voter since entry {}", describe(node),
                     members.index.value);
}

std::optional<std::string> invariant_checker::compare_logs(const core& a, const core& b) {
  const auto first = std::max(a.log().first_cached_index(), b.log().first_cached_index());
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
