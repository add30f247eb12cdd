#include "testkit/cluster/clients/networked_cluster.hpp"

#include "protocol/quote.hpp"
#include "protocol/request_entry.hpp"
#include "protocol/typed/basic_machine.hpp"
#include "protocol/typed/print.hpp"
#include "testkit/check/history/from_command.hpp"
#include "testkit/cluster/clients/throwing_store.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <stdexcept>

namespace troupe::testkit {

namespace {

// RNG stream ids, distinct from those in virtual_cluster.cpp.
constexpr std::uint64_t client_rng_stream = 103;
constexpr std::uint64_t network_rng_stream = 104;

replay::observation observation_of(const tracked_request& tracked) {
  replay::observation operation;
  operation.id = {to_string(tracked.client), tracked.mid};
  operation.has_no_effect = tracked.outcome == outcome::no_effect;
  operation.command = tracked.command;
  operation.call_time = tracked.sent_at.since_start.count();
  if (tracked.replied_at) {
    operation.return_time = tracked.replied_at->since_start.count();
    operation.reply = tracked.reply->value;
  }
  return operation;
}

} // namespace

void throw_needs_course(std::string_view reason, call_name call) {
  throw_usage_error(call, fmt::format("{}; that needs the option wire = wire_format::course_json", reason));
}

networked_cluster::networked_cluster(cluster_setup& options, virtual_network::traffic traffic,
                                     virtual_network::deliver_hook on_arrival)
    : replica_cluster(
          {.replicas = options.replicas,
           .stored = std::move(options.stored),
           .committed = std::move(options.committed),
           .members = std::move(options.members),
           .seed = options.seed,
           .raft = options.raft,
           .clock_rates = std::move(options.clock_rates),
           .clock_offsets = std::move(options.clock_offsets),
           .storage_latency = options.storage_latency,
           .durable = options.durable,
           .recorder = options.recorder,
           .trace_file = std::move(options.trace_file),
           .syncs_in_background = options.syncs_in_background},
          {.router = options.router, .transport = options.transport, .make_state = options.make_state}),
      rng_(options.seed, client_rng_stream),
      network_(options.replicas, traffic, {options.seed, network_rng_stream}, std::move(on_arrival)),
      raft_options_(options.raft), initial_state_(settings().make_state()),
      invariant_(std::move(options.invariant)) {
  check_quality(options.network, "option network");
  check_quality(options.client_network, "option client_network");
  if (has_custom_state()) {
    trace_note("state_machine", "custom");
    registration().report_crashes(options.description.empty() ? describe_run() : options.description);
  } else if (recorder() && serialize(*initial_state_) != serialize(*actors::make_key_value_store())) {
    trace_note("state_machine", "has initial keys"); // the tools would replay the log on an empty store
  }
}

void networked_cluster::connect_and_start(const cluster_setup& options) try {
  found();
  trace_links(network_);
  network_.change_at_once([&] {
    network_.set_quality(options.network);
    network_.set_client_quality(options.client_network);
  });
  network_.on_delivery_status(
      [this](replica_id from, replica_id to, std::string_view bytes, delivery_status status) {
        if (recorder())
          trace_delivery_status(from, to, bytes, status);
        call_hook(on_delivery_status_, from, to, bytes, status);
      });
  start_all();
} catch (...) { // from the user's `make_state`. The destructor of the subclass will not run
  disconnect();
  throw;
}

void networked_cluster::disconnect() {
  on_delivery_status_ = nullptr;
  tear_down();
}

bool networked_cluster::throws_on_purpose() const {
  return initial_state_ && class_of(*initial_state_) == typeid(throwing_store);
}

bool networked_cluster::has_custom_state() const {
  return class_of(*initial_state_) != typeid(actors::key_value_store) && !throws_on_purpose();
}

// ---- clients

bool networked_cluster::is_read(const command& cmd) const { return initial_state_->is_read(cmd); }

/// Strictly increasing, so that a request is ordered after the preceding reply even if no time has passed.
instant networked_cluster::next_timestamp() {
  return last_timestamp_ = std::max(now(), last_timestamp_ + duration(1));
}

std::string networked_cluster::mid_of(request_number request_no) { return fmt::format("M{}", request_no); }

void networked_cluster::check_entry_size(const command& cmd, std::size_t bytes, call_name call) const {
  const auto reject = [&](std::string_view option, std::size_t limit) {
    throw_usage_error(call, fmt::format("the command {} takes {} bytes, but raft.{} is {}", quote(cmd[0]),
                                        bytes, option, limit));
  };
  if (bytes > raft_options_.max_uncommitted_bytes)
    reject("max_uncommitted_bytes", raft_options_.max_uncommitted_bytes);
  if (raft_options_.max_entry_bytes > 0 && bytes > raft_options_.entry_size_limit())
    reject(raft_options_.max_entry_bytes < raft_options_.max_append_bytes ? "max_append_bytes"
                                                                          : "max_entry_bytes",
           raft_options_.entry_size_limit());
}

request_number networked_cluster::track(command cmd, replica_id client, retry_policy retry, call_name call) {
  if (!is_client(client))
    throw_usage_error(call,
                      fmt::format("there is no client {}; the ids are C000 to FFFE", to_string(client)));
  if (retry.retry_after != duration::zero())
    check_duration("retry_after", retry.retry_after, std::chrono::microseconds(100), max_delay, call);
  check_usage(retry.max_attempts > 0, "max_attempts must be at least 1", call);
  const auto request_no = requests_.size();
  check_usage(!cmd.empty(), "a command must have a name", call);
  check_request_size({{to_string(client), mid_of(request_no)}, cmd}, call);
  requests_.push_back({.client = client,
                       .mid = mid_of(request_no),
                       .command = std::move(cmd),
                       .retry = retry,
                       .sent_at = next_timestamp(),
                       .replied_at = {}});
  return request_no;
}

request_number networked_cluster::submit(command cmd, replica_id client, replica_id to, retry_policy retry,
                                         call_name call) {
  check_may_control(call);
  if (to != no_replica)
    find(to, call);
  return send_request(std::move(cmd), client, to, retry, call);
}

const tracked_request& networked_cluster::request(request_number request_no, call_name call) const {
  if (request_no >= requests_.size())
    throw_usage_error(call,
                      fmt::format("there is no request {}; {} were submitted", request_no, requests_.size()));
  return requests_[request_no];
}

const tracked_request* networked_cluster::find_request(const std::string& mid) const {
  const auto found = by_mid_.find(mid);
  return found == by_mid_.end() ? nullptr : &requests_[found->second];
}

std::optional<std::string> networked_cluster::execute(command cmd, duration timeout, call_name call) {
  return execute_until(std::move(cmd), deadline_after(timeout, call), call);
}

std::optional<std::string> networked_cluster::get(const std::string& key) {
  return execute({"GET", key}, default_timeout, "get");
}

bool networked_cluster::put(const std::string& key, const std::string& value) {
  return execute({"SET", key, value}, default_timeout, "put").has_value();
}

// ---- verification

history::operations networked_cluster::history() const {
  history::operations result;
  history::unmodelled_keys unmodelled;
  for (const auto& tracked : requests_)
    unmodelled.add(tracked.command);
  for (const auto& tracked : requests_) {
    auto operation = history::from_command(tracked.command);
    if (!operation || unmodelled.contains(operation->key) || tracked.outcome == outcome::no_effect)
      continue;
    operation->client = to_string(tracked.client);
    operation->id = tracked.mid;
    operation->call_time = tracked.sent_at.since_start.count();
    if (tracked.replied_at)
      history::record_reply(*operation, tracked.replied_at->since_start.count(), tracked.reply->value);
    result.push_back(std::move(*operation));
  }
  if (class_of(*initial_state_) == typeid(void))
    return result;
  if (auto* const initial = dynamic_cast<actors::key_value_store*>(initial_state_.get()))
    history::add_initial_puts(result, "make_state", [&](const std::string& key) {
      return initial->read({"GET", key}, {});
    });
  return result;
}

std::vector<std::string> networked_cluster::verify() {
  check_may_run();
  run_until_idle();
  auto found = find_violations_or_exception();
  trace_violations(found);
  flush_trace();
  return found;
}

/// Records the violation as an effect of the request, which a replay finds long after that. Returns it as one
/// printable line, whatever it quotes of an exception, an invariant or a reply.
std::string networked_cluster::trace_with_cause(std::string violation, const request_id& request) {
  violation = printable(violation, violation.size());
  const auto found = request_records_.find(request.mid);
  const trace::context_scope cause(found == request_records_.end() ? trace::context{} : found->second);
  trace_violations({violation});
  return violation;
}

std::vector<std::string> networked_cluster::find_violations_or_exception() {
  const caller_scope scope(*this, caller::actor);
  std::string reason = "an unknown exception";
  request_id current;
  try {
    return find_violations(current);
  } catch (const std::exception& error) {
    reason = error.what();
  } catch (...) { // NOLINT(bugprone-empty-catch): it keeps the default reason
  }
  return violations_after("state machine does not throw: " + reason, current);
}

std::vector<std::string> networked_cluster::violations_after(std::string cause, const request_id& request) {
  auto result = violations();
  result.insert(result.begin(), trace_with_cause(std::move(cause), request));
  return result;
}

bool networked_cluster::is_replayable(const std::vector<raft::entry_ptr>& log) {
  return std::ranges::find(log, nullptr) == log.end();
}

std::vector<replay::observation> networked_cluster::observations() const {
  std::vector<replay::observation> all;
  all.reserve(requests_.size());
  std::ranges::transform(requests_, std::back_inserter(all), observation_of);
  return all;
}

std::vector<std::string> networked_cluster::check_replay(const replay::recorded_run& run,
                                                         request_id& current) {
  auto result = violations();
  current = {};
  const auto replayed = run.make_state();
  auto mismatches = replay::check(run.observations, run.log, *replayed, &current, run.versions);
  if (auto cause = !mismatches.empty() && result.empty() ? explain_mismatches(run) : std::nullopt)
    mismatches = {std::move(*cause)};
  for (auto& violation : mismatches)
    result.push_back(trace_with_cause(std::move(violation.text), violation.request));
  current = {};
  if (result.empty() && run.has_final_state)
    if (auto violation = compare_with_replay(*replayed))
      result.push_back(std::move(*violation));
  return result;
}

state_invariant networked_cluster::invariant_for(const replay::recorded_run& run) const {
  if (!invariant_)
    return nullptr;
  const auto machine = run.make_state();
  const auto* const typed = initial_state_->as_typed();
  if (class_of(*machine) != class_of(*initial_state_) ||
      (typed && !typed::basic_machine::running(*machine, typed->described())))
    return nullptr;
  return std::ref(invariant_);
}

/// The replicas apply an entry at almost the same real time, and so do the instances of `check_machine`. Only
/// a comparison between the two shows the use of a coarse clock.
std::optional<std::string> networked_cluster::compare_with_replay(state_machine& replayed) {
  const auto entries = committed().size();
  for (auto id : ids()) {
    if (!running(id) || find(id).is_router_held() || core(id).commit_index().value != entries)
      continue;
    if (troupe::checksum(state(id).inner()) == troupe::checksum(replayed))
      break; // the others agree with this one
    return fmt::format(
        "state matches the log: {} has applied {} entries, and differs from a later replay of them",
        to_string(id), entries);
  }
  return std::nullopt;
}

} // namespace troupe::testkit
