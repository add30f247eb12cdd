#include "server/router/clients/blocked_requests.hpp"

#include "protocol/invariant.hpp"
#include "server/resp/topology/slot_router.hpp"
#include "server/store/commands/blocking.hpp"
#include "server/store/dispatch/commands.hpp"

#include <algorithm>
#include <utility>

namespace troupe::router {

namespace {

using cluster::blocking_phase;

constexpr std::string_view stream_type = "stream";

bool waits_for_streams(const store::command_info& info) { return info.blocks_on == stream_type; }

/// Keeps the sum of the claims on a key from overflowing.
constexpr std::size_t max_claim = UINT32_MAX;

store::result nil_result() { return store::result{std::string(resp::block_timeout_reply)}; }

} // namespace

bool blocked_requests::may_block(const cluster::store_request& request) {
  const auto* const run = std::get_if<cluster::run_command>(&request.operation);
  return run != nullptr && run->phase != blocking_phase::non_blocking;
}

/// Starts with a probe unless a key seems to have data, which avoids a useless log entry.
void blocked_requests::add(cluster::store_request request, instant now) {
  require(may_block(request), "a command that cannot block was passed as one that can");
  auto& operation = std::get<cluster::run_command>(request.operation);
  auto& command = operation.command;
  const auto& info = *store::find_command(command.args());
  const auto positions = store::key_positions(info, command.args());
  const bool may_have_data =
      !waits_for_streams(info) && std::any_of(positions.begin(), positions.end(), [&](std::size_t position) {
        return keyspace_.peek(request.database, command[position]).type == info.blocks_on;
      });
  const auto& added = waiters_
                          .emplace(request.key, waiter{request.key, request.database, std::move(command),
                                                       &info, now, operation.caller})
                          .first->second;
  attempt(added, may_have_data ? blocking_phase::first_attempt : blocking_phase::probe);
}

void blocked_requests::attempt(const waiter& request, blocking_phase phase) {
  if (phase == blocking_phase::first_attempt) // it must not overtake the requests that have waited
    serve_ready_keys();
  attempts_.push_back({replication::requesters::blocked_client{request.key}, request.database,
                       cluster::run_command{request.command, phase, request.caller}});
}

std::vector<replication::pending_request> blocked_requests::take_attempts() {
  serve_ready_keys();
  return std::exchange(attempts_, {});
}

void blocked_requests::serve_ready_keys() {
  for (; !ready_keys_.empty(); ready_keys_.pop_front()) {
    const auto& [database, key] = ready_keys_.front();
    if (const auto found = keys_[database].find(key);
        found != keys_[database].end() && std::exchange(found->second.is_ready, false))
      serve(database, key);
  }
}

// ---- results

void blocked_requests::on_result(cluster::request_key key, store::result result, instant now) {
  const auto found = waiters_.find(key);
  if (found == waiters_.end()) // it was cancelled while the attempt was in flight
    return responses_.add_result(key, std::move(result), response_builder::reply_kind::write);
  auto& request = found->second;
  if (withheld_replies::is_misdirected(result)) {
    withheld_.add(key, std::move(result), now);
    return remove(request);
  }
  const auto* const failure = cluster::failure_of(result.outcome);
  // XREAD keeps waiting, because a stream that was replaced by another type may come back.
  if (request.has_blocked() && waits_for_streams(*request.info) && !request.group && failure != nullptr &&
      failure->is_wrong_type())
    result.status = store::blocking_status::would_block;
  if (result.status == store::blocking_status::done)
    return finish(request, std::move(result));
  responses_.add_events(result.events);
  // A request that has blocked goes back into its queue, which knows whether there is enough for it.
  if (result.status == store::blocking_status::has_data && !request.has_blocked()) {
    if (!request.unblocked)
      return attempt(request, blocking_phase::first_attempt);
    if (request.unblocked == end_reason::abandoned)
      return finish(request, end_reason::abandoned);
  }
  if (!result.resolved.empty())
    request.command = std::move(result.resolved);
  block(request, now);
}

void blocked_requests::block(waiter& request, instant now) {
  if (!request.has_blocked()) {
    auto [keys, timeout, count, group] = store::parse_block_spec(*request.info, request.command.args());
    request.sequence = ++last_sequence_;
    request.caller.credentials = 0; // the first attempt has confirmed the login
    request.keys = std::move(keys);
    request.count = std::min(count, max_claim);
    request.group = std::move(group);
    request.deadline = timeout.count() == 0 ? never : request.arrived_at + timeout;
    responses_.add_blocked(request.key);
  }
  if (request.unblocked || request.deadline <= now)
    return finish(request, request.unblocked.value_or(end_reason::timeout));
  request.versions.clear();
  for (const auto& key : request.keys) {
    keys_[request.database][key].queues[request.awaited()].waiters.emplace(request.sequence, &request);
    request.versions.push_back(keyspace_.peek(request.database, key).version);
  }
  deadlines_.emplace(std::pair(request.deadline, request.sequence), &request);
  finish_retry(request);
}

void blocked_requests::finish(waiter& request, store::result result) {
  using enum response_builder::reply_kind;
  responses_.add_result(request.key, std::move(result), changes_state(*request.info) ? write : read);
  remove(request);
}

void blocked_requests::finish(waiter& request, end_reason reason) {
  if (reason == end_reason::abandoned)
    responses_.add_abandoned(request.key, !request.has_blocked());
  finish(request, reason == end_reason::unblocked_with_error
                      ? store::result::error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
                      : nil_result());
}

void blocked_requests::remove(waiter& request) {
  leave_queues(request);
  finish_retry(request);
  waiters_.erase(cluster::request_key(request.key));
}

void blocked_requests::unblock(cluster::request_key key, end_reason reason) {
  const auto found = waiters_.find(key);
  if (found == waiters_.end())
    return;
  if (found->second.has_attempt())
    found->second.unblocked = reason;
  else
    finish(found->second, reason);
}

void blocked_requests::abandon_attempt(cluster::request_key key) {
  const auto found = waiters_.find(key);
  if (found == waiters_.end()) // it was cancelled
    return responses_.add_result(key, nil_result());
  auto& request = found->second;
  if (request.has_blocked())
    return finish(request, end_reason::abandoned);
  request.unblocked = end_reason::abandoned;
  attempt(request, blocking_phase::probe); // whether it would block, after the client's earlier writes
}

void blocked_requests::cancel(cluster::request_key key) {
  const auto found = waiters_.find(key);
  if (found == waiters_.end())
    return;
  if (found->second.has_attempt()) // `on_result` replies
    remove(found->second);
  else
    finish(found->second, end_reason::abandoned);
}

void blocked_requests::handle_timeouts(instant now) {
  while (next_deadline() <= now)
    finish(*deadlines_.begin()->second, end_reason::timeout);
}

/// Redirects only the queued requests. The store itself refuses the requests that have an attempt in flight.
void blocked_requests::on_shard_changed(instant now) {
  const auto before = std::exchange(shard_, keyspace_.state().shard);
  if (deadlines_.empty() || !shard_ || !resp::has_lost_slots(before.get(), shard_.get()))
    return;
  for (auto next = deadlines_.begin(); next != deadlines_.end();) {
    auto& request = *(next++)->second;
    if (const auto slot = cluster::slot_of(request.keys.front()); !resp::keeps_slot(*shard_, slot)) {
      withheld_.add(request.key, slot, now);
      remove(request);
    }
  }
}

// ---- ready keys

void blocked_requests::on_events(const std::vector<store::event>& events) {
  for (const auto& event : events)
    if (const auto* const ready = std::get_if<store::key_ready>(&event))
      signal_key_ready(ready->database, ready->key);
    else if (std::holds_alternative<store::all_keys_ready>(event))
      signal_all_keys_ready();
}

void blocked_requests::signal_key_ready(cluster::database_index database, std::string_view key) {
  if (const auto found = keys_[database].find(key);
      found != keys_[database].end() && !std::exchange(found->second.is_ready, true))
    ready_keys_.emplace_back(database, key);
}

void blocked_requests::signal_all_keys_ready() {
  for (std::size_t database = 0; database < keys_.size(); ++database)
    for (const auto& awaited : keys_[database])
      signal_key_ready(static_cast<cluster::database_index>(database), awaited.first);
}

void blocked_requests::set_pause(resp::pause_mode mode) {
  if (std::exchange(pause_, mode) > mode)
    signal_all_keys_ready();
}

void blocked_requests::serve(cluster::database_index database, const std::string& key) {
  // A retry leaves a claim behind, so no queue of this key is removed meanwhile.
  for (auto& [awaited, line] : keys_[database].at(key).queues)
    if (!line.waiters.empty() && !resp::is_paused(pause_, changes_state(*line.waiters.begin()->second->info)))
      serve(database, key, awaited, line);
}

void blocked_requests::serve(cluster::database_index database, const std::string& key, const source& awaited,
                             queue& line) {
  const auto& [type, group] = awaited;
  const auto current = keyspace_.peek(database, key);
  if (!group && current.type != type)
    return;
  const auto elements = group ? store::count_undelivered(keyspace_.state().databases[database], key, *group)
                              : std::optional(current.elements);
  const bool is_plain_read = type == stream_type && !group;
  for (auto next = line.waiters.begin(); next != line.waiters.end();) {
    auto& request = *(next++)->second;
    if (is_plain_read) {
      const auto position = std::ranges::find(request.keys, key) - request.keys.begin();
      if (request.versions[static_cast<std::size_t>(position)] != current.version)
        retry(request, key, blocking_phase::probe);
    } else if (!elements) { // the group is gone, and a read is enough to get the error
      retry(request, key, blocking_phase::probe);
    } else if (*elements > line.claimed) {
      retry(request, key, blocking_phase::retry);
    } else {
      break;
    }
  }
}

/// Starts another attempt, and claims the elements that it may take. A pop takes from one key, and XREADGROUP
/// from all of its keys.
void blocked_requests::retry(waiter& request, const std::string& key, blocking_phase phase) {
  request.claims = request.group ? request.keys : std::vector{key};
  for (const auto& claimed_key : request.claims)
    keys_[request.database].at(claimed_key).queues.at(request.awaited()).claimed += request.count;
  leave_queues(request);
  attempt(request, phase);
}

void blocked_requests::leave_queues(const waiter& request) {
  if (deadlines_.erase({request.deadline, request.sequence}) == 0) // it is not queued
    return;
  for (const auto& key : request.keys) {
    keys_[request.database][key].queues[request.awaited()].waiters.erase(request.sequence);
    remove_if_unused(request, key);
  }
}

/// Releases the request's claims and marks those keys as ready, so that the next request may retry.
void blocked_requests::finish_retry(waiter& request) {
  for (const auto& key : std::exchange(request.claims, {})) {
    keys_[request.database].at(key).queues.at(request.awaited()).claimed -= request.count;
    remove_if_unused(request, key);
    signal_key_ready(request.database, key);
  }
}

void blocked_requests::remove_if_unused(const waiter& request, std::string_view key) {
  const auto awaited = keys_[request.database].find(key);
  auto& queues = awaited->second.queues;
  if (const auto line = queues.find(request.awaited());
      line->second.waiters.empty() && line->second.claimed == 0)
    queues.erase(line);
  if (queues.empty())
    keys_[request.database].erase(awaited);
}

} // namespace troupe::router
