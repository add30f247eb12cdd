#include "testkit/cluster/replica/course_cluster.hpp"

#include "protocol/quote.hpp"
#include "protocol/request_entry.hpp"
#include "protocol/utf8.hpp"
#include "testkit/check/replay/machine_checker.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace troupe::testkit {

namespace {

/// A client's backoff after a `fail` reply.
constexpr duration fail_backoff = std::chrono::milliseconds(100);

} // namespace

course_cluster::course_cluster(cluster_setup options)
    : replicas_(take_simulation_options(options, {}),
                {.router = options.router, .transport = options.transport, .make_state = options.make_state}),
      checker_(sim_, requests_, options, options.description,
               [this](replica_id id) -> state_machine& { return state(id).inner(); }),
      rng_(options.seed, client_rng_stream), checks_datagrams_(!options.sends_any_command) {
  check_usage(options.timeout == cluster_options{}.timeout &&
                  options.max_call_time == cluster_options{}.max_call_time,
              "a course replica has neither timeout nor max_call_time", "option wire");
  check_usage(options.version == 1, "only nodes have versions", "option version");
  check_usage(!options.restored, "only nodes can be restored", "option restored");
  check_usage(!options.on_start, "only nodes run your actors", "option on_start");
  if (sim_.trace().recorder())
    sim_.network().on_take([this](const auto& message) {
      taken_numbers_[{message.to, message.bytes}] = message.number;
    });
  replicas_.on_send([this](replica_id from, std::string_view bytes) { route(from, bytes); });
  connect_and_start(options);
}

// ---- messages

trace::context course_cluster::cause_of_held(std::uint64_t number) const {
  const auto found = held_causes_.find(number);
  return found == held_causes_.end() ? trace::current : found->second;
}

void course_cluster::deliver(replica_id to, std::string bytes, instant when) {
  const auto taken = taken_numbers_.find({to, bytes});
  deliver({taken == taken_numbers_.end() ? 0 : taken->second, no_replica, to, std::move(bytes)}, when);
}

void course_cluster::deliver(const network_links::held_message& message, instant when) {
  const trace::context_scope trace_scope(cause_of_held(message.number));
  schedule_delivery(message.to, message.bytes, when);
}

void course_cluster::drop(std::uint64_t number) {
  const auto message = network().take(number);
  const trace::context_scope trace_scope(cause_of_held(number));
  replicas_.trace_drop(message.to, message.bytes, "lost");
}

void course_cluster::schedule_delivery(replica_id to, std::string bytes, instant when) {
  if (!is_client(to))
    return replicas_.deliver(to, std::move(bytes), when);
  std::string error;
  auto reply = json::parse_envelope(bytes, error);
  check_usage(reply && reply->dst == to, "the bytes are not a reply to this client", "deliver");
  sim_.schedule_at(when, [this, parsed = std::move(*reply)] { on_reply(parsed); });
}

void course_cluster::route(replica_id from, std::string_view bytes) {
  std::string error;
  const auto message = json::parse_envelope(bytes, error);
  if (!message)
    return sim_.add_violation(fmt::format("{} sent a malformed message: {}", to_string(from), error));
  if (message->kind == json::message_kind::hello)
    return;
  if (message->dst != no_replica && !is_client(message->dst) && sim_.node_of(message->dst) == no_replica)
    return; // the answer to a message that the test has forged
  if (message->dst != no_replica)
    return transmit(from, message->dst, bytes);
  for (const auto id : all_but(ids(), from))
    transmit(from, id, bytes);
}

/// Scopes the trace context, so that the send is recorded as the cause of this delivery only.
void course_cluster::transmit(replica_id from, replica_id to, std::string_view bytes) {
  const trace::context_scope trace_scope(trace::current);
  const auto sent = sim_.network().send(from, to, bytes, now());
  if (sim_.trace().recorder())
    trace_transit(from, to, bytes, sent);
  sim_.report_delivery(from, to, bytes, sent.status);
  for (const auto arrival : {sent.arrival, sent.copy_arrival})
    if (arrival != never)
      schedule_delivery(to, std::string(bytes), arrival);
}

void course_cluster::trace_transit(replica_id from, replica_id to, std::string_view bytes,
                                   virtual_network::transit sent) {
  const bool has_client = is_client(from) || is_client(to);
  const auto peek = std::bind_front(trace::peek_member, bytes);
  const std::string mid(has_client ? peek("MID") : "");
  sim_.trace().recorder()->record_event({to_string(from), to_string(to), to_string(sent.status), peek("type"),
                                         mid, bytes.size(), has_client ? peek("key") : "", sent.earliest()},
                                        now());
  if (is_client(from))
    requests_.records.try_emplace(mid, trace::current);
  if (sent.status == delivery_status::held)
    held_causes_[sim_.network().held_view().back().number] = trace::current;
}

// ---- clients

void course_cluster::check_request_size(const client_request& request, call_name call) const {
  check_entry_size(request.command, raft::encoded_bytes(encode_request(request)), call);
  if (!checks_datagrams_)
    return;
  check_usage(std::ranges::all_of(request.command.args(), is_utf8),
              "wire_format::course_json carries only UTF-8", call);
  if (const auto fits = json::check_request_size(request, replicas_.settings().transport.max_datagram_bytes);
      !fits)
    throw_usage_error(call, fits.error());
}

request_number course_cluster::register_request(command cmd, replica_id client, retry_policy retry,
                                                call_name call) {
  const auto request_no = track(std::move(cmd), client, retry, call);
  requests_.by_mid.emplace(requests_.all[request_no].mid, request_no);
  return request_no;
}

request_number course_cluster::send_request(command cmd, replica_id client, replica_id to, retry_policy retry,
                                            call_name call) {
  const auto request_no = register_request(std::move(cmd), client, retry, call);
  if (to == no_replica)
    to = leader_hints_.contains(client) ? leader_hints_[client] : rng_.pick(ids());
  try_send(request_no, to);
  return request_no;
}

void course_cluster::try_send(request_number request_no, replica_id to) {
  const auto& tracked = requests_.all[request_no];
  if (!tracked.replied_at && tracked.attempts < tracked.retry.max_attempts)
    resend(request_no, to);
}

void course_cluster::resend(request_number request_no, replica_id to) {
  request(request_no, "resend");
  sim_.controlled(to);
  auto& tracked = requests_.all[request_no];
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
void course_cluster::schedule_retry(request_number request_no, duration delay) {
  sim_.schedule_at(now() + delay, [this, request_no, attempts = requests_.all[request_no].attempts] {
    if (requests_.all[request_no].attempts == attempts && !requests_.all[request_no].replied_at)
      try_send(request_no, rng_.pick(ids()));
  });
}

void course_cluster::on_reply(const json::envelope& reply) {
  const auto found = reply.mid ? requests_.by_mid.find(*reply.mid) : requests_.by_mid.end();
  if (found == requests_.by_mid.end() || requests_.all[found->second].client != reply.dst)
    return sim_.add_violation(fmt::format("{} replied to an unknown request: {} of {}", to_string(reply.src),
                                          quote(reply.mid.value_or("")), to_string(reply.dst)));
  const auto request_no = found->second;
  auto& tracked = requests_.all[request_no];
  if (reply.leader != no_replica)
    leader_hints_[tracked.client] = reply.leader;
  switch (reply.kind) {
  case json::message_kind::ok:
    ++tracked.ok_replies;
    if (!tracked.replied_at) {
      tracked.outcome = outcome::ok;
      tracked.replied_at = requests_.next_timestamp(now());
      tracked.reply = {reply.src, reply.value};
      if (sim_.trace().recorder())
        requests_.records[tracked.mid] = trace::current;
      announce(request_no);
    } else if (!checker_.is_read(tracked.command) && reply.value && tracked.reply->value &&
               reply.value != tracked.reply->value)
      sim_.add_violation(fmt::format("applied exactly once: {} of {} got two different replies: {} and {}",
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
    return sim_.add_violation(fmt::format("{} sent an unexpected message to a client: {}",
                                          to_string(reply.src), quote(reply.type)));
  }
}

std::optional<std::string> course_cluster::execute_until(command cmd, instant deadline, call_name call) {
  const auto& tracked = requests_.all[submit(std::move(cmd), first_client, no_replica, {}, call)];
  if (!run_until([&] { return tracked.replied_at.has_value(); }, deadline))
    return std::nullopt;
  return tracked.reply->value;
}

// ---- verification

std::vector<std::string> course_cluster::find_violations(request_id& current) {
  sim_.compare_replicas();
  if (!checker_.is_replayable())
    return violations();
  if (auto violation = find_late_retry(current)) // the replay would blame the replies that follow from it
    return checker_.violations_after(std::move(*violation), current);
  const replay::recorded_run run{checker_.observations(), sim_.committed(), replicas_.settings().make_state};
  if (auto violation = replay::check_invariant(run, checker_.invariant_for(run), current))
    return checker_.violations_after(std::move(violation->text), violation->request);
  if (auto violation = checker_.check_steps(run, current))
    return checker_.violations_after(std::move(violation->text), violation->request);
  return checker_.check_replay(run, current);
}

/// Finds a write that has entered the log again after the replicas had evicted its reply.
std::optional<std::string> course_cluster::find_late_retry(request_id& current) const {
  if (requests().size() <= actors::exactly_once::max_cached_per_client)
    return std::nullopt;
  actors::exactly_once replayed(replicas_.settings().make_state,
                                actors::for_course_protocol(replicas_.settings().router));
  std::set<request_id> applied;
  for (const auto& entry : sim_.committed()) {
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

} // namespace troupe::testkit
