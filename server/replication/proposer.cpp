#include "server/replication/proposer.hpp"

namespace troupe::replication {

proposer::deferred_requests proposer::become_ready() {
  require(context_.is_leader() && !term_.is_ready, "only a new leader can become ready");
  term_.is_ready = true;
  return std::exchange(term_.deferred, {});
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
    screen_(*header, write);
    enqueue({{from, request.round, std::move(header->id)}, std::move(write), header->needs_trial});
  }
  return std::nullopt;
}

void proposer::enqueue(waiting_write write) {
  term_.unapplied_bytes += write.data.size();
  if (term_.waiting.empty() && !write.needs_trial)
    return propose(std::move(write));
  term_.waiting_trials += write.needs_trial ? 1 : 0;
  term_.waiting.push_back(std::move(write));
}

void proposer::propose(waiting_write write) {
  awaiting_outcome_.push_back(std::move(write.origin));
  context_.out.proposals.requests.push_back(std::move(write.data));
}

std::optional<proposer::rejection> proposer::on_outcome(const raft::proposal_outcome& outcome) {
  require(!awaiting_outcome_.empty(), "Raft has reported the outcome of a write that was not proposed");
  const auto origin = std::move(awaiting_outcome_.front());
  awaiting_outcome_.pop_front();
  if (outcome.term == context_.soft_state.term)
    term_.log_end = std::max(term_.log_end, outcome.index);
  if (outcome.reason == raft::reject_reason::none)
    return std::nullopt;
  if (origin.id.sequence != 0)
    term_.admission.roll_back(origin.id);
  forget_rejected_bytes();
  return reject(origin.from, origin.round);
}

/// A node hears of each round once, however many of its writes fail.
std::optional<proposer::rejection> proposer::reject(replica_id from, std::uint64_t round) {
  if (std::exchange(term_.rejected_rounds[from], round) == round)
    return std::nullopt;
  return rejection{from, round};
}

void proposer::on_applied(std::size_t bytes) {
  term_.is_timestamp_requested = false;
  term_.unapplied_bytes -= std::min(term_.unapplied_bytes, bytes);
  forget_rejected_bytes();
}

/// Rejected proposals are never applied, so their bytes are what remains when all others are.
void proposer::forget_rejected_bytes() {
  if (term_.waiting.empty() && is_drained())
    term_.unapplied_bytes = 0;
}

// ---- trials

bool proposer::is_drained() const {
  return awaiting_outcome_.empty() && context_.applied.progress.applied() >= term_.log_end &&
         !term_.is_timestamp_requested;
}

proposer::waiting_write proposer::take_waiting() {
  auto next = std::move(term_.waiting.front());
  term_.waiting.pop_front();
  term_.waiting_trials -= next.needs_trial ? 1 : 0;
  return next;
}

/// Raft may append an entry of its own meanwhile, such as a configuration. It then rejects the batch.
void proposer::run_trials(wall_time time, const trial& try_write) {
  require(is_trial_due(), "a trial must see the state at the end of the log");
  const raft::proposal_base base{context_.applied.progress.applied(), context_.soft_state.term, time};
  // A slow script sends the effects so far, and Raft must not get a part of the batch with them.
  std::vector<waiting_write> batch;
  for (bool has_room = true; has_room && term_.waiting_trials > 0;) {
    auto& next = batch.emplace_back(take_waiting());
    const auto untried_bytes = next.data.size();
    has_room = try_write(base.index + batch.size(), next.data);
    term_.unapplied_bytes -= std::min(term_.unapplied_bytes, untried_bytes);
    term_.unapplied_bytes += next.data.size();
  }
  context_.out.proposals.base = base;
  for (auto& tried : batch)
    propose(std::move(tried));
  while (!term_.waiting.empty() &&
         !term_.waiting.front().needs_trial) // no trial of the batch depends on them
    propose(take_waiting());
}

} // namespace troupe::replication
