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
    : networked_cluster(options, virtual_network::traffic::datagrams,
                        [this](replica_id, replica_id to, std::string bytes, instant when) {
                          schedule_delivery(to, std::move(bytes), when);
                        }),
      checks_datagrams_(!options.sends_any_command) {
  check_usage(options.timeout == cluster_options{}.timeout &&
                  options.max_call_time == cluster_options{}.max_call_time,
              "a course replica has neither timeout nor max_call_time", "option wire");
  check_usage(options.version == 1, "only nodes have versions", "option version");
  check_usage(!options.restored, "only nodes can be restored", "option restored");
  if (recorder())
    network().on_take([this](const auto& message) {
      taken_numbers_[{message.to, message.bytes}] = message.number;
    });
  on_send([this](replica_id from, std::string_view bytes) { route(from, bytes); });
  connect_and_start(options);
}

void course_cluster::disconnect() {
  on_send(nullptr);
  networked_cluster::disconnect();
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
  const auto message = network_.take(number);
  const trace::context_scope trace_scope(cause_of_held(number));
  trace_drop(message.to, message.bytes, "lost");
}

void course_cluster::schedule_delivery(replica_id to, std::string bytes, instant when) {
  if (!is_client(to))
    return replica_cluster::deliver(to, std::move(bytes), when);
  std::string error;
  auto reply = json::parse_envelope(bytes, error);
  check_usage(reply && reply->dst == to, "the bytes are not a reply to this client", "deliver");
  schedule_at(when, [this, parsed = std::move(*reply)] { on_reply(parsed); });
}

void course_cluster::route(replica_id from, std::string_view bytes) {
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
void course_cluster::transmit(replica_id from, replica_id to, std::string_view bytes) {
  const trace::context_scope trace_scope(trace::current);
  network_.send(from, to, bytes, now());
}

void course_cluster::trace_delivery_status(replica_id from, replica_id to, std::string_view bytes,
                                           delivery_status status) {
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

// ---- clients

replica_id course_cluster::random_replica() { return rng_.pick(ids()); }

void course_cluster::check_request_size(const client_request& request, call_name call) const {
  check_entry_size(request.command, raft::encoded_bytes(encode_request(request)), call);
  if (!checks_datagrams_)
    return;
  check_usage(std::ranges::all_of(request.command.args(), is_utf8),
              "wire_format::course_json carries only UTF-8", call);
  if (const auto error = json::check_request_size(request, settings().transport.max_datagram_bytes);
      !error.empty())
    throw_usage_error(call, error);
}

request_number course_cluster::register_request(command cmd, replica_id client, retry_policy retry,
                                                call_name call) {
  const auto request_no = track(std::move(cmd), client, retry, call);
  by_mid_.emplace(requests_[request_no].mid, request_no);
  return request_no;
}

request_number course_cluster::send_request(command cmd, replica_id client, replica_id to, retry_policy retry,
                                            call_name call) {
  const auto request_no = register_request(std::move(cmd), client, retry, call);
  if (to == no_replica)
    to = leader_hints_.contains(client) ? leader_hints_[client] : random_replica();
  try_send(request_no, to);
  return request_no;
}

void course_cluster::try_send(request_number request_no, replica_id to) {
  const auto& tracked = requests_[request_no];
  if (!tracked.replied_at && tracked.attempts < tracked.retry.max_attempts)
    resend(request_no, to);
}

void course_cluster::resend(request_number request_no, replica_id to) {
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
void course_cluster::schedule_retry(request_number request_no, duration delay) {
  schedule_at(now() + delay, [this, request_no, attempts = requests_[request_no].attempts] {
    if (requests_[request_no].attempts == attempts && !requests_[request_no].replied_at)
      try_send(request_no, random_replica());
  });
}

void course_cluster::on_reply(const json::envelope& reply) {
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

std::optional<std::string> course_cluster::execute_until(command cmd, instant deadline, call_name call) {
  const auto& tracked = requests_[submit(std::move(cmd), first_client, no_replica, {}, call)];
  if (!run_until([&] { return tracked.replied_at.has_value(); }, deadline))
    return std::nullopt;
  return tracked.reply->value;
}

// ---- verification

std::vector<std::string> course_cluster::find_violations(request_id& current) {
  compare_replicas();
  if (!is_replayable(committed()))
    return violations();
  if (auto violation = find_late_retry(current)) // the replay would blame the replies that follow from it
    return violations_after(std::move(*violation), current);
  const replay::recorded_run run{observations(), committed(), settings().make_state};
  if (auto violation = replay::check_invariant(run, invariant_for(run), current))
    return violations_after(std::move(violation->text), violation->request);
  return check_replay(run, current);
}

/// Finds a write that has entered the log again after the replicas had evicted its reply.
std::optional<std::string> course_cluster::find_late_retry(request_id& current) const {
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

} // namespace troupe::testkit
