#include "server/actors/router/leader_service.hpp"
#include "server/store/scripts/script_effects.hpp"

namespace troupe::actors {

void leader_service::on_leader_changed() {
  waiting_.clear();
  waiting_trials_ = 0;
  unapplied_bytes_ = 0;
  log_end_ = {};
  is_ready_ = false;
  deferred_.clear();
  pending_reads_.clear();
  rejected_rounds_.clear();
}

void leader_service::advance() {
  try_become_ready();
  if (is_drained()) {
    if (waiting_.empty()) // rejected proposals are never applied
      unapplied_bytes_ = 0;
    time_.hold_expiry(!waiting_.empty());
    if (!waiting_.empty() && !busy_.must_yield())
      evaluate_batch();
  } else if (!waiting_.empty()) {
    time_.hold_expiry(true);
  }
}

void leader_service::try_become_ready() {
  const bool is_caught_up = context_.is_leader() && context_.state.applied_term() == context_.soft_state.term;
  const bool becomes_ready = !is_ready_ && is_caught_up && time_.prepare_to_lead();
  if (auto offset = time_.take_offset_proposal())
    enqueue({{context_.self(), 0, {}}, std::move(*offset)});
  if (!becomes_ready)
    return;
  is_ready_ = true;
  admission_.reset();
  for (auto& [from, writes] : std::exchange(deferred_, {}))
    on_message(from, std::move(writes));
}

// ---- writes

void leader_service::on_message(replica_id from, cluster::forward_request message) {
  if (!context_.is_leader())
    return;
  if (!is_ready_) {
    std::erase_if(deferred_, [&](const auto& deferred) {
      return deferred.first == from && deferred.second.round < message.round;
    });
    deferred_.emplace_back(from, std::move(message));
    return;
  }
  for (auto& write : message.writes) {
    auto header = cluster::decode_header(write);
    if (!header)
      continue;
    const auto verdict = header->id.sequence == 0
                             ? cluster::admission_result::admitted
                             : admission_.admit(header->id, context_.state.cluster(), header->writes);
    if (verdict == cluster::admission_result::duplicate)
      continue;
    if (verdict == cluster::admission_result::gap)
      return reject(from, message.round);
    refuse_without_space(*header, write);
    time_.before_proposal(write);
    enqueue({{from, message.round, std::move(header->id)}, std::move(write), header->needs_trial});
  }
}

/// The write has a sequence number, so its error takes its place in the log. Most writes are refused before
/// they get one, by their own node.
void leader_service::refuse_without_space(cluster::payload_header& header, raft::entry_data& write) const {
  const auto level = disk_.projected_level(unapplied_bytes_ + write.size());
  if (level <= header.tolerated)
    return;
  auto writes = cluster::decode_writes(write);
  if (writes.empty()) // every node skips it, but it must not fill the disk either
    writes.push_back({header.id, 0, {}, false, cluster::disk_level::ok});
  for (auto& next : writes)
    if (level > next.tolerated)
      next = {next.id, 0, store::script_error(no_space_error(level))};
  write = cluster::encode_writes(writes);
  header.needs_trial = false;
}

void leader_service::enqueue(waiting_write write) {
  unapplied_bytes_ += write.request.size();
  if (waiting_.empty() && !write.needs_trial)
    return propose(std::move(write.origin), std::move(write.request));
  waiting_trials_ += write.needs_trial ? 1 : 0;
  waiting_.push_back(std::move(write));
}

leader_service::waiting_write leader_service::take_waiting() {
  auto next = std::move(waiting_.front());
  waiting_.pop_front();
  waiting_trials_ -= next.needs_trial ? 1 : 0;
  return next;
}

bool leader_service::is_drained() const {
  return pending_proposals_.empty() && context_.state.applied() >= log_end_ && !time_.is_entry_requested();
}

/// Raft may append an entry of its own meanwhile, such as a configuration. It then rejects the batch.
void leader_service::evaluate_batch() {
  const raft::proposal_base base{state_.applied(), context_.soft_state.term,
                                 std::max(time_.log_time(), state_.cluster().time())};
  proposals_.base = base;
  std::size_t bytes = 0;
  auto index = base.index;
  const auto started_at = context_.now();
  const auto busy_before = busy_.time();
  auto speculation = state_.speculate();
  do {
    auto next = take_waiting();
    index = index + 1;
    const auto level = disk_.projected_level(unapplied_bytes_);
    on_applied(next.request.size());
    auto evaluated = speculation.execute({index, base.term, base.time}, std::move(next.request), level);
    unapplied_bytes_ += evaluated.size();
    busy_.set_time(busy_before + (context_.now() - started_at));
    bytes += evaluated.size();
    propose(std::move(next.origin), std::move(evaluated));
  } while (waiting_trials_ > 0 && bytes + speculation.heap_growth() < store::max_speculation_bytes &&
           !busy_.must_yield());
  while (!waiting_.empty() && !waiting_.front().needs_trial) { // no trial of this batch depends on them
    auto next = take_waiting();
    propose(std::move(next.origin), std::move(next.request));
  }
  if (busy_.time() - busy_before >= busy_meter::max_time)
    busy_.record_delay(context_.now());
}

void leader_service::propose(pending_proposal origin, raft::entry_data write) {
  pending_proposals_.push_back(std::move(origin));
  proposals_.requests.push_back(std::move(write));
}

void leader_service::on_outcome(const raft::proposal_outcome& outcome) {
  const auto proposal = std::move(pending_proposals_.front());
  pending_proposals_.pop_front();
  if (outcome.term == context_.soft_state.term)
    log_end_ = std::max(log_end_, outcome.index);
  if (outcome.reason == raft::reject_reason::none)
    return;
  if (proposal.id.sequence != 0)
    admission_.roll_back(proposal.id);
  reject(proposal.from, proposal.round);
}

void leader_service::reject(replica_id from, std::uint64_t round) {
  if (std::exchange(rejected_rounds_[from], round) != round)
    output.push(to_router{from, cluster::forward_rejected{round}});
}

// ---- reads

void leader_service::on_message(replica_id from, const cluster::read_index_request& request) {
  if (!context_.is_leader())
    return;
  const auto id = next_read_id();
  pending_reads_.emplace_hint(pending_reads_.end(), id, pending_read{from, request.id});
  if (from == context_.self())
    reads_.ids.push_back(id);
  else
    reads_.forwarded.push_back({id, from, request.term});
}

void leader_service::send_read_index(replica_id to, std::uint64_t request_id, log_index commit) {
  output.push(to_router{to, cluster::read_index_response{request_id, commit, time_.log_time()}});
}

bool leader_service::on_read_ready(std::uint64_t id, log_index commit) {
  const auto found = pending_reads_.extract(id);
  if (!found)
    return false;
  const auto& read = found.mapped();
  send_read_index(read.from, read.id, commit);
  return read.from == context_.self();
}

} // namespace troupe::actors
