#include "testkit/course/chaos_clients.hpp"

#include "protocol/quote.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/maelstrom_errors.hpp"
#include "testkit/course/maelstrom.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::course {

namespace {

using history::operation_kind;

constexpr duration reply_timeout = std::chrono::seconds(1);
/// The pause after a `fail`, or a `redirect` without a leader. It grows with each attempt.
constexpr duration retry_pause = std::chrono::milliseconds(50);
constexpr duration redirect_pause = std::chrono::milliseconds(1);
constexpr duration final_get_spacing = std::chrono::milliseconds(5);
/// From this attempt on, a rejection is final.
constexpr std::uint64_t max_attempts = 6;
/// Beyond this many open requests, a timeout is final, so that retries do not overload a slow cluster.
constexpr std::size_t max_open_requests = 64;
/// Without any fault, a cluster that is sent puts for this many seconds must acknowledge one.
constexpr std::size_t max_stall_seconds = 10;
/// The probability that a request for a shared key ignores its client's hint, and so may ask a follower.
constexpr double stray_probability = 0.2;
/// Values have the same length, so that none occurs inside another.
constexpr std::size_t first_value = 1'000'001;

} // namespace

chaos_clients::chaos_clients(const scenario& config, std::uint64_t seed, run_log& log)
    : config_(config), seed_(seed), log_(log) {
  hints_.fill(no_replica);
  for (const auto& request : *config.workload) {
    auto& key = keys_.try_emplace(request.key, key_state{request.client, false, std::nullopt}).first->second;
    key.is_shared = key.is_shared || key.first_client != request.client;
  }
}

std::optional<outgoing_request> chaos_clients::issue(const planned_request& request,
                                                     const std::vector<replica_id>& alive, instant now) {
  if (skips(request))
    return std::nullopt;
  add({.plan = request}, now);
  return send_due(alive, now);
}

void chaos_clients::issue_once(const planned_request& request, replica_id to, bool names_leader,
                               instant now) {
  hints_[request.client] = names_leader ? to : no_replica;
  if (!skips(request))
    add({.plan = request, .only_to = to}, now);
}

bool chaos_clients::skips(const planned_request& request) {
  const bool is_skipped = !keys_[request.key].last_seen && config_.format == message_format::course &&
                          request.kind != operation_kind::put;
  log_.stats.gets_not_generated += is_skipped ? 1 : 0;
  return is_skipped;
}

void chaos_clients::add(request_state request, instant due) {
  ++(request.plan.kind == operation_kind::get ? log_.stats.gets : log_.stats.puts);
  requests_.push_back(std::move(request));
  schedule(requests_.size() - 1, due);
}

void chaos_clients::schedule(std::size_t request, instant due) {
  timers_.erase({std::exchange(requests_[request].due, due), request});
  if (due != never)
    timers_.emplace(due, request);
}

std::optional<outgoing_request> chaos_clients::send_due(const std::vector<replica_id>& alive, instant now) {
  const auto index = timers_.begin()->second;
  auto& request = requests_[index];
  const auto& plan = request.plan;
  if (request.awaits_reply)
    hints_[plan.client] = no_replica; // the last attempt has timed out
  const bool gives_up =
      request.awaits_reply ? timers_.size() > max_open_requests : request.attempts >= max_attempts;
  const auto client =
      alive.empty() || (gives_up && !request.is_final) ? no_replica : choose_client_id(plan.client);
  if (client == no_replica) {
    schedule(index, never);
    return std::nullopt;
  }
  auto rng = attempt_choices(seed_, plan.time, request.attempts);
  const auto to = request.only_to ? *request.only_to : choose_replica(request, alive, rng);
  const bool is_maelstrom = config_.format == message_format::maelstrom;
  auto& operation = history_.emplace_back();
  operation.client = to_string(client);
  operation.id = std::to_string(maelstrom::init_id + history_.size());
  if (!is_maelstrom)
    operation.id = fmt::format("M{:0>7}", operation.id);
  operation.kind = plan.kind;
  operation.key = plan.key;
  if (plan.kind != operation_kind::get)
    operation.value = fmt::format("{}{}", is_maelstrom ? "" : "v", first_value + history_.size());
  if (plan.kind == operation_kind::cas)
    operation.expected = keys_[plan.key].last_seen.value_or("0");
  operation.call_time = now.since_start.count();
  log_.stats.retries += request.attempts > 0 ? 1 : 0;
  attempts_[operation.id] = {index, ++request.attempts, history_.size() - 1, client};
  request.awaits_reply = true;
  if (plan.kind != operation_kind::get && !request.is_final && !request.only_to)
    check_for_stall(now);
  schedule(index, request.only_to ? never : now + reply_timeout);
  return outgoing_request{to, encode(operation, client, to), client};
}

/// A node of Maelstrom may forget a client's request once it sees the next. So an id is used again only when
/// its request has been answered. Returns `no_replica` if none is left.
replica_id chaos_clients::choose_client_id(std::size_t client) {
  if (config_.format != message_format::maelstrom)
    return client_id(client);
  for (auto index = client; index < max_client_ids; index += client_count)
    if (waiting_ids_.insert(client_id(index)).second)
      return client_id(index);
  return no_replica;
}

replica_id chaos_clients::choose_replica(const request_state& request, const std::vector<replica_id>& alive,
                                         random_source& rng) const {
  const auto hint = hints_[request.plan.client];
  const bool strays =
      request.attempts == 0 && keys_.at(request.plan.key).is_shared && rng.bernoulli(stray_probability);
  return strays || std::ranges::find(alive, hint) == alive.end() ? rng.pick(alive) : hint;
}

std::string chaos_clients::encode(const history::operation& operation, replica_id client,
                                  replica_id to) const {
  if (config_.format == message_format::maelstrom)
    return maelstrom::write_request(client, to, std::stoull(operation.id), operation);
  return json::write_request({client, to, hints_[client.value - first_client], operation.id},
                             operation.kind == operation_kind::put
                                 ? command{"SET", operation.key, operation.value}
                                 : command{"GET", operation.key});
}

std::optional<outgoing_request> chaos_clients::receive(const json::envelope& message, replica_id from,
                                                       const std::vector<replica_id>&, instant now) {
  const auto found = message.mid ? attempts_.find(*message.mid) : attempts_.end();
  if (found == attempts_.end() || found->second.client != message.dst) {
    log_.reject(from, replica_error::unknown_mid,
                fmt::format("{} to {} for the request {}, which that client has not sent", message.type,
                            to_string(message.dst), quote(message.mid.value_or(""))),
                now);
    return std::nullopt;
  }
  auto& attempt = found->second;
  auto& operation = history_[attempt.operation];
  const bool is_maelstrom = config_.format == message_format::maelstrom;
  if (is_maelstrom ? attempt.answered_by != no_replica : operation.completion == history::completion::ok) {
    ++log_.stats.duplicates;
    return std::nullopt;
  }
  if (const auto type = maelstrom::request_type(operation.kind);
      is_maelstrom && message.type != "error" && message.type != type + "_ok") {
    log_.reject(
        from, replica_error::invalid_message,
        fmt::format("a {0} was answered with {1}, not with {0}_ok or error", type, quote(message.type)), now);
    return std::nullopt;
  }
  waiting_ids_.erase(attempt.client);
  auto& latencies = log_.stats.latencies;
  (operation.kind == operation_kind::get ? latencies.gets : latencies.puts)
      .push_back(now.since_start - duration(operation.call_time));
  const bool is_answered = complete(operation, message, now);
  // Maelstrom's nodes forward requests, so a client stays with a node for as long as it is served.
  hints_[client_index(message.dst)] = is_maelstrom && is_answered ? from : message.leader;
  attempt.answered_by = from;
  if (is_answered)
    on_answered(attempt.request, operation, now);
  else
    on_rejected(attempt, message, from, now);
  return std::nullopt;
}

/// Records the reply in the operation. Returns false if the request should be repeated.
bool chaos_clients::complete(history::operation& operation, const json::envelope& reply, instant now) const {
  operation.return_time = now.since_start.count();
  if (reply.kind == json::message_kind::ok) {
    operation.completion = history::completion::ok;
    if (operation.kind == operation_kind::get)
      operation.result = reply.value.value_or("");
  } else if (reply.error_code) {
    history::record_maelstrom_error(operation, static_cast<std::uint64_t>(*reply.error_code));
  }
  return operation.completion == history::completion::ok;
}

void chaos_clients::on_answered(std::size_t index, const history::operation& operation, instant now) {
  const bool is_get = operation.kind == operation_kind::get;
  if (operation.applied && (!is_get || !operation.result->empty()))
    keys_[operation.key].last_seen = is_get ? *operation.result : operation.value;
  if (!is_get)
    seconds_without_put_.clear();
  if (std::exchange(requests_[index].is_answered, true))
    return;
  last_answer_ = now;
  ++(is_get ? log_.stats.gets_ok : log_.stats.puts_ok);
  schedule(index, never);
  if (!requests_[index].is_final || is_get)
    return;
  auto offset = duration::zero();
  for (const auto& [name, key] : keys_)
    if (key.last_seen) {
      offset += final_get_spacing;
      add({.plan = {config_.lifetime + offset, key.first_client, operation_kind::get, name, {}},
           .is_final = true},
          now + offset);
    }
}

void chaos_clients::on_rejected(const attempt_state& attempt, const json::envelope& reply, replica_id from,
                                instant now) {
  ++(reply.kind == json::message_kind::redirect ? log_.stats.redirects : log_.stats.fails);
  auto& request = requests_[attempt.request];
  if (attempt.number != request.attempts || request.due == never)
    return;
  request.awaits_reply = false;
  const bool has_new_hint = reply.leader != no_replica && reply.leader != from;
  const auto pause = has_new_hint && request.attempts < max_attempts
                         ? redirect_pause
                         : std::min(reply_timeout, retry_pause * static_cast<int>(request.attempts));
  schedule(attempt.request, now + pause);
}

void chaos_clients::begin_final_requests(instant now) {
  healed_at_ = now;
  while (!timers_.empty())
    schedule(timers_.begin()->second, never);
  // A key of its own, so that this put does not hide a lost one.
  const std::string key = config_.format == message_format::maelstrom ? "0" : "final";
  keys_.try_emplace(key);
  add({.plan = {config_.lifetime, 0, operation_kind::put, key, {}}, .is_final = true}, now);
}

void chaos_clients::finish(instant start, std::size_t) {
  for (const auto& request : requests_)
    if (!request.is_answered)
      ++(request.plan.kind == operation_kind::get ? log_.stats.gets_unanswered : log_.stats.puts_unanswered);
  check_linearizability();
  if (!log_.stats.first_failure && !log_.stats.is_partial) // the run has ended early otherwise
    check_progress(start + log_.stats.elapsed);
}

/// Finds a cluster that cannot keep up with a steady load, and would recover for the final requests. After a
/// fault, a correct one may be slow for long, so only the time before the first fault counts.
void chaos_clients::check_for_stall(instant now) {
  if (config_.drops > 0 || !log_.stats.events.empty())
    return;
  seconds_without_put_.insert(now.since_start / std::chrono::seconds(1));
  if (seconds_without_put_.size() > max_stall_seconds + 1) // the first and the last second are partial
    log_.report_violation(
        {.kind = failure_kind::stall,
         .detail =
             fmt::format("no put was acknowledged for {} s, although there was no fault", max_stall_seconds),
         .at = now});
}

void chaos_clients::check_linearizability() {
  const auto checked = history::check(history_);
  if (checked.verdict == history::verdict::unknown)
    log_.report_untested("linearizability is unknown: " + checked.unknown_reason);
  if (!checked.counterexample)
    return;
  const auto& operation = checked.counterexample->conflict[checked.counterexample->offending_index];
  const auto outcome = operation.kind == operation_kind::get ? "returned " + quote(*operation.result)
                       : operation.applied                   ? std::string("succeeded")
                                                             : std::string("did not find its value");
  log_.report_violation({.kind = failure_kind::not_linearizable,
                         .replica = attempts_.at(operation.id).answered_by,
                         .detail = fmt::format("{} of key {} by {} {}", to_string(operation.kind),
                                               operation.key, operation.client, outcome),
                         .at = {duration(operation.return_time)},
                         .mid = operation.id,
                         .key = operation.key});
}

void chaos_clients::check_progress(instant now) {
  if (is_done())
    return;
  // A correct cluster that replicates one entry with each heartbeat can need minutes for its backlog.
  if (last_answer_ && healed_at_ != never && now - *last_answer_ < std::chrono::seconds(max_stall_seconds))
    return log_.report_untested(
        fmt::format("the cluster is slow: {:.0f} s after the faults ended, it was still working through its "
                    "requests, so the final gets were not all checked",
                    in_seconds(now - healed_at_)));
  const auto open = std::ranges::find_if(
      requests_, [](const request_state& request) { return request.is_final && !request.is_answered; });
  log_.report_violation(
      {.kind = failure_kind::no_progress,
       .detail =
           open == requests_.end()
               ? "the run ended before its faults did"
               : fmt::format("a {} was not served in {} attempts, up to {:.0f} s after the faults ended",
                             to_string(open->plan.kind), open->attempts, in_seconds(now - healed_at_)),
       .at = now});
}

} // namespace troupe::course
