#include "testkit/course/clients.hpp"
#include "protocol/quote.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::course {

namespace {

constexpr std::size_t mid_digits = 16;
constexpr std::size_t key_digits = 32;
constexpr std::size_t value_digits = 32;
/// The probability that a put creates a key instead of overwriting one.
constexpr double new_key_probability = 0.5;

std::string quote_value(const std::optional<std::string>& text) {
  return text ? quote(*text) : "(not a string)";
}

} // namespace

clients::clients(double mix, random_source rng, run_log& log, std::optional<std::uint64_t> attempt_seed)
    : mix_(mix), rng_(std::move(rng)), log_(log), attempt_seed_(attempt_seed) {
  for (std::size_t i = 0; i < client_count; ++i)
    clients_[i].id = client_id(i);
}

std::optional<outgoing_request> clients::generate(const std::vector<replica_id>& alive, instant now,
                                                  duration planned) {
  const auto index = rng_.below(client_count);
  const auto& keys = clients_[index].keys;
  bool is_put = !rng_.bernoulli(mix_);
  if (!is_put && keys.empty()) {
    ++log_.stats.gets_not_generated;
    is_put = true;
  }
  const bool new_key = is_put && (keys.empty() || rng_.bernoulli(new_key_probability));
  auto key = new_key ? rng_.hex_string(key_digits) : rng_.pick(keys);
  return issue({planned, index, is_put ? history::operation_kind::put : history::operation_kind::get,
                std::move(key), is_put ? rng_.hex_string(value_digits) : ""},
               alive, now);
}

std::optional<outgoing_request> clients::issue(const planned_request& request,
                                               const std::vector<replica_id>& alive, instant now) {
  const bool is_put = request.kind == history::operation_kind::put;
  if (!is_put && !clients_[request.client].expected_values.contains(request.key))
    return std::nullopt;
  ++(is_put ? log_.stats.puts : log_.stats.gets);
  requests_.push_back({.client = request.client,
                       .is_put = is_put,
                       .key = request.key,
                       .value = request.value,
                       .planned = request.time,
                       .mid = {},
                       .call_time = now,
                       .reply_time = {}});
  return send(requests_.size() - 1, alive, now);
}

std::optional<outgoing_request> clients::send(std::size_t request, const std::vector<replica_id>& alive,
                                              instant now) {
  if (alive.empty())
    return std::nullopt;
  auto& state = requests_[request];
  const auto& client = clients_[state.client];
  const bool leader_alive = std::find(alive.begin(), alive.end(), client.leader) != alive.end();
  auto own_choices = attempt_seed_
                         ? std::optional(attempt_choices(*attempt_seed_, state.planned, state.retries))
                         : std::nullopt;
  auto& rng = own_choices ? *own_choices : rng_;
  const json::request_header header{client.id, leader_alive ? client.leader : rng.pick(alive), client.leader,
                                    new_mid(rng)};
  attempts_.emplace(header.mid, request_attempt{request, now, header.replica});
  state.mid = header.mid;
  if (!last_ok_)
    last_ok_ = now;
  return outgoing_request{header.replica,
                          json::write_request(header, state.is_put ? command{"SET", state.key, state.value}
                                                                   : command{"GET", state.key}),
                          client.id, state.retries};
}

std::string clients::new_mid(random_source& rng) const {
  auto mid = rng.hex_string(mid_digits);
  while (attempts_.count(mid) > 0)
    mid = rng.hex_string(mid_digits);
  return mid;
}

std::optional<outgoing_request> clients::receive(const json::envelope& message, replica_id from,
                                                 const std::vector<replica_id>& alive, instant now) {
  const auto found = message.mid ? attempts_.find(*message.mid) : attempts_.end();
  // A duplicate counts regardless of which client it is addressed to.
  if (found != attempts_.end() && found->second.state == attempt_state::succeeded) {
    ++log_.stats.duplicates;
    log_.report_error(from, replica_error::duplicate_reply,
                      fmt::format("duplicate reply for MID {}", *message.mid), now);
    return std::nullopt;
  }
  if (found == attempts_.end() || clients_[requests_[found->second.request].client].id != message.dst) {
    reject(replica_error::unknown_mid, message, from, now);
    return std::nullopt;
  }
  if (found->second.state == attempt_state::rejected) {
    reject(replica_error::reply_after_rejection, message, from, now);
    return std::nullopt;
  }
  return complete_attempt(found->second, message, from, alive, now);
}

std::optional<outgoing_request> clients::complete_attempt(request_attempt& attempt,
                                                          const json::envelope& message, replica_id from,
                                                          const std::vector<replica_id>& alive, instant now) {
  auto& request = requests_[attempt.request];
  auto& stats = log_.stats;
  clients_[request.client].leader = message.leader;
  (request.is_put ? stats.latencies.puts : stats.latencies.gets).push_back(now - attempt.sent);
  if (message.kind == json::message_kind::ok) {
    attempt.state = attempt_state::succeeded;
    on_ok(request, message, from, now);
    return std::nullopt;
  }
  attempt.state = attempt_state::rejected;
  ++(message.kind == json::message_kind::redirect ? stats.redirects : stats.fails);
  if (++request.retries == redirect_loop_retries)
    log_.report_error(from, replica_error::redirect_loop,
                      fmt::format("a request was retried {} times", request.retries), now);
  auto retry = send(attempt.request, alive, now);
  stats.retries += retry ? 1 : 0;
  return retry;
}

void clients::on_ok(request_state& request, const json::envelope& message, replica_id from, instant now) {
  request.answered = true;
  request.reply_time = now;
  if (!request.is_put)
    request.result = message.value;
  log_.stats.longest_outage = std::max(log_.stats.longest_outage, now - *last_ok_);
  last_ok_ = now;
  if (!request.is_put) {
    ++log_.stats.gets_ok;
    check_value(request, message, from, now);
    return;
  }
  ++log_.stats.puts_ok;
  auto& client = clients_[request.client];
  if (client.expected_values.insert_or_assign(request.key, request.value).second)
    client.keys.push_back(request.key);
}

void clients::check_value(const request_state& request, const json::envelope& message, replica_id from,
                          instant now) {
  const auto& client = clients_[request.client];
  const auto& expected = client.expected_values.at(request.key);
  if (message.value == expected)
    return;
  const auto detail = fmt::format("get of key {} by {} returned {} instead of {}", request.key,
                                  to_string(client.id), quote_value(message.value), quote_value(expected));
  log_.report_error(from, replica_error::wrong_value, detail, now);
  log_.count_incorrect(fmt::format("{}: {}", to_string(from), detail));
  log_.note_failure({failure_kind::wrong_value, from, detail, now, request.mid, request.key});
}

void clients::reject(replica_error kind, const json::envelope& message, replica_id from, instant now) {
  log_.reject(
      from, kind,
      fmt::format("{} to {} with MID {}", message.type, to_string(message.dst), quote_value(message.mid)),
      now);
}

void clients::forget_leader() {
  for (auto& client : clients_)
    client.leader = no_replica;
}

void clients::finish(instant start, std::size_t unsent) {
  for (; unsent > 0; --unsent)
    ++(rng_.bernoulli(mix_) ? log_.stats.gets_unsent : log_.stats.puts_unsent);
  if (last_ok_ && !requests_.empty()) // include an outage that lasts until the last request
    log_.stats.longest_outage = std::max(log_.stats.longest_outage, requests_.back().call_time - *last_ok_);
  for (const auto& request : requests_) {
    if (request.answered)
      continue;
    ++(request.is_put ? log_.stats.puts_unanswered : log_.stats.gets_unanswered);
    if (request.mid.empty()) // never sent, because no replica was alive
      continue;
    const auto& last = attempts_.at(request.mid);
    log_.stats.unanswered.push_back({clients_[request.client].id, request.mid, request.is_put, request.key,
                                     last.replica, last.sent - start, std::nullopt});
  }
}

std::vector<planned_request> clients::workload() const {
  std::vector<planned_request> result;
  result.reserve(requests_.size());
  for (const auto& request : requests_)
    result.push_back({request.planned, request.client,
                      request.is_put ? history::operation_kind::put : history::operation_kind::get,
                      request.key, request.value});
  return result;
}

history::operations clients::history() const {
  history::operations operations;
  operations.reserve(requests_.size());
  for (const auto& request : requests_)
    operations.push_back(
        {.client = to_string(clients_[request.client].id),
         .id = request.mid,
         .kind = request.is_put ? history::operation_kind::put : history::operation_kind::get,
         .key = request.key,
         .value = request.value,
         .expected = {},
         .call_time = request.call_time.since_start.count(),
         .return_time = request.reply_time.since_start.count(),
         .completion = request.answered ? history::completion::ok : history::completion::unknown,
         .result = request.result});
  return operations;
}

} // namespace troupe::course
