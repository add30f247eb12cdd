#include "server/replication/proposer.hpp"

namespace troupe::replication {

proposer::deferred_requests proposer::become_ready() {
  require(context_.is_leader() && !term_.is_ready, "only a new or suspended leader can become ready");
  term_.is_ready = true;
  on_space_changed();
  return std::exchange(term_.deferred, {});
}

void proposer::on_leader_changed() {
  term_ = {};
  for (auto& write : awaiting_outcome_)
    write.size = {};
}

std::optional<proposer::rejection> proposer::on_forward_request(replica_id from,
                                                                cluster::forward_request request) {
  if (!context_.is_leader())
    return std::nullopt;
  if (!term_.is_ready) {
    std::erase_if(term_.deferred, [&](const auto& deferred) {
      return deferred.first == from && deferred.second.round < request.round;
    });
    term_.deferred.emplace_back(from, std::move(request));
    return std::nullopt;
  }
  for (auto& write : request.writes) {
    auto header = cluster::decode_header(write);
    if (!header)
      continue;
    if (header->id.sequence != 0 && context_.is_catching_up) // the leader's own session comes first
      return reject(from, request.round);
    const auto verdict = header->id.sequence == 0
                             ? admission_result::admitted
                             : term_.admission.admit(header->id, context_.applied.cluster, header->writes);
    if (verdict == admission_result::duplicate)
      continue;
    if (verdict == admission_result::gap)
      return reject(from, request.round);
    enqueue({{from, request.round, std::move(header->id)}, {std::move(write), header->needs_trial}});
  }
  return std::nullopt;
}

void proposer::enqueue(waiting_write write) {
  if (term_.waiting.empty() && screen(write) == verdict::propose)
    return propose(std::move(write));
  term_.waiting_trials += write.is_trial ? 1 : 0;
  term_.waiting.push_back(std::move(write));
}

/// Screens the write, and records the verdict. An entry that has no sequence number and needs no trial passes
/// unchecked, because it is the cluster's own, and small.
verdict proposer::screen(waiting_write& write) {
  const bool is_own = write.origin.id.sequence == 0 && !write.is_trial;
  return term_.next = is_own ? verdict::propose : screen_(write.entry, term_.unapplied);
}

void proposer::propose_waiting() {
  while (!term_.waiting.empty() && screen(term_.waiting.front()) == verdict::propose)
    propose(take_waiting());
}

void proposer::on_space_changed() {
  if (is_waiting_for_space() && term_.is_ready)
    propose_waiting();
}

void proposer::propose(waiting_write write) {
  term_.unapplied = term_.unapplied + write.entry.size;
  awaiting_outcome_.push_back({std::move(write.origin), write.entry.size});
  context_.out.proposals.requests.push_back(std::move(write.entry.data));
}

std::optional<proposer::rejection> proposer::on_outcome(const raft::proposal_outcome& outcome) {
  require(!awaiting_outcome_.empty(), "Raft has reported the outcome of a write that was not proposed");
  const auto [origin, size] = std::move(awaiting_outcome_.front());
  awaiting_outcome_.pop_front();
  if (outcome.term == context_.soft_state.term)
    term_.log_end = std::max(term_.log_end, outcome.index);
  if (outcome.reason == raft::reject_reason::none) {
    if (outcome.term == context_.soft_state.term)
      term_.appended.emplace_back(outcome.index, size);
    forget_applied();
    return std::nullopt;
  }
  if (origin.id.sequence != 0)
    term_.admission.roll_back(origin.id);
  term_.unapplied = term_.unapplied - size;
  return reject(origin.from, origin.round);
}

/// Returns the rejection to send, or nullopt if this round of the node has already been rejected.
std::optional<proposer::rejection> proposer::reject(replica_id from, std::uint64_t round) {
  if (std::exchange(term_.rejected_rounds[from], round) == round)
    return std::nullopt;
  return rejection{from, round};
}

void proposer::on_applied() {
  term_.is_timestamp_requested = false;
  forget_applied();
}

void proposer::forget_applied() {
  const auto applied = context_.applied.progress.applied();
  for (auto& writes = term_.appended; !writes.empty() && writes.front().first <= applied; writes.pop_front())
    term_.unapplied = term_.unapplied - writes.front().second;
}

// ---- trials

bool proposer::is_drained() const {
  return awaiting_outcome_.empty() && context_.applied.progress.applied() >= term_.log_end &&
         !term_.is_timestamp_requested;
}

proposer::waiting_write proposer::take_waiting() {
  auto next = std::move(term_.waiting.front());
  term_.waiting.pop_front();
  term_.waiting_trials -= next.is_trial ? 1 : 0;
  return next;
}

/// The batch names the log position at which it was tried. Raft rejects the batch if it has appended an entry
/// of its own meanwhile, such as a configuration.
void proposer::run_trials(wall_time time, const trial& try_write) {
  require(is_trial_due(), "a trial must see the state at the end of the log");
  const raft::proposal_base base{context_.applied.progress.applied(), context_.soft_state.term, time};
  // Collect the batch outside the step's effects. A slow script sends those early, and Raft must not get a
  // part of the batch with them.
  std::vector<waiting_write> batch;
  auto unapplied = term_.unapplied;
  // If the first write is tried only because disk space is short, the next ones would be too, so try them
  // all.
  const bool tries_all = !term_.waiting.front().is_trial;
  auto result = trial_result::continues;
  while (result == trial_result::continues && !term_.waiting.empty() &&
         (tries_all || term_.waiting_trials > 0)) {
    auto& next = term_.waiting.front().entry;
    if (screen_(next, unapplied) == verdict::wait)
      break;
    result = try_write(base.index + batch.size() + 1, next, unapplied);
    if (result == trial_result::screen_again)
      break;
    unapplied = unapplied + next.size;
    batch.push_back(take_waiting());
  }
  if (!batch.empty())
    context_.out.proposals.base = base;
  for (auto& tried : batch)
    propose(std::move(tried));
  propose_waiting(); // the cheap writes after the batch, on which none of its trials depends
}

} // namespace troupe::replication
