// Workloads that mix scripts, plain writes and expiry on the same keys. server_history evaluates each script
// again at its position in the log.

#include "server/cluster/messages.hpp"
#include "server/sim/workloads.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

/// Both a key and a message that only aborted scripts produce.
constexpr std::string_view aborted_marker = "aborted";

/// KEYS are a string, a list and a set.
const std::vector<std::string_view> finishing_scripts{
    "local n = redis.call('incr', KEYS[1]) if n == 1 then redis.call('pexpire', KEYS[1], 40) end return n",
    "return redis.call('set', KEYS[1], math.random(1000), 'px', math.random(100), 'get')",
    "return redis.call('rpush', KEYS[2], redis.call('pttl', KEYS[1]), redis.call('get', KEYS[1]) or '')",
    ("local m = redis.call('spop', KEYS[3]) "
     "return m and redis.call('lpush', KEYS[2], m, redis.call('time')[2])"),
    "redis.call('srandmember', KEYS[3]) return {redis.call('spop', KEYS[3]), redis.call('spop', KEYS[3])}",
    "local e = redis.call('lpop', KEYS[2]) return e and redis.call('sadd', KEYS[3], e)",
    "return redis.call('setrange', 'large', math.random(600), redis.call('llen', KEYS[2]))",
    ("redis.call('rename', 'large', 'moved') redis.call('append', 'moved', 'x') "
     "redis.call('rename', 'moved', 'large')"),
    "return redis.call('set', 'sample', redis.call('randomkey') or 'none')",
    "return redis.call('del', KEYS[math.random(3)])",
    "redis.call('incr', KEYS[1]) error('keeps its write')"};

/// Changes every key, publishes, and then exceeds a limit.
std::string aborted_script(random_source& rng) {
  return fmt::format("redis.pcall('set', '{0}', 1) redis.pcall('publish', 'news', '{0}') "
                     "redis.pcall('append', 'large', '{0}') redis.pcall('rpush', KEYS[2], '{0}') "
                     "redis.call('del', KEYS[1]) redis.call('spop', KEYS[3]) {1}",
                     aborted_marker,
                     rng.bernoulli(0.7) ? "while true do pcall(error) end" : "return ('x'):rep(2^30)");
}

command eval(std::string_view script) { return {"EVAL", script, "3", "rate", "jobs", "members"}; }

command random_script_or_write(random_source& rng) {
  const auto number = std::to_string(rng.below(80));
  switch (rng.below(12)) {
  case 0:
    return {"INCR", "rate"};
  case 1:
    return {"PEXPIRE", one_of<std::string_view>(rng, {"rate", "jobs", "members", "large"}), number};
  case 2:
    return rng.bernoulli(0.7) ? command{"RPUSH", "jobs", number} : command{"SPOP", "members"};
  case 3:
    return {"SADD", "members", number, "a", "b", "c", "d"};
  case 4:
    return rng.bernoulli(0.5) ? command{"LRANGE", "jobs", "0", "-1"} : command{"GET", "rate"};
  case 5:
    return eval(aborted_script(rng));
  case 6:
    return {"EVAL_RO", rng.bernoulli(0.9) ? "return redis.call('llen', 'jobs')" : "while true do end", "0"};
  default:
    return eval(rng.pick(finishing_scripts));
  }
}

/// Leaves 2 in its key, which is 1 for most of its run. A script without a length never ends.
command slow_script(const std::string& key, std::optional<duration> length) {
  const auto loop =
      length ? fmt::format("for i = 1, {} do end", *length / simulated_step_time) : "while true do end";
  return {"EVAL", fmt::format("redis.call('incr', KEYS[1]) {} return redis.call('incr', KEYS[1])", loop), "1",
          key};
}

/// Reads the key of a slow script at a random moment and through any node, and then may kill the script.
task disturb_script(workload_context& context, std::string key, random_source rng) {
  co_await delay(context.cluster, uniform(rng, 0ms, 400ms));
  redis_client reader(context.cluster, context.cluster.pick_node(rng), select_reserved_database);
  reader.send({"GET", key});
  reader.flush();
  if (rng.bernoulli(0.6)) {
    redis_client killer(context.cluster, context.cluster.pick_node(rng));
    killer.send({"SCRIPT", "KILL"});
    ++context.unused_kills;
    const auto killed = co_await killer.replies();
    if (killed[0] != "+OK\r\n" && !is_indeterminate(killed[0]))
      --context.unused_kills;
    if (context.unused_kills < 0)
      context.fail("only SCRIPT KILL kills a script: a refused one did");
  }
  const auto read = co_await reader.replies();
  if (read[1] == wire::bulk("1"))
    context.fail("no client sees a script half done: {} is 1", key);
}

} // namespace

task run_slow_script(conversation self) {
  auto& context = self.context;
  const auto key = fmt::format("slow {}", self.request.number);
  redis_client client(context.cluster, self.node, select_reserved_database);
  const auto selected = co_await client.replies();
  if (selected[0] != "+OK\r\n")
    co_return;
  const bool is_endless = self.rng.bernoulli(0.3);
  client.send(
      slow_script(key, is_endless ? std::nullopt : std::optional<duration>(uniform(self.rng, 50ms, 500ms))));
  const auto disturber = disturb_script(context, key, {self.rng.below(UINT64_MAX), 0});
  const auto replies = co_await client.replies();
  const auto& reply = replies[0];
  if (reply.starts_with("-ERR Script killed") && --context.unused_kills < 0)
    context.fail("only SCRIPT KILL kills a script: r{} had none", self.request.number);
  co_await delay(context.cluster, 20ms).until(disturber);

  redis_client reader(context.cluster, context.cluster.pick_node(self.rng), select_reserved_database);
  const auto read = co_await reader.replies_to({"GET", key});
  if (read[0] != "+OK\r\n" || !read[1].starts_with('$'))
    co_return;
  const bool has_succeeded = reply == ":2\r\n";
  const bool may_have_run = !is_endless && (has_succeeded || is_indeterminate(reply));
  const bool is_valid = read[1] == wire::bulk("2") ? may_have_run : read[1] == "$-1\r\n" && !has_succeeded;
  if (!is_valid || (reply.starts_with(':') && !has_succeeded))
    context.fail("a slow script takes effect as its reply says: r{} got {}, and left {}", self.request.number,
                 to_string(command{reply}), to_string(command{read[1]}));
}

task await_end_of_scripts(workload_context& context) {
  constexpr duration quiet_time = 5 * cluster::leader_busy::interval; // followers forget a script by then
  auto& servers = context.cluster;
  if (!servers.settings().scripts_take_time)
    co_return;
  for (auto quiet_since = servers.now(); servers.now() < quiet_since + quiet_time;) {
    co_await delay(servers, 20ms);
    if (std::ranges::any_of(servers.ids(),
                            [&](replica_id id) { return servers.internals().at(id).is_router_busy(); }))
      quiet_since = servers.now();
  }
}

task run_scripts(conversation self) {
  redis_client client(self.context.cluster, self.node, select_reserved_database);
  for (auto rounds = 1 + self.rng.below(3); rounds > 0 && client.is_connected(); --rounds) {
    client.send_all(random_batch(self.rng, 0.2, 4, [&](auto) { return random_script_or_write(self.rng); }));
    const auto replies = co_await client.replies_to({"EXISTS", aborted_marker});
    if (replies.back() == ":1\r\n")
      self.context.fail("an aborted script leaves no write");
    co_await delay(self.context.cluster, uniform(self.rng, 0ms, 30ms));
  }
}

void check_aborted_scripts(workload_context& context) {
  for (const auto& logged : context.publications)
    if (logged.message == aborted_marker)
      return context.fail("an aborted script publishes nothing: entry {} does", logged.index.value);
}

} // namespace troupe::testkit::chaos
