// Workloads that mix scripts, plain writes and expiry on the same keys. server_history evaluates each script
// again at its position in the log.

#include "server/sim/workloads.hpp"

#include <fmt/format.h>

namespace troupe::testkit::chaos {

using namespace std::chrono_literals;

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
    "redis.call('rename', 'large', 'moved') redis.call('append', 'moved', 'x') redis.call('rename', 'moved', "
    "'large')",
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

} // namespace

task run_scripts(conversation self) {
  redis_client client(self.context.cluster, self.node);
  client.send(select_reserved_database);
  for (auto rounds = 1 + self.rng.below(3); rounds > 0 && client.is_connected(); --rounds) {
    const bool in_transaction = self.rng.bernoulli(0.2);
    if (in_transaction)
      client.send({"MULTI"});
    for (auto count = 1 + self.rng.below(4); count > 0; --count)
      client.send(random_script_or_write(self.rng));
    if (in_transaction)
      client.send({"EXEC"});
    client.send({"EXISTS", aborted_marker});
    const auto replies = co_await client.replies();
    if (replies.back() == ":1\r\n")
      self.context.cluster.add_violation("an aborted script leaves no write");
    const auto think_time = uniform(self.rng, 0ms, 30ms);
    co_await delay(self.context.cluster, think_time);
  }
}

void check_aborted_scripts(workload_context& context,
                           const std::vector<server_history::logged_publication>& log) {
  for (const auto& logged : log)
    if (logged.message == aborted_marker)
      return context.cluster.add_violation(
          fmt::format("an aborted script publishes nothing: entry {} does", logged.index.value));
}

} // namespace troupe::testkit::chaos
