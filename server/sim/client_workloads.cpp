// Workloads of random commands and of misbehaving clients.

#include "server/resp/limits.hpp"
#include "server/sim/workloads.hpp"

#include <fmt/format.h>

namespace troupe::testkit::chaos {

clock_epoch epoch_of(const server_cluster& cluster) {
  std::uint64_t starts = 0;
  for (const auto id : cluster.ids())
    starts += cluster.internals().at(id).incarnation();
  return {cluster.internals().election_count(), starts};
}

task run_pipeline(conversation self) {
  auto& cluster = self.context.cluster;
  redis_client client(cluster, self.node);
  client.send_all(self.request.workload.pipeline);
  const auto replies = co_await client.replies_to({"ECHO", "end"});
  if (!replies.back().empty() && replies.back() != wire::bulk("end") && !is_busy(replies.back()))
    self.context.fail("every command gets one reply: the last reply of r{} is {}", self.request.number,
                      to_string(command{replies.back()}));
}

task run_repeat(conversation self) {
  auto& cluster = self.context.cluster;
  const auto& workload = self.request.workload;
  const bool is_read = workload.pipeline.front()[0] == "GET";
  auto node = self.node;
  if (const auto leader = cluster.leader(); leader && self.rng.bernoulli(0.8))
    node = is_read ? *leader : self.context.cluster.pick_node(self.rng, {*leader});
  redis_client client(cluster, node);
  for (const auto end = cluster.now() + workload.length; cluster.now() < end;) {
    const auto replies = co_await client.replies_to(workload.pipeline.front());
    if (replies.back().empty())
      break;
    const auto think_time = is_read ? uniform(self.rng, 1ms, 50ms) : uniform(self.rng, 1ms, 200ms);
    co_await delay(cluster, think_time);
  }
}

task run_read_back(conversation self) {
  constexpr int max_reads = 10;
  auto& cluster = self.context.cluster;
  const auto key = fmt::format("read back {}", self.request.number);
  redis_client client(cluster, self.node);
  const auto written = co_await client.replies_to({"SET", key, "first"});
  if (!written.back().starts_with("-TIMEOUT"))
    co_return;
  redis_client other(cluster, cluster.pick_node(self.rng, {self.node}));
  co_await other.replies_to({"SET", key, "second"});
  for (int n = 0; n < max_reads && client.is_connected(); ++n) {
    const auto read = co_await client.replies_to({"GET", key});
    if (!is_unavailable(read.back()))
      break;
  }
}

task run_local_commands(conversation self) {
  redis_client client(self.context.cluster, self.node);
  const auto& pipeline = self.request.workload.pipeline;
  for (const auto& next : pipeline)
    self.context.may_unblock |= next.size() > 1 && next[1] == "UNBLOCK";
  client.send_bytes(wire::encode_all(pipeline) + wire::encode({"RESET"}) + wire::encode({"ECHO", "end"}));
  for (;;) {
    const auto replies = co_await client.replies();
    if (replies.back().empty() || replies.back() == wire::bulk("end"))
      break;
    client.send_bytes({});
  }
}

task run_disconnect(conversation self) {
  redis_client client(self.context.cluster, self.node);
  auto bytes = wire::encode_all(self.request.workload.pipeline);
  if (self.rng.bernoulli(0.5))
    bytes.resize(1 + self.rng.below(bytes.size()));
  client.send_bytes(bytes);
  client.flush();
  co_await delay(self.context.cluster, uniform(self.rng, 0ms, 10ms));
}

/// The server must reject the command by its length header, because the body is never sent.
task run_oversized(conversation self) {
  redis_client client(self.context.cluster, self.node);
  client.send_bytes(fmt::format("*2\r\n$3\r\nGET\r\n${}\r\n", resp::max_protocol_bulk_bytes + 1));
  client.send_bytes({});
  const auto replies = co_await client.replies();
  if (!replies[0].empty() && (!replies[0].starts_with("-ERR Protocol error") || !replies[1].empty()))
    self.context.fail("an oversized command closes the connection");
}

/// Sends a whole pipeline before it reads, as most libraries do. Its output is full long before that.
task run_slow_reader(conversation self) {
  constexpr int commands = 60;
  auto& cluster = self.context.cluster;
  redis_client client(cluster, self.node);
  for (int n = 0; n < commands; ++n)
    client.send({"COMMAND"}); // a short request with a large reply
  const std::string text(4 * resp::large_request_bytes, 'x');
  const auto echo = client.send({"ECHO", text});
  client.flush();
  do
    co_await delay(cluster, 100ms);
  while (cluster.sockets().is_sending(client.id()));
  redis_client observer(cluster, self.node);
  const auto listed = co_await observer.replies_to({"CLIENT", "LIST", "ID", std::to_string(client.id())});
  constexpr std::string_view field = " omem=";
  const auto position = listed[0].find(field);
  const auto bytes =
      position == std::string::npos ? -1 : wire::leading_number(listed[0].substr(position + field.size()));
  // The last reply may exceed the limit.
  if (listed[0].contains("id=") && (bytes < 0 || bytes > 2 * std::int64_t{resp::output_soft_limit}))
    self.context.fail("client output buffers are bounded: a client has {} bytes", bytes);
  if (!self.rng.bernoulli(0.2))
    co_return;
  const auto replies = co_await client.replies();
  if (replies[echo].starts_with('$') && replies[echo] != wire::bulk(text))
    self.context.fail("input that is read ahead stays intact: ECHO returns another text");
}

} // namespace troupe::testkit::chaos
