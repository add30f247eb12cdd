#include "server/replication/outbox.hpp"

#include <algorithm>
#include <utility>

namespace troupe::replication {

namespace {

const requesters::blocked_client* as_attempt(const outbox::write& pending) {
  return std::get_if<requesters::blocked_client>(&pending.request.from);
}

void make_probe(cluster::operation& operation) {
  // An attempt is no longer a command if `on_leader_lost` has replaced it with an error.
  if (auto* const run = std::get_if<cluster::run_command>(&operation))
    run->phase = cluster::blocking_phase::probe;
}

} // namespace

void outbox::add(pending_request&& request, instant now, cluster::write_class kind) {
  auto& added = waiting_.emplace_back(); // built in place, because an operation is slow to move
  added.bytes = cluster::size_of(request.operation);
  added.request = std::move(request);
  added.arrived_at = now;
  added.kind = kind;
  added.is_lone = in_flight_.empty() && waiting_.size() == 1 && !added.is_large();
  if (const auto client = client_of(added.request.from))
    last_by_client_.insert_or_assign(*client, std::prev(waiting_.end()));
}

outbox::write* outbox::last_write_of(const requester& from) {
  const auto client = client_of(from);
  const auto found = client ? last_by_client_.find(*client) : last_by_client_.end();
  return found == last_by_client_.end() ? nullptr : &*found->second;
}

std::vector<raft::entry_data> outbox::next_entries(const window& limits) {
  std::vector<raft::entry_data> entries;
  while (can_forward(limits))
    entries.push_back(next_entry(limits));
  return entries;
}

bool outbox::can_forward(const window& limits) const {
  return !waiting_.empty() && in_flight_.size() < limits.writes &&
         (in_flight_.empty() || in_flight_bytes_ + waiting_.front().bytes <= limits.bytes);
}

raft::entry_data outbox::next_entry(const window& limits) {
  std::vector<cluster::log_payload> writes;
  writes.reserve(std::min(waiting_.size(), cluster::max_batch_writes));
  std::size_t weight = 0, bytes = 0;
  const auto fits = [&](const write& next) {
    return weight + next.kind.batch_weight <= cluster::max_batch_writes &&
           bytes + next.bytes <= cluster::max_batch_bytes;
  };
  do {
    auto& next = waiting_.front();
    next.sequence = ++last_sequence_;
    writes.push_back({id_of(next), next.request.database, std::move(next.request.operation),
                      next.kind.needs_trial, next.kind.tolerated});
    weight += next.kind.batch_weight;
    bytes += next.bytes;
    in_flight_bytes_ += next.bytes;
    in_flight_.splice(in_flight_.end(), waiting_, waiting_.begin());
  } while (can_forward(limits) && fits(waiting_.front()));
  return in_flight_.back().proposal = cluster::encode_writes(writes);
}

std::vector<raft::entry_data> outbox::in_flight() const {
  std::vector<raft::entry_data> requests;
  for (const auto& pending : in_flight_)
    if (pending.proposal.size() > 0)
      requests.push_back(pending.proposal);
  return requests;
}

std::size_t outbox::on_leader_lost() {
  std::size_t replaced = 0;
  for (auto& pending : in_flight_) {
    ++pending.lost_leaders;
    if (pending.kind.needs_trial && (pending.lost_leaders == max_lost_leaders || pending.timed_out)) {
      replace_with_error(pending);
      ++replaced;
    }
  }
  return replaced;
}

void outbox::replace_with_error(write& pending) const {
  pending.kind = {};
  pending.proposal = cluster::encode_payload(
      {id_of(pending), 0,
       cluster::script_effects{
           {}, std::string(cluster::abandoned_script_error), cluster::reply_status::failed}});
}

std::vector<cluster::request_key> outbox::blocking_attempts() const {
  std::vector<cluster::request_key> keys;
  for (const auto* const writes : {&in_flight_, &waiting_})
    for (const auto& pending : *writes)
      if (const auto* const attempt = as_attempt(pending); attempt && !pending.timed_out)
        keys.push_back(attempt->key);
  return keys;
}

/// Looks only at the client's latest write, because a client sends nothing while it is in a blocking command.
void outbox::withdraw_attempt(cluster::request_key key) {
  if (const auto last = last_by_client_.find(key.client); last != last_by_client_.end())
    if (const auto* const attempt = as_attempt(*last->second); attempt && attempt->key == key)
      turn_into_probe(last->second);
}

void outbox::turn_into_probe(list::iterator attempt) {
  attempt->kind.needs_trial = false;
  if (attempt->sequence == 0)
    return make_probe(attempt->request.operation);
  auto& entry = std::find_if(attempt, in_flight_.end(), [](const write& next) {
                  return next.proposal.size() > 0;
                })->proposal;
  auto writes = cluster::decode_writes(entry);
  auto& payload = writes.at(attempt->sequence - writes.front().id.sequence);
  payload.needs_trial = false;
  make_probe(payload.operation);
  entry = cluster::encode_writes(writes);
}

cluster::write_id outbox::id_of(const write& pending) const {
  const auto key = key_of(pending.request.from).value_or(cluster::request_key{});
  return {session_, pending.sequence, key.client, key.ticket};
}

outbox::write outbox::take(list& from, list::iterator it) {
  unindex(it);
  auto taken = std::move(*it);
  if (taken.sequence != 0)
    in_flight_bytes_ -= taken.bytes;
  from.erase(it);
  return taken;
}

/// Removes the write from the per-client index.
void outbox::unindex(list::iterator it) {
  const auto client = client_of(it->request.from);
  const auto last = client ? last_by_client_.find(*client) : last_by_client_.end();
  if (last != last_by_client_.end() && last->second == it)
    last_by_client_.erase(last);
}

std::vector<outbox::write> outbox::take_timed_out(instant before) {
  std::vector<write> expired;
  for (auto pending = in_flight_.begin(); pending != in_flight_.end() && pending->arrived_at < before;
       ++pending) {
    if (std::exchange(pending->timed_out, true))
      continue;
    unindex(pending);
    if (as_attempt(*pending)) // what it took after a partition has healed would reach no client
      turn_into_probe(pending);
    if (pending->is_large() && client_of(pending->request.from))
      replace_with_error(*pending);
    expired.push_back(
        {.request = pending->request, .arrived_at = pending->arrived_at, .sequence = pending->sequence});
    expired.back().reads = std::exchange(pending->reads, {});
  }
  while (!waiting_.empty() && waiting_.front().arrived_at < before)
    expired.push_back(take(waiting_, waiting_.begin()));
  return expired;
}

std::vector<outbox::write> outbox::take_waiting_data_writes() {
  const auto is_admin = []<class Operation>(const Operation&) {
    return cluster::is_administrative<Operation>;
  };
  std::vector<write> taken;
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto pending = next++;
    if (!std::holds_alternative<requesters::node>(pending->request.from) &&
        !std::visit(is_admin, pending->request.operation))
      taken.push_back(take(waiting_, pending));
  }
  return taken;
}

} // namespace troupe::replication
