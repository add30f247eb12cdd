#include "testkit/cluster/networked_cluster.hpp"

#include "protocol/node_entries.hpp"
#include "protocol/quote.hpp"
#include "protocol/request_entry.hpp"
#include "protocol/utf8.hpp"
#include "testkit/check/history/from_command.hpp"
#include "testkit/check/replay/machine_checker.hpp"
#include "testkit/check/replay/replay.hpp"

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
constexpr std::uint64_t session_rng_stream = 105;

/// A client's backoff after a `fail` reply.
constexpr duration fail_backoff = std::chrono::milliseconds(100);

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

networked_cluster::networked_cluster(cluster_setup options)
    : networked_cluster(for_nodes(std::move(options)), checked{}) {}

networked_cluster::networked_cluster(cluster_setup options, checked)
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
           .syncs_in_background = options.wire == wire_format::node},
          {.router = options.router, .transport = options.transport, .make_state = options.make_state}),
      runs_nodes_(options.wire == wire_format::node), request_timeout_(options.timeout),
      max_call_time_(options.max_call_time), rng_(options.seed, client_rng_stream),
      session_rng_(options.seed, session_rng_stream), raft_options_(options.raft),
      checks_datagrams_(options.wire == wire_format::course_json && !options.sends_any_command),
      initial_state_(settings().make_state()),
      network_(options.replicas,
               runs_nodes_ ? virtual_network::traffic::streams_of_nodes : virtual_network::traffic::datagrams,
               {options.seed, network_rng_stream},
               [this](replica_id, replica_id to, std::string bytes, instant when) {
                 if (!runs_nodes_) // a connection delivers its frames itself
                   schedule_delivery(to, std::move(bytes), when);
               }),
      invariant_(std::move(options.invariant)) {
  check_usage(runs_nodes_ || options.wire == wire_format::course_json, "there is no such format",
              "option wire");
  check_usage(runs_nodes_ || (options.timeout == cluster_options{}.timeout &&
                              options.max_call_time == cluster_options{}.max_call_time),
              "a course replica has neither timeout nor max_call_time", "option wire");
  check_usage(runs_nodes_ || !options.restored, "only nodes can be restored", "option restored");
  check_quality(options.network, "option network");
  check_quality(options.client_network, "option client_network");
  if (has_custom_state()) {
    trace_note("state_machine", "custom");
    registration().report_crashes(options.description.empty() ? describe_run() : options.description);
  } else if (recorder() && serialize(*initial_state_) != serialize(*actors::make_key_value_store())) {
    trace_note("state_machine", "has initial keys"); // the tools would replay the log on an empty store
  }
  if (runs_nodes_) {
    prepare_nodes();
    if (options.restored)
      restore_first_node(std::move(*options.restored));
    found_cluster();
  }
  trace_links(network_);
  network_.change_at_once([&] {
    network_.set_quality(options.network);
    network_.set_client_quality(options.client_network);
  });
  if (recorder())
    network_.on_take([this](const auto& message) {
      taken_numbers_[{message.to, message.bytes}] = message.number;
    });
  network_.on_delivery_status(
      [this](replica_id from, replica_id to, std::string_view bytes, delivery_status status) {
        record_delivery_status(from, to, bytes, status);
      });
  on_send([this](replica_id from, std::string_view bytes) { route(from, bytes); });
  start_all();
}

networked_cluster::~networked_cluster() {
  on_send(nullptr);
  on_delivery_status_ = nullptr;
  tear_down(); // the processes of nodes refer to this object
}

trace::context networked_cluster::cause_of_held(std::uint64_t number) const {
  const auto found = held_causes_.find(number);
  return found == held_causes_.end() ? trace::current : found->second;
}

void networked_cluster::deliver(replica_id to, std::string bytes, instant when) {
  require_course_json("the messages of nodes cannot be held or forged");
  const auto taken = taken_numbers_.find({to, bytes});
  deliver({taken == taken_numbers_.end() ? 0 : taken->second, no_replica, to, std::move(bytes)}, when);
}

void networked_cluster::deliver(const network_links::held_message& message, instant when) {
  const trace::context_scope trace_scope(cause_of_held(message.number));
  schedule_delivery(message.to, message.bytes, when);
}

void networked_cluster::drop(std::uint64_t number) {
  const auto message = network_.take(number);
  const trace::context_scope trace_scope(cause_of_held(number));
  trace_drop(message.to, message.bytes, "lost");
}

void networked_cluster::schedule_delivery(replica_id to, std::string bytes, instant when) {
  if (!is_client(to))
    return replica_cluster::deliver(to, std::move(bytes), when);
  std::string error;
  auto reply = json::parse_envelope(bytes, error);
  check_usage(reply && reply->dst == to, "the bytes are not a reply to this client", "deliver");
  schedule_at(when, [this, parsed = std::move(*reply)] { on_reply(parsed); });
}

void networked_cluster::route(replica_id from, std::string_view bytes) {
  std::string error;
  const auto message = json::parse_envelope(bytes, error);
  if (!message)
    return add_violation(fmt::format("{} sent a malformed message: {}", to_string(from), error));
  if (message->kind == json::message_kind::hello)
    return;
  if (message->dst != no_replica && !is_client(message->dst) && node_of(message->dst) == no_replica)
    return; // the answer to a message that the test has forged
  if (message->dst != no_replica)
    return transmit(from, message->dst, bytes);
  for (auto id : ids())
    if (id != from)
      transmit(from, id, bytes);
}

/// Scopes the trace context, so that the send is recorded as the cause of this delivery only.
void networked_cluster::transmit(replica_id from, replica_id to, std::string_view bytes) {
  const trace::context_scope trace_scope(trace::current);
  network_.send(from, to, bytes, now());
}

void networked_cluster::record_delivery_status(replica_id from, replica_id to, std::string_view bytes,
                                               delivery_status status) {
  if (recorder() && !runs_nodes_) { // a connection records its frames itself
    auto labels = labels_of(bytes);
    if (!is_client(from) && !is_client(to))
      labels.mid = labels.key = "";
    recorder()->record_event({to_string(from), to_string(to), to_string(status), labels.type, labels.mid,
                              bytes.size(), labels.key, network_.current_arrival()},
                             now());
    if (is_client(from))
      request_records_.try_emplace(labels.mid, trace::current);
    if (status == delivery_status::held)
      held_causes_[network_.held_view().back().number] = trace::current;
  }
  call_hook(on_delivery_status_, from, to, bytes, status);
}

// ---- clients

bool networked_cluster::is_read(const command& cmd) const { return initial_state_->is_read(cmd); }

/// Strictly increasing, so that a request is ordered after the preceding reply even if no time has passed.
instant networked_cluster::next_timestamp() {
  return last_timestamp_ = std::max(now(), last_timestamp_ + duration(1));
}

replica_id networked_cluster::random_replica() { return rng_.pick(ids()); }

std::string networked_cluster::mid_of(request_number request_no) { return fmt::format("M{}", request_no); }

/// Replicas would drop or refuse such a request, and the client would retry it until its timeout.
void networked_cluster::validate(const client_request& request, call_name call) const {
  const auto& cmd = request.command;
  check_usage(!cmd.empty(), "a command must have a name", call);
  const auto sequence = runs_nodes_ ? std::optional(write_sequence{}) : std::nullopt;
  const auto id =
      runs_nodes_ ? actors::make_request_id({0}, {UINT64_MAX}, UINT64_MAX) : request.id; // the longest
  const auto bytes = raft::encoded_bytes(encode_node_request({id, cmd, sequence}));
  if (const auto payload = cmd.total_bytes() + cmd.size() * sizeof(std::uint32_t);
      runs_nodes_ && payload > max_node_payload_bytes)
    throw_usage_error(call, fmt::format("the command {} takes {} bytes, but a node's limit is {}",
                                        quote(cmd[0]), payload, max_node_payload_bytes));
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
  if (!checks_datagrams_)
    return;
  check_usage(std::ranges::all_of(cmd.args(), is_utf8), "wire_format::course_json carries only UTF-8", call);
  if (const auto error = json::check_request_size(request, settings().transport.max_datagram_bytes);
      !error.empty())
    throw_usage_error(call, error);
}

request_number networked_cluster::register_request(command cmd, replica_id client, retry_policy retry,
                                                   call_name call) {
  if (!is_client(client))
    throw_usage_error(call,
                      fmt::format("there is no client {}; the ids are C000 to FFFE", to_string(client)));
  if (retry.retry_after != duration::zero())
    check_duration("retry_after", retry.retry_after, std::chrono::microseconds(100), max_delay, call);
  check_usage(retry.max_attempts > 0, "max_attempts must be at least 1", call);
  const auto request_no = requests_.size();
  validate({{to_string(client), mid_of(request_no)}, cmd}, call);
  requests_.push_back({.client = client,
                       .mid = mid_of(request_no),
                       .command = std::move(cmd),
                       .retry = retry,
                       .sent_at = next_timestamp(),
                       .replied_at = {}});
  if (!runs_nodes_) // a node chooses the MID
    by_mid_.emplace(requests_[request_no].mid, request_no);
  return request_no;
}

request_number networked_cluster::submit(command cmd, replica_id client, replica_id to, retry_policy retry,
                                         call_name call) {
  check_may_control(call);
  if (to != no_replica)
    find(to, call);
  if (runs_nodes_)
    return submit_to_node(std::move(cmd), client, to, retry, call);
  const auto request_no = register_request(std::move(cmd), client, retry, call);
  if (to == no_replica)
    to = leader_hints_.contains(client) ? leader_hints_[client] : random_replica();
  try_send(request_no, to);
  return request_no;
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

void networked_cluster::try_send(request_number request_no, replica_id to) {
  const auto& tracked = requests_[request_no];
  if (!tracked.replied_at && tracked.attempts < tracked.retry.max_attempts)
    resend(request_no, to);
}

void networked_cluster::resend(request_number request_no, replica_id to) {
  require_course_json("a node sends its requests again by itself");
  request(request_no, "resend");
  controlled_node(to);
  auto& tracked = requests_[request_no];
  ++tracked.attempts;
  tracked.last_target = to;
  const auto hint = leader_hints_.find(tracked.client);
  const auto leader = hint == leader_hints_.end() ? no_replica : hint->second;
  transmit(tracked.client, to,
           json::write_request({tracked.client, to, leader, tracked.mid}, tracked.command));
  if (tracked.retry.retry_after > duration::zero())
    schedule_retry(request_no, tracked.retry.retry_after);
}

/// Retries on a random replica, unless the request has been resent or has completed by then.
void networked_cluster::schedule_retry(request_number request_no, duration delay) {
  schedule_at(now() + delay, [this, request_no, attempts = requests_[request_no].attempts] {
    if (requests_[request_no].attempts == attempts && !requests_[request_no].replied_at)
      try_send(request_no, random_replica());
  });
}

void networked_cluster::on_reply(const json::envelope& reply) {
  const auto found = reply.mid ? by_mid_.find(*reply.mid) : by_mid_.end();
  if (found == by_mid_.end() || requests_[found->second].client != reply.dst)
    return add_violation(fmt::format("{} replied to an unknown request: {} of {}", to_string(reply.src),
                                     quote(reply.mid.value_or("")), to_string(reply.dst)));
  const auto request_no = found->second;
  auto& tracked = requests_[request_no];
  if (reply.leader != no_replica)
    leader_hints_[tracked.client] = reply.leader;
  switch (reply.kind) {
  case json::message_kind::ok:
    ++tracked.ok_replies;
    if (!tracked.replied_at) {
      tracked.outcome = outcome::ok;
      tracked.replied_at = next_timestamp();
      tracked.reply = {reply.src, reply.value};
      if (recorder())
        request_records_[tracked.mid] = trace::current;
    } else if (!is_read(tracked.command) && reply.value && tracked.reply->value &&
               reply.value != tracked.reply->value)
      add_violation(fmt::format("applied exactly once: {} of {} got two different replies: {} and {}",
                                tracked.mid, to_string(tracked.client), quote(*tracked.reply->value),
                                quote(*reply.value)));
    return;
  case json::message_kind::redirect:
    ++tracked.redirects;
    return try_send(request_no, reply.leader);
  case json::message_kind::fail:
    ++tracked.fail_replies;
    return schedule_retry(request_no, fail_backoff);
  case json::message_kind::hello:
  case json::message_kind::other:
    return add_violation(fmt::format("{} sent an unexpected message to a client: {}", to_string(reply.src),
                                     quote(reply.type)));
  }
}

std::optional<std::string> networked_cluster::execute(command cmd, duration timeout, call_name call) {
  const auto deadline = deadline_after(timeout, call);
  if (runs_nodes_)
    return execute_at_node(cmd, deadline, call);
  const auto request_no = submit(std::move(cmd), first_client, no_replica, {}, call);
  if (!run_until([&] { return requests_[request_no].replied_at.has_value(); }, deadline))
    return std::nullopt;
  return requests_[request_no].reply->value;
}

std::optional<std::string> networked_cluster::get(const std::string& key) {
  return execute({"GET", key}, default_timeout, "get");
}

bool networked_cluster::put(const std::string& key, const std::string& value) {
  return execute({"SET", key, value}, default_timeout, "put").has_value();
}

void networked_cluster::reconfigure(replica_id target, raft::configuration new_members) {
  require_course_json("the members of nodes change with add_node, wipe and remove_member");
  replica_cluster::reconfigure(target, std::move(new_members));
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

/// Records the violation as an effect of the request, and returns it. A replay finds it long after that.
std::string networked_cluster::trace_with_cause(std::string violation, const request_id& request) {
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
  auto result = violations();
  result.insert(result.begin(), trace_with_cause("state machine does not throw: " + reason, current));
  return result;
}

std::vector<std::string> networked_cluster::find_violations(request_id& current) {
  const auto log = executed_log();
  const bool is_replayable =
      std::count(log.begin(), log.end(), nullptr) == 0; // else a part is known only as a snapshot
  std::vector<replay::observation> observations;
  for (const auto& tracked : requests_)
    observations.push_back(observation_of(tracked));
  for (request_number number = 0; runs_nodes_ && number < requests_.size(); ++number)
    observations[number].id.client = to_string(
        submitters_.contains(number) ? submitters_.at(number) : member_of(requests_[number].last_target));
  // A faulty state machine comes first, because it is the cause of the replicas' disagreements.
  if (is_replayable && runs_nodes_)
    if (auto violation = replay::check_machine(observations, log, settings().make_state)) {
      auto result = violations();
      result.insert(result.begin(), trace_with_cause(std::move(violation->text), violation->request));
      return result;
    }
  compare_replicas();
  auto result = violations();
  if (!is_replayable)
    return result;
  // The replay would blame the replies that follow from these two.
  if (auto violation = runs_nodes_ ? check_order_of_writes(log, current) : find_late_retry(current)) {
    result.insert(result.begin(), trace_with_cause(std::move(*violation), current));
    return result;
  }
  current = {};
  const auto replayed = settings().make_state();
  auto mismatches = replay::check(observations, log, *replayed, &current);
  // The nodes agree with each other, so the cause may be that the replay has run at another time.
  if (!mismatches.empty() && result.empty() && runs_nodes_ && has_custom_state())
    if (auto cause = replay::find_irreproducible_read(observations, log, *settings().make_state()))
      mismatches = {std::move(*cause)};
  for (auto& violation : mismatches)
    result.push_back(trace_with_cause(std::move(violation.text), violation.request));
  current = {};
  if (auto violation = invariant_ ? find_broken_invariant(log, current) : std::nullopt)
    result.push_back(trace_with_cause(std::move(*violation), current));
  current = {};
  if (result.empty())
    if (auto violation = compare_with_replay(*replayed))
      result.push_back(std::move(*violation));
  if (auto violation = result.empty() ? check_backups(log) : std::nullopt)
    result.push_back(std::move(*violation));
  return result;
}

/// Replays the log, which has every state that a replica has had.
std::optional<std::string> networked_cluster::find_broken_invariant(const std::vector<raft::entry_ptr>& log,
                                                                    request_id& current) const {
  const auto machine = settings().make_state();
  if (const auto error = invariant_(*machine))
    return "custom invariant: in the initial state: " + *error;
  std::set<request_id> applied;
  for (const auto& entry : log) {
    const auto request = decode_request(*entry);
    if (!request || !applied.insert(request->id).second)
      continue;
    current = request->id;
    const actors::running_command running(request->command);
    machine->apply(request->command, {entry->index, entry->term, entry->time, request->id});
    if (const auto error = invariant_(*machine))
      return fmt::format("custom invariant: after {} ({} of {}, entry {}): {}",
                         printable(to_string(request->command)), request->id.mid, request->id.client,
                         entry->index.value, *error);
  }
  return std::nullopt;
}

/// Finds a write that has entered the log again after the replicas had evicted its reply.
std::optional<std::string> networked_cluster::find_late_retry(request_id& current) const {
  if (requests_.size() <= actors::exactly_once::max_cached_per_client)
    return std::nullopt;
  actors::exactly_once replayed(settings().make_state, actors::for_course_protocol(settings().router));
  std::set<request_id> applied;
  for (const auto& entry : committed()) {
    const auto request = decode_request(*entry);
    if (!request)
      continue;
    current = request->id;
    if (!applied.insert(request->id).second && !replayed.find_applied(request->id))
      return fmt::format("applied exactly once: {} of {} was retried after the replicas had evicted its "
                         "reply; raise the option router.reply_overflow_bytes",
                         request->id.mid, request->id.client);
    replayed.apply(request->command, {entry->index, entry->term, entry->time, request->id});
  }
  return std::nullopt;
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
