// Workloads on counters, locks, transactions and clocks.

#include "server/router/state_machine.hpp"
#include "server/sim/workloads.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

constexpr std::string_view ok_reply = "+OK\r\n";

/// Loses an increment if it reads a stale value.
const command increment_by_script{
    "EVAL", "local n = (redis.call('get', KEYS[1]) or 0) + 1 redis.call('set', KEYS[1], n) return n", "1",
    "increments"};

std::int64_t bulk_number(std::string_view reply) { return wire::leading_number(wire::last_bulk(reply)); }

/// Settles an increment that was counted as indeterminate when it was sent.
void settle(counter_bounds& bounds, std::string_view reply, bool has_succeeded) {
  bounds.indeterminate -= is_indeterminate(reply) ? 0 : 1;
  bounds.acknowledged += has_succeeded ? 1 : 0;
}

/// Log time may drift by 1 % from true time, and has a resolution of 1 ms.
duration shortest(duration ttl) { return ttl * 98 / 100 - 2ms; }
duration longest(duration ttl) { return ttl * 102 / 100 + 2ms; }

/// Commands that modify `key`. Most leave it as it was before.
std::vector<command> random_modification(random_source& rng, const std::string& key) {
  return one_of<std::vector<command>>(rng, {{{"SET", key, "initial"}},
                                            {{"SET", key, "1"}, {"DEL", key}},
                                            {{"SET", key, "1"}, {"RENAME", key, "renamed"}},
                                            {{"SET", key, "1"}, {"PEXPIRE", key, "-1"}},
                                            {{"SET", key, "1", "PX", "1"}}});
}

} // namespace

// ---- counters

task run_counter(conversation self) {
  auto& context = self.context;
  redis_client client(context.cluster, self.node, select_reserved_database);
  for (auto rounds = 1 + self.rng.below(3); rounds > 0 && client.is_connected(); --rounds) {
    const auto acknowledged = context.increments.acknowledged;
    const auto read = client.send({"GET", "increments"});
    const auto increment =
        client.send(self.rng.bernoulli(0.5) ? command{"INCR", "increments"} : increment_by_script);
    const auto watch = client.send({"WATCH", "counter"});
    const auto value = client.send({"GET", "counter"});
    ++context.increments.indeterminate;
    const auto replies = co_await client.replies();
    settle(context.increments, replies[increment], replies[increment].starts_with(':'));
    if (!is_unavailable(replies[read]) && bulk_number(replies[read]) < acknowledged)
      context.fail("a read sees all previously acknowledged writes");
    if (replies[watch] != ok_reply || is_unavailable(replies[value]))
      continue;
    co_await delay(context.cluster, uniform(self.rng, 0ms, 100ms));
    client.send_transaction({command{"SET", "counter", std::to_string(bulk_number(replies[value]) + 1)}});
    ++context.transactions.indeterminate;
    const auto outcome = co_await client.replies();
    settle(context.transactions, outcome.back(), outcome.back().starts_with("*1")); // or a conflict, or OOM
  }
}

task check_counters(workload_context& context) {
  redis_client client(context.cluster, context.cluster.ids().back(), select_reserved_database);
  client.send({"GET", "counter"});
  const auto replies = co_await client.replies_to({"GET", "increments"});
  const auto check = [&](const std::string& reply, const counter_bounds& bounds) {
    const auto most = bounds.acknowledged + bounds.indeterminate;
    if (!reply.starts_with('$'))
      context.fail("a healthy cluster serves reads: {}", to_string(command{reply}));
    else if (const auto value = bulk_number(reply); value < bounds.acknowledged || value > most)
      context.fail("increments apply exactly once: a counter is {}, expected {} to {}", value,
                   bounds.acknowledged, most);
  };
  check(replies[1], context.transactions);
  check(replies[2], context.increments);
}

// ---- locks

namespace {

/// Renews a lock at the moment of its expiry, while another client reads it.
task renew_lock(conversation self) {
  constexpr auto first_ttl = 50ms, second_ttl = 500ms;
  auto& cluster = self.context.cluster;
  const auto key = fmt::format("lock {}", self.request.number);
  const auto epoch = epoch_of(cluster);
  const auto acquired_at = cluster.now();
  redis_client owner(cluster, self.node, select_reserved_database);
  const auto acquired =
      co_await owner.replies_to({"SET", key, "mine", "PX", std::to_string(first_ttl.count())});
  if (acquired.back() != ok_reply)
    co_return;
  const auto renew_at = acquired_at + first_ttl - uniform(self.rng, 0ms, 3ms);
  co_await delay(cluster, renew_at - cluster.now());
  owner.send({"PEXPIRE", key, std::to_string(second_ttl.count())});
  owner.flush();
  co_await delay(cluster, uniform(self.rng, 0ms, 5ms));
  redis_client reader(cluster, self.node, select_reserved_database);
  const auto read = co_await reader.replies_to({"EXISTS", key});
  const auto renewed = co_await owner.replies();
  if (read.back() == ":0\r\n" && renewed.back() == ":1\r\n" && epoch_of(cluster) == epoch &&
      cluster.now() < renew_at + shortest(second_ttl))
    self.context.fail("an expired key does not return: r{} renewed it", self.request.number);
}

task compete_for_lock(conversation self) {
  using enum lock_attempt::outcome;
  auto& context = self.context;
  redis_client client(context.cluster, self.node, select_reserved_database);
  const bool is_long = self.rng.bernoulli(0.3);
  for (auto rounds = 1 + self.rng.below(4); rounds > 0 && client.is_connected(); --rounds) {
    auto& attempt = context.locks.emplace_back();
    attempt.key = is_long ? "long lock" : "lock";
    attempt.ttl =
        std::chrono::floor<std::chrono::milliseconds>(uniform(self.rng, 20ms, is_long ? 5s : 300ms));
    attempt.sent = context.cluster.now();
    attempt.epoch_at_send = epoch_of(context.cluster);
    const auto replies = co_await client.replies_to(
        {"SET", attempt.key, "mine", "NX", "PX", std::to_string(attempt.ttl / 1ms)});
    const auto& reply = replies.back();
    attempt.replied = context.cluster.now();
    attempt.epoch_at_reply = epoch_of(context.cluster);
    attempt.result = is_indeterminate(reply) ? unknown
                     : reply == ok_reply     ? acquired
                     : reply[0] == '-'       ? failed
                                             : refused;
    co_await delay(context.cluster, uniform(self.rng, 0ms, 200ms));
  }
}

} // namespace

task run_lock(conversation self) {
  const auto start = self.rng.bernoulli(0.25) ? renew_lock : compete_for_lock;
  return start(std::move(self));
}

void check_locks(workload_context& context) {
  using enum lock_attempt::outcome;
  const auto may_precede = [](const lock_attempt& a, const lock_attempt& b) {
    // Log time may jump forward when a leader whose clock lags is replaced.
    return a.epoch_at_send != b.epoch_at_reply || a.sent + shortest(a.ttl) <= b.replied;
  };
  // Log time may stand still under a new leader whose clock lags.
  const auto may_block = [&](const lock_attempt& holder, const lock_attempt& later) {
    const bool is_accurate = holder.epoch_at_send == later.epoch_at_reply &&
                             (later.epoch_at_reply.first == 1 || context.cluster.ids().size() == 1);
    return holder.key == later.key && holder.sent <= later.replied &&
           (holder.result == unknown ||
            (holder.result == acquired &&
             (!is_accurate || later.sent <= holder.replied + longest(holder.ttl))));
  };
  for (const auto& attempt : context.locks) {
    const auto overlaps = [&](const lock_attempt& other) {
      return &other != &attempt && other.result == acquired && other.key == attempt.key &&
             !(other.sent <= attempt.replied && may_precede(other, attempt)) &&
             !(attempt.sent <= other.replied && may_precede(attempt, other));
    };
    if (attempt.result == acquired && std::ranges::any_of(context.locks, overlaps))
      return context.fail("a lock does not expire early: it has two owners at {:.6f} s",
                          in_seconds(attempt.replied - actors::virtual_epoch));
    if (attempt.result == refused &&
        std::ranges::none_of(context.locks, [&](const auto& holder) { return may_block(holder, attempt); }))
      return context.fail("a lock expires after its TTL: it is still held at {:.6f} s",
                          in_seconds(attempt.sent - actors::virtual_epoch));
  }
}

// ---- pipelines and transactions

task run_read_write(conversation self) {
  auto& cluster = self.context.cluster;
  const auto value = std::to_string(self.request.number);
  const auto key = "note " + value;
  const auto ttl = std::chrono::milliseconds(20 + self.rng.below(60));
  redis_client client(cluster, self.node, select_reserved_database);
  const auto pair = client.send({"MGET", "left", "right"});
  client.send_transaction({command{"SET", "left", value}, command{"SET", "right", value}});
  const auto second_pair = client.send({"MGET", "left", "right"});
  const auto before = client.send({"GET", key});
  const auto write = client.send({"SET", key, value, "PX", std::to_string(ttl / 1ms)});
  const auto after = client.send({"GET", key});
  const auto watch = client.send({"WATCH", key});
  const auto sent = cluster.now();
  const auto epoch = epoch_of(cluster);
  const auto replies = co_await client.replies();
  for (const auto position : {pair, second_pair})
    if (const auto values = replies[position].substr(replies[position].find('\n') + 1);
        !is_unavailable(replies[position]) &&
        values.substr(0, values.size() / 2) != values.substr(values.size() / 2))
      self.context.fail("transactions are atomic");
  if (replies[before] == wire::bulk(value))
    self.context.fail("a read does not see a later pipelined write");
  if (is_unavailable(replies[write]))
    co_return;
  const bool is_written = replies[write] == ok_reply;
  if (is_unavailable(replies[after]) || cluster.now() >= sent + shortest(ttl) || epoch_of(cluster) != epoch)
    co_return;
  if ((replies[after] == wire::bulk(value)) != is_written)
    self.context.fail("a client reads its own successful writes, and no rejected ones");
  if (!is_written || replies[watch] != ok_reply)
    co_return;

  client.send({"MULTI"});
  client.send({"GET", key});
  client.send({"SET", "committed", value});
  client.flush();
  co_await delay(cluster, uniform(self.rng, 0ms, 2 * ttl));
  const auto outcome = co_await client.replies_to({"EXEC"});
  if (!outcome.back().starts_with("*2"))
    co_return;
  if (!outcome.back().contains(wire::bulk(value)))
    self.context.fail("a successful transaction sees its watched key unchanged");
}

/// Clients rarely observe such a position, because consecutive entries usually commit together.
void check_transactions(workload_context& context) {
  for (const auto& entry : context.cluster.internals().committed()) {
    if (!entry)
      continue;
    for (const auto& write : cluster::decode_writes(*entry))
      if (const auto* const single = std::get_if<cluster::run_command>(&write.operation);
          single && single->command.size() == 3 && single->command[0] == "SET" &&
          single->command[1] == "left")
        return context.fail("transactions are atomic: a write of entry {} is only a part of one",
                            entry->index.value);
  }
}

task run_watch(conversation self) {
  auto& cluster = self.context.cluster;
  if (!cluster.running(self.node))
    co_return;
  const auto key = fmt::format("watched {}", self.rng.below(3));
  redis_client watcher(cluster, self.node, select_reserved_database);
  watcher.send(self.rng.bernoulli(0.5) ? command{"DEL", key} : command{"SET", key, "initial"});
  const auto watched = co_await watcher.replies_to({"WATCH", key});
  if (watched.back() != ok_reply)
    co_return;

  redis_client writer(cluster, cluster.pick_node(self.rng), select_reserved_database);
  writer.send_all(random_modification(self.rng, key));
  const auto written = co_await writer.replies();
  co_await delay(cluster, uniform(self.rng, 0ms, 300ms));

  watcher.send_transaction({command{"DEL", key}});
  const auto outcome = co_await watcher.replies();
  if (written[1] == ok_reply && outcome.back().starts_with("*1"))
    self.context.fail("a transaction aborts if a watched key has changed: r{} committed",
                      self.request.number);
}

// ---- time

task probe_service(workload_context& context, std::set<replica_id> faulty, random_source rng) {
  // Log time may lag by a few seconds (server/docs/design/keyspace.md), plus commits that may be slow.
  constexpr auto max_correction_time = 30s;
  constexpr std::int64_t tolerance_s = 2, ttl_s = 600;
  auto& cluster = context.cluster;
  auto deadline = never;
  for (;;) {
    redis_client client(cluster, cluster.pick_node(rng, faulty));
    const auto sent_s = cluster.true_wall_time().ms / 1000;
    client.send(select_reserved_database);
    const auto write = client.send({"DEL", "probe"}); // accepted above maxmemory
    const auto time = client.send({"TIME"});
    const auto set = client.send({"SET", "probe", "1", "EXAT", std::to_string(sent_s + ttl_s)});
    const auto ttl = client.send({"TTL", "probe"});
    const auto replies = co_await client.replies();
    if (replies[write].starts_with(':') && std::ranges::none_of(replies, is_unavailable)) {
      const auto slack_s = tolerance_s + cluster.true_wall_time().ms / 1000 - sent_s;
      const auto seconds = replies[time].substr(replies[time].find('\n', replies[time].find('$')) + 1);
      const auto time_error_s = wire::leading_number(seconds) - sent_s;
      const auto ttl_error_s =
          replies[set] == ok_reply ? wire::leading_number(replies[ttl].substr(1)) - ttl_s : 0;
      if (std::abs(time_error_s) <= slack_s && std::abs(ttl_error_s) <= slack_s)
        co_return;
      deadline = std::min(deadline, cluster.now() + max_correction_time);
      if (cluster.now() >= deadline && cluster.internals().has_quorum_without(faulty))
        co_return context.fail(
            "cluster time follows a majority of the clocks: TIME is off by {} s, and EXAT by {} s",
            time_error_s, ttl_error_s);
    }
    co_await delay(cluster, 500ms);
  }
}

task check_active_expiry(workload_context& context) {
  auto& cluster = context.cluster;
  redis_client client(cluster, cluster.ids().front(), select_reserved_database);
  const auto replies = co_await client.replies_to({"SET", "expiring", "1", "PX", "200"});
  const auto before = cluster.internals().committed().size();
  for (const auto deadline = cluster.now() + 5s;
       replies.back() == ok_reply && cluster.internals().committed().size() == before;) {
    if (cluster.now() >= deadline)
      co_return context.fail("keys expire without being accessed");
    co_await delay(cluster, 50ms);
  }
}

} // namespace troupe::testkit::chaos
