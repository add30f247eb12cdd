#include "testkit/cluster/clients/client_cluster.hpp"

#include "protocol/quote.hpp"

namespace troupe::testkit {

void throw_needs_course(std::string_view reason, call_name call) {
  throw_usage_error(call, fmt::format("{}; that needs the option wire = wire_format::course_json", reason));
}

simulation_options take_simulation_options(cluster_setup& options, network_options network) {
  check_quality(options.network, "option network");
  check_quality(options.client_network, "option client_network");
  return {.replicas = options.replicas,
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
          .syncs_in_background = options.syncs_in_background,
          .network = network};
}

node_cluster& client_cluster::nodes(std::string_view what, call_name call) {
  throw_usage_error(call,
                    fmt::format("only nodes have {}, but the option wire is wire_format::course_json", what));
}

void client_cluster::connect_and_start(const cluster_setup& options) {
  network().change_at_once([&] {
    network().set_quality(options.network);
    network().set_client_quality(options.client_network);
  });
  start_all();
}

void client_cluster::check_entry_size(const command& cmd, std::size_t bytes, call_name call) const {
  const auto& limits = internals().options().raft;
  const auto reject = [&](std::string_view option, std::size_t limit) {
    throw_usage_error(call, fmt::format("the command {} takes {} bytes, but raft.{} is {}", quote(cmd[0]),
                                        bytes, option, limit));
  };
  if (bytes > limits.max_uncommitted_bytes)
    reject("max_uncommitted_bytes", limits.max_uncommitted_bytes);
  if (limits.max_entry_bytes > 0 && bytes > limits.entry_size_limit())
    reject(limits.max_entry_bytes < limits.max_append_bytes ? "max_append_bytes" : "max_entry_bytes",
           limits.entry_size_limit());
}

request_number client_cluster::track(command cmd, replica_id client, retry_policy retry, call_name call) {
  if (!is_client(client))
    throw_usage_error(call,
                      fmt::format("there is no client {}; the ids are C000 to FFFE", to_string(client)));
  if (retry.retry_after != duration::zero())
    check_duration("retry_after", retry.retry_after, std::chrono::microseconds(100), max_delay, call);
  check_usage(retry.max_attempts > 0, "max_attempts must be at least 1", call);
  const auto number = requests().size();
  check_usage(!cmd.empty(), "a command must have a name", call);
  check_request_size({{to_string(client), mid_of(number)}, cmd}, call);
  log().all.push_back({.client = client,
                       .mid = mid_of(number),
                       .command = std::move(cmd),
                       .retry = retry,
                       .sent_at = log().next_timestamp(now()),
                       .replied_at = {}});
  return number;
}

request_number client_cluster::submit(command cmd, replica_id client, replica_id to, retry_policy retry,
                                      call_name call) {
  internals().loop().check_may_control(call);
  if (to != no_replica)
    internals().at(to, call);
  return send_request(std::move(cmd), client, to, retry, call);
}

request_number client_cluster::submit(command cmd, reply_callback on_reply, replica_id client,
                                      replica_id to) {
  check_usage(on_reply != nullptr, "the callback is empty");
  const auto number = submit(std::move(cmd), client, to);
  log().callbacks.emplace(number, std::move(on_reply));
  if (request(number).outcome)
    announce(number);
  return number;
}

void client_cluster::announce(request_number number) {
  if (auto found = log().callbacks.extract(number))
    call_soon(std::move(found.mapped()), *reply_of(request(number)));
}

void client_cluster::call_soon(reply_callback on_reply, reply result) {
  if (on_reply)
    schedule_at(now(), [callback = std::make_shared<reply_callback>(std::move(on_reply)),
                        given = std::move(result)] { (*callback)(given); });
}

const tracked_request& client_cluster::request(request_number number, call_name call) const {
  if (number >= requests().size())
    throw_usage_error(call,
                      fmt::format("there is no request {}; {} were submitted", number, requests().size()));
  return requests()[number];
}

std::optional<std::string> client_cluster::execute(command cmd, duration timeout, call_name call) {
  return execute_until(std::move(cmd), internals().loop().deadline_after(timeout, call), call);
}

bool client_cluster::put(const std::string& key, const std::string& value) {
  return execute({"SET", key, value}, default_timeout, "put").has_value();
}

std::string client_cluster::value(replica_id id, std::string_view key) const {
  auto& replicated = state(id, "value");
  const event_loop::caller_scope scope(internals().loop());
  const command read{"GET", key};
  check_usage(replicated.is_read(read), "GET is not a read of this state machine; use state");
  return replicated.read(read, {});
}

} // namespace troupe::testkit
