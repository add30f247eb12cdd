#include "test/support/core_fixture.hpp"

#include <iterator>

namespace troupe::test {

namespace {

/// Merges the effects of a later step into `merged`, except for its storage write, of which only a
/// snapshot is kept.
void merge(raft::effects& merged, raft::effects&& output) {
  const auto add = [](auto& to, auto& from) {
    to.insert(to.end(), std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
  };
  add(merged.send_now, output.send_now);
  add(merged.send_after_persist, output.send_after_persist);
  add(merged.committed, output.committed);
  merged.reply_to_clients = merged.reply_to_clients || output.reply_to_clients;
  add(merged.ready_reads, output.ready_reads);
  add(merged.decisions, output.decisions);
  add(merged.rejected_reads, output.rejected_reads);
  if (output.install_snapshot) {
    merged.install_snapshot = output.install_snapshot;
    merged.write.snapshot = output.write.snapshot;
  }
  if (output.soft_state)
    merged.soft_state = output.soft_state;
  if (output.lost_entries)
    merged.lost_entries = output.lost_entries;
  if (output.input_error)
    merged.input_error = output.input_error;
  merged.next_deadline = output.next_deadline;
}

} // namespace

append_request make_append(std::uint64_t term, std::uint64_t sequence, entry_id previous,
                           std::uint64_t commit, std::vector<raft::entry_ptr> entries) {
  return {{term}, {sequence}, {previous.index}, {previous.term}, {commit}, std::move(entries)};
}

append_accepted make_accepted(std::uint64_t term, std::uint64_t sequence, std::uint64_t match) {
  return {{term}, {sequence}, {match}};
}

append_rejected make_rejected(std::uint64_t term, std::uint64_t sequence, std::uint64_t conflict_term,
                              std::uint64_t conflict_index) {
  return {{term}, {sequence}, {conflict_term}, {conflict_index}};
}

vote_request make_vote_request(std::uint64_t term, entry_id last, bool transfer) {
  return {{term}, {last.index}, {last.term}, transfer};
}

snapshot_chunk make_chunk(std::uint64_t term, std::uint64_t sequence, entry_id last, std::uint64_t offset,
                          std::string data, bool done) {
  return {{term}, {sequence}, {last.index}, {last.term}, voters(3).voters, {}, offset, std::move(data), done};
}

std::vector<raft::entry_ptr> entries_with_terms(const std::vector<std::uint64_t>& terms) {
  std::vector<raft::entry_ptr> result;
  for (const auto term : terms)
    result.push_back(make_log_entry(term, result.size() + 1));
  return result;
}

raft::stored_state make_stored_state(std::uint64_t term, replica_id voted_for,
                                     const std::vector<std::uint64_t>& entry_terms) {
  return {{{term}, voted_for}, nullptr, entries_with_terms(entry_terms)};
}

core_fixture::core_fixture(std::size_t size, const raft::options& opts, raft::stored_state recovered)
    : core_fixture(voters(size), opts, std::move(recovered)) {}

core_fixture::core_fixture(raft::configuration initial, const raft::options& opts,
                           raft::stored_state recovered)
    : core_(id_of(0), std::move(initial), opts, now_, std::move(recovered)) {
  // Skip the leader stickiness period that follows a restart.
  now_ = now_ + opts.election_timeout_min;
}

const raft::effects& core_fixture::step(raft::input in) {
  effects = core_.step(now_, std::move(in));
  if (auto_persist && !effects.write.entries.empty()) {
    const auto last_entry = effects.write.entries.back();
    merge(effects, core_.step(now_, raft::stored{last_entry->index, last_entry->term}));
  }
  if (effects.write.received_part) {
    staged = stager_.write(*effects.write.received_part);
    if (auto_persist && staged.data)
      merge(effects, core_.step(now_, raft::stored{{}, {}, {}, staged}));
  }
  const auto violation = raft::find_violation(core_);
  REQUIRE_MESSAGE(!violation, violation.value_or(""));
  for (const auto* list : {&effects.send_now, &effects.send_after_persist})
    for (const auto& message : *list)
      if (const auto* append = std::get_if<append_request>(&message.message))
        last_append_[message.to] = *append;
  return effects;
}

const raft::effects& core_fixture::receive(std::size_t from, peer_message message) {
  return step(raft::received{id_of(from), std::move(message)});
}

const raft::effects& core_fixture::time_out() {
  now_ = std::max(now_, core_.next_deadline());
  return step(raft::deadline_passed{});
}

const raft::effects& core_fixture::propose(const std::string& value, std::size_t bytes) {
  return step(raft::propose{{make_put(value, "c", bytes)}});
}

bool core_fixture::has_decided(raft::act what, raft::because why) const {
  return std::ranges::any_of(effects.decisions,
                             [&](const auto& made) { return made.what == what && made.why.kind == why; });
}

void core_fixture::campaign() {
  if (core_.role() == raft::role_kind::candidate)
    advance(core_.settings().election_timeout_max); // otherwise the next deadline is only a retransmission
  time_out();
  for (const auto id : core_.active_configuration().voters)
    if (core_.role() == raft::role_kind::pre_candidate && id != core_.self())
      receive(id.value, pre_vote_reply{core_.term(), core_.term() + 1, true});
  REQUIRE(core_.voted_for() == core_.self());
}

void core_fixture::become_leader() {
  campaign();
  for (const auto id : core_.active_configuration().voters)
    if (core_.role() == raft::role_kind::candidate && id != core_.self())
      receive(id.value, vote_reply{core_.term(), true, {}});
  REQUIRE(core_.role() == raft::role_kind::leader);
  std::vector<std::size_t> others;
  for (const auto& peer : core_.as_leader()->followers)
    others.push_back(peer.id.value);
  accept(others);
}

void core_fixture::accept(const std::vector<std::size_t>& from) {
  raft::effects merged;
  for (const auto follower : from) {
    const auto message = last_append_.at(id_of(follower));
    receive(follower,
            append_accepted{message.term, message.sequence, message.previous_index + message.entries.size()});
    merge(merged, std::move(effects));
  }
  effects = std::move(merged);
}

const raft::progress& core_fixture::progress_of(std::size_t follower) const {
  const auto* state = core_.as_leader();
  REQUIRE(state != nullptr);
  const auto found = std::find_if(state->followers.begin(), state->followers.end(),
                                  [&](const raft::progress& peer) { return peer.id == id_of(follower); });
  REQUIRE(found != state->followers.end());
  return *found;
}

} // namespace troupe::test
