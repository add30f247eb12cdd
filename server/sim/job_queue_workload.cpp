// Producers and workers on keys that match `redeliver-pops`.

#include "server/router/state_machine.hpp"
#include "server/sim/workloads.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

constexpr std::string_view job_list = "held:list", job_set = "held:set";

std::size_t count_occurrences(std::string_view text, std::string_view part) {
  std::size_t count = 0;
  for (auto at = text.find(part); at != text.npos; at = text.find(part, at + 1))
    ++count;
  return count;
}

command random_pop(random_source& rng, bool is_list) {
  if (is_list)
    return one_of<command>(rng, {{"LPOP", job_list},
                                 {"RPOP", job_list, "2"},
                                 {"BRPOP", job_list, "0.02"},
                                 {"BLMPOP", "0.02", "1", job_list, "LEFT", "COUNT", "2"}});
  return one_of<command>(rng, {{"ZPOPMAX", job_set}, {"BZPOPMIN", job_set, "0.02"}});
}

bool is_anything_held(const server_cluster& cluster) {
  return std::ranges::any_of(cluster.ids(), [&](replica_id id) {
    return cluster.running(id) && !cluster.state(id).keyspace().state().pops.empty();
  });
}

} // namespace

task run_job_queue(conversation self) {
  auto& context = self.context;
  auto& cluster = context.cluster;
  const auto end = cluster.now() + self.request.workload.length;
  redis_client client(cluster, self.node);
  auto& delivered = context.jobs.sent.emplace_back();
  cluster.sockets().record_output(client.id(), delivered);
  client.send(select_reserved_database);
  const auto prepared =
      co_await client.replies_to({"CONFIG", "SET", store::redeliver_pops_setting, "held:*"});
  if (prepared[0] != "+OK\r\n" || prepared[1] != "+OK\r\n") // before an upgrade, for example
    co_return;
  for (std::size_t n = 0; cluster.now() < end && client.is_connected(); ++n) {
    const auto job = fmt::format("job {}.{}", self.request.number, n);
    const bool is_list = self.rng.bernoulli(0.7);
    client.send(is_list ? command{"LPUSH", job_list, job} : command{"ZADD", job_set, "1", job});
    if (const auto pushed = co_await client.replies(); pushed[0].starts_with(':'))
      context.jobs.acknowledged.push_back(job);
    client.send(random_pop(self.rng, is_list));
    if (self.rng.bernoulli(0.05)) { // it leaves without its reply
      client.flush();
      co_await delay(cluster, uniform(self.rng, 0ms, 3ms));
      co_return;
    }
    const auto size_before = delivered.size();
    const auto surely_held_until = cluster.now() + 500ms;
    if (const auto popped = co_await client.replies(); popped[0].empty() || !self.rng.bernoulli(0.2))
      continue;
    // Like Celery, it takes a moment to record the job, and drops the job if its node dies meanwhile.
    co_await delay(cluster, uniform(self.rng, 0ms, 60ms));
    if (!client.is_connected() && !cluster.running(self.node) && cluster.now() < surely_held_until)
      delivered.resize(size_before);
  }
}

task check_jobs(workload_context& context, bool may_repeat) {
  auto& cluster = context.cluster;
  if (context.jobs.sent.empty())
    co_return;
  for (const auto deadline = cluster.now() + 5s; is_anything_held(cluster); co_await delay(cluster, 50ms))
    if (cluster.now() > deadline)
      co_return context.fail("every held pop is confirmed or returned: a healthy cluster keeps one");
  redis_client client(cluster, cluster.ids().back(), select_reserved_database);
  client.send({"LRANGE", job_list, "0", "-1"});
  const auto remaining = co_await client.replies_to({"ZRANGE", job_set, "0", "-1"});
  auto seen = remaining[1] + remaining[2];
  for (const auto& output : context.jobs.sent)
    seen += output;
  for (const auto& job : context.jobs.acknowledged)
    if (const auto count = count_occurrences(seen, wire::bulk(job)); count == 0)
      context.fail("a held element is delivered at least once: {} is lost", job);
    else if (count > 1 && !may_repeat)
      context.fail("without a fault, an element is delivered once: {} was repeated", job);
}

} // namespace troupe::testkit::chaos
