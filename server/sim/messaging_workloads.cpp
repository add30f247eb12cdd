// Workloads on blocking commands and Pub/Sub.

#include "server/router/state_machine.hpp"
#include "server/sim/workloads.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

constexpr std::string_view channel = "news";

enum class consumer_kind { list, two_lists, move, sorted_set, group, stream };

/// @param timeout  0: none
/// @param last_id  for `stream`
command blocking_command(consumer_kind kind, std::chrono::milliseconds timeout, std::string_view last_id) {
  const auto seconds = fmt::format("{:.3f}", in_seconds(timeout));
  const auto ms = std::to_string(timeout.count());
  switch (kind) {
  case consumer_kind::list:
    return {"BLPOP", "jobs", seconds};
  case consumer_kind::two_lists:
    return {"BRPOP", "moved jobs", "jobs", seconds};
  case consumer_kind::move:
    return {"BLMOVE", "jobs", "moved jobs", "LEFT", "RIGHT", seconds};
  case consumer_kind::sorted_set:
    return {"BZPOPMIN", "ranked jobs", seconds};
  case consumer_kind::group:
    return {"XREADGROUP", "GROUP", "workers", "worker",  "COUNT",  "2",
            "BLOCK",      ms,      "NOACK",   "STREAMS", "events", ">"};
  case consumer_kind::stream:
    break;
  }
  return {"XREAD", "BLOCK", ms, "STREAMS", "events", last_id};
}

bool is_null(std::string_view reply) { return reply == "*-1\r\n" || reply == "$-1\r\n"; }
bool has_data(std::string_view reply) { return !reply.empty() && !reply.starts_with('-') && !is_null(reply); }

/// No workload deletes these keys or changes their type, so only the node's condition justifies an error.
bool is_justified(const workload_context& context, std::string_view reply, bool has_timed_out) {
  if (is_null(reply))
    return has_timed_out || context.may_unblock;
  return has_data(reply) || is_unavailable(reply) || reply.starts_with("-OOM") ||
         reply.starts_with("-ERR unknown command") || // before an upgrade
         (context.may_unblock && reply.starts_with("-UNBLOCKED client"));
}

/// Blocks on a key of its own and leaves. An element that is pushed once its node could know that must stay.
task leave_while_blocked(conversation self) {
  auto& cluster = self.context.cluster;
  const auto key = fmt::format("abandoned {}", self.request.number);
  const auto pop = one_of<command>(self.rng, {{"BRPOP", key, "0"}, {"BLMPOP", "0", "1", key, "LEFT"}});
  const auto leaver = cluster.sockets().connect(self.node);
  cluster.sockets().send(leaver, wire::encode(select_reserved_database) + wire::encode(pop));
  co_await delay(cluster, std::chrono::milliseconds(self.rng.below(1'000)));
  cluster.sockets().disconnect_unnoticed(leaver, std::chrono::milliseconds(self.rng.below(500)));
  co_await delay(cluster, 10ms).until([&] { return cluster.sockets().has_peer_closed(leaver); });
  redis_client client(cluster, cluster.ids()[self.rng.below(cluster.ids().size())], select_reserved_database);
  const auto pushed = co_await client.replies_to({"RPUSH", key, "job"});
  co_await delay(cluster, 1s);
  const auto popped = co_await client.replies_to({"LPOP", key});
  if (pushed.back() == ":1\r\n" && is_null(popped.back()))
    self.context.fail("a client that has left takes nothing: {} did on {}", to_string(pop),
                      to_string(self.node));
}

task wait_for_data(conversation self) {
  using enum consumer_kind;
  auto& context = self.context;
  const auto kind = one_of(self.rng, {list, two_lists, move, sorted_set, group, group, stream});
  const auto timeout = std::chrono::milliseconds(
      self.request.workload.kind == workload_kind::wait_forever ? 0 : 1 + self.rng.below(1'500));
  redis_client client(context.cluster, self.node, select_reserved_database);
  std::string last_id;
  if (kind == group || kind == stream) {
    client.send(kind == group ? command{"XGROUP", "CREATE", "events", "workers", "$", "MKSTREAM"}
                              : command{"XADD", "events", "MAXLEN", "4", "*", "job", "none"});
    const auto created = co_await client.replies();
    if (!has_data(created.back()) && !created.back().starts_with("-BUSYGROUP"))
      co_return;
    last_id = wire::last_bulk(created.back());
  }
  const auto request = blocking_command(kind, timeout, last_id);
  for (auto rounds = 1 + self.rng.below(3); rounds > 0 && client.is_connected(); --rounds) {
    const auto sent = context.cluster.now();
    client.send(request);
    if (timeout == 0ms)
      context.blocked[client.id()] = {self.node, request, blocking_command(kind, 1ms, last_id), sent};
    const auto replies = co_await client.replies();
    context.blocked.erase(client.id());
    const bool has_timed_out = timeout > 0ms && context.cluster.now() >= sent + timeout * 99 / 100 - 1ms;
    if (!is_justified(context, replies.back(), has_timed_out))
      context.fail("a blocked client gets data or times out: {} returned {}", to_string(request),
                   to_string(command{replies.back()}));
    if (!has_data(replies.back()))
      break;
  }
}

} // namespace

// ---- blocking commands

task run_produce(conversation self) {
  redis_client client(self.context.cluster, self.node, select_reserved_database);
  client.send_all(random_batch(self.rng, 0.2, 3, [&](std::uint64_t count) {
    const auto job = fmt::format("{}.{}", self.request.number, count);
    return one_of<command>(self.rng,
                           {{"RPUSH", "jobs", job},
                            {"EVAL", "return redis.call('lpush', 'jobs', ARGV[1], ARGV[1])", "0", job},
                            {"ZADD", "ranked jobs", "1", job},
                            {"XADD", "events", "MAXLEN", "4", "*", "job", job}});
  }));
  co_await client.replies();
}

task run_consume(conversation self) {
  constexpr double leaving_share = 0.25;
  return self.rng.bernoulli(leaving_share) ? leave_while_blocked(std::move(self))
                                           : wait_for_data(std::move(self));
}

task run_pause_clients(conversation self) {
  const auto length = std::chrono::milliseconds(1 + self.rng.below(1'000));
  redis_client client(self.context.cluster, self.node);
  client.send({"CLIENT", "PAUSE", std::to_string(length.count()), self.rng.bernoulli(0.7) ? "WRITE" : "ALL"});
  co_await client.replies();
  co_await delay(self.context.cluster, length); // the final checks wait for this
}

/// If the same command finds data on another connection, the blocked client should have got it.
task check_wake_ups(workload_context& context) {
  const auto blocked = context.blocked;
  for (const auto& waiter : blocked) {
    redis_client client(context.cluster, waiter.second.node, select_reserved_database);
    const auto replies = co_await client.replies_to(waiter.second.with_timeout);
    if (!has_data(replies.back()))
      continue;
    co_await delay(context.cluster, 200ms); // a retry that was lost earlier is answered at the same time
    if (const auto still = context.blocked.find(waiter.first);
        still != context.blocked.end() && still->second.since == waiter.second.since)
      co_return context.fail("no lost wake-up: {} is blocked on {}, although there is data",
                             to_string(waiter.second.original), to_string(waiter.second.node));
  }
}

// ---- Pub/Sub

task run_publish(conversation self) {
  redis_client client(self.context.cluster, self.node);
  const auto message = [&](int n) { return fmt::format("{}.{}", self.request.number, n); };
  const auto plain = client.send({"PUBLISH", channel, message(0)});
  const auto scripted =
      client.send({"EVAL", "return redis.call('publish', ARGV[1], ARGV[2])", "0", channel, message(1)});
  client.send_transaction({command{"PUBLISH", channel, message(2)}});
  const auto replies = co_await client.replies();
  int number = 0;
  for (const auto position : {plain, scripted, replies.size() - 1}) {
    if (replies[position].starts_with(':') || replies[position].starts_with("*1\r\n:"))
      self.context.acknowledged_messages.push_back(message(number));
    ++number;
  }
}

task run_subscribe(conversation self) {
  auto& cluster = self.context.cluster;
  const auto incarnation = cluster.internals().at(self.node).incarnation();
  redis_client client(cluster, self.node);
  const bool is_by_name = self.rng.bernoulli(0.7);
  client.send(is_by_name ? command{"SUBSCRIBE", channel} : command{"PSUBSCRIBE", "ne?s"});
  const auto confirmation = co_await client.replies();
  // The node can restart while the confirmation is in transit; its applied index then says nothing.
  if (!has_data(confirmation.back()) || !cluster.running(self.node) ||
      cluster.internals().at(self.node).incarnation() != incarnation)
    co_return;
  const auto& state = cluster.state(self.node);
  const auto since = state.loading() ? state.loading()->snapshot->last_index : state.applied();
  self.context.subscribers.push_back({self.node, since, is_by_name});
  auto& record = self.context.subscribers.back();
  while (record.is_connected) {
    client.send_bytes({});
    const auto replies = co_await client.replies();
    record.is_connected = !replies.back().empty();
    if (record.is_connected)
      record.messages.emplace_back(wire::last_bulk(replies.back()));
  }
}

task check_subscriber_counts(workload_context& context) {
  auto& cluster = context.cluster;
  const auto expected = [&] {
    const auto is_counted = [](const subscriber& one) { return one.is_connected && one.is_by_name; };
    return fmt::format("*2\r\n{}:{}\r\n", wire::bulk(channel),
                       std::ranges::count_if(context.subscribers, is_counted));
  };
  const auto nodes = cluster.ids();
  const auto deadline = cluster.now() + 10s;
  std::list<redis_client> probes; // one subscriber per node shows that its counts have arrived
  for (const auto node : nodes) {
    probes.emplace_back(cluster, node).send({"SUBSCRIBE", "probe"});
    co_await probes.back().replies();
  }
  for (const auto node : nodes)
    for (redis_client client(cluster, node);;) {
      client.send({"PUBSUB", "NUMSUB", channel});
      const auto replies = co_await client.replies_to({"PUBSUB", "NUMSUB", "probe"});
      if (replies[0] == expected() && replies[1].ends_with(fmt::format(":{}\r\n", nodes.size())))
        break;
      if (cluster.now() > deadline)
        co_return context.fail("subscriber counts converge: {} returned {}", to_string(node),
                               to_string(command{replies[0], replies[1]}));
      co_await delay(cluster, 100ms);
    }
  redis_client listener(cluster, nodes.front()), observer(cluster, nodes.back());
  listener.send({"CLIENT", "SETNAME", "listener"});
  co_await listener.replies_to({"SUBSCRIBE", "fresh"});
  observer.send({"PUBSUB", "NUMSUB", "fresh"});
  observer.send({"CLIENT", "LIST", "TYPE", "pubsub"});
  const auto seen =
      co_await observer.replies_to({"EVAL", "return redis.call('publish', ARGV[1], 'm')", "0", "fresh"});
  const bool is_miscounted = seen[2].starts_with(':') && seen[2] != ":1\r\n"; // a limit may refuse the script
  if (!seen[0].ends_with(":1\r\n") || !seen[1].contains(" name=listener ") || is_miscounted)
    context.fail("a confirmed subscription is visible on all nodes: got {}",
                 to_string(command{seen[0], seen[1], seen[2]}));
}

void check_subscribers(workload_context& context) {
  for (const auto& message : context.acknowledged_messages)
    if (std::ranges::count_if(context.publications, [&](const auto& logged) {
          return logged.channel == channel && logged.message == message;
        }) != 1)
      return context.fail("a message is published exactly once: {}", message);
  for (const auto& client : context.subscribers) {
    auto next = client.messages.begin();
    for (const auto& logged : context.publications) {
      const bool has_more = next != client.messages.end();
      if (logged.channel != channel)
        continue;
      if (has_more && *next == logged.message) {
        ++next;
        continue;
      }
      const bool is_due = has_more || (client.is_connected && logged.index <= context.delivered_index);
      if (is_due && logged.index > client.applied)
        return context.fail("no gap on an open connection: a subscriber on {} missed {}",
                            to_string(client.node), logged.message);
    }
    if (next != client.messages.end())
      return context.fail("subscribers get all messages in log order: a client of {} got {} out of order",
                          to_string(client.node), *next);
  }
}

} // namespace troupe::testkit::chaos
