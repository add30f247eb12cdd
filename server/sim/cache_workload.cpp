// A client that caches values with CLIENT TRACKING.

#include "server/sim/workloads.hpp"

#include <fmt/format.h>

namespace troupe::testkit::chaos {

namespace {

constexpr std::string_view get_script = "return redis.call('get', ARGV[1])";
constexpr std::string_view set_script = "return redis.call('set', ARGV[1], ARGV[2])";

/// The reply to the last command is the value. Scripts do not declare the key.
std::vector<command> random_cache_read(random_source& rng, std::string_view key) {
  return one_of<std::vector<command>>(rng, {{{"GET", key}},
                                            {{"DEL", "cache: other"}, {"GET", key}},
                                            {{"MULTI"}, {"GET", key}, {"EXEC"}},
                                            {{"EVAL", get_script, "0", key}},
                                            {{"EVAL_RO", get_script, "0", key}}});
}

std::vector<command> random_cache_write(random_source& rng, std::string_view key, std::string_view value) {
  const auto ttl = std::to_string(1 + rng.below(200));
  return one_of<std::vector<command>>(rng, {{{"SET", key, value}},
                                            {{"SET", key, value, "PX", ttl}},
                                            {{"PEXPIRE", key, ttl}},
                                            {{"DEL", key}},
                                            {{"MULTI"}, {"SET", key, value}, {"EXEC"}},
                                            {{"EVAL", set_script, "0", key, value}}});
}

/// Whether a RESP3 message tells the client to stop using its cached value of the key.
bool ends_caching(std::string_view message, std::string_view key) {
  return message.starts_with('>') &&
         (message.contains(key) || message.ends_with("_\r\n") || message.contains("tracking-redir-broken"));
}

/// Polls until one of the two connections reports an invalidation, or has closed.
task await_invalidation(server_cluster& cluster, redis_client& reader, redis_client& target,
                        std::string key) {
  for (;; co_await delay(cluster, 50ms))
    for (auto* const client : {&target, &reader}) {
      client->send({"PING"});
      for (bool has_pong = false; !has_pong;) {
        const auto message = (co_await client->replies()).back();
        if (message.empty() || ends_caching(message, key))
          co_return;
        has_pong = !message.starts_with('>');
        if (!has_pong)
          client->send_bytes({});
      }
    }
}

} // namespace

task run_cache(conversation self) {
  auto& cluster = self.context.cluster;
  const auto key = fmt::format("cache: {}", self.rng.below(2));
  const bool is_redirected = self.rng.bernoulli(0.3);
  redis_client reader(cluster, self.node);
  redis_client target(cluster, cluster.pick_node(self.rng));
  redis_client writer(cluster, cluster.pick_node(self.rng), select_reserved_database);
  target.send({"HELLO", "3"});
  const auto target_id = (co_await target.replies_to({"CLIENT", "ID"})).back();
  if (!target_id.starts_with(':'))
    co_return;
  reader.send({"HELLO", "3"});
  reader.send(select_reserved_database);
  reader.send_bytes(
      fmt::format("CLIENT TRACKING ON {} {}\r\n", self.rng.bernoulli(0.3) ? "BCAST PREFIX cache" : "",
                  is_redirected ? "REDIRECT " + target_id.substr(1, target_id.size() - 3) : ""));
  const auto setup = co_await reader.replies();
  if (!setup[0].starts_with('%') || setup[1] != "+OK\r\n" || setup[2] != "+OK\r\n")
    co_return;

  std::optional<std::string> cached;
  for (int round = 0; round < 6; ++round) {
    writer.send_all(random_cache_write(self.rng, key, fmt::format("{}.{}", self.request.number, round)));
    writer.flush();
    const auto wait_time =
        self.rng.bernoulli(0.7) ? uniform(self.rng, 0ms, 10ms) : uniform(self.rng, 0ms, 300ms);
    co_await delay(cluster, wait_time);
    const auto commands = random_cache_read(self.rng, key);
    reader.send_bytes(wire::encode_all(commands)); // it expects one message: invalidations may come first
    std::string reply;
    for (auto missing = commands.size();; reader.send_bytes({})) {
      reply = (co_await reader.replies()).back();
      if (reply.empty())
        co_return;
      if (ends_caching(reply, key))
        cached.reset();
      if (!reply.starts_with('>') && --missing == 0)
        break;
    }
    if (reply.contains('-')) // an error, possibly inside the reply to EXEC
      continue;
    const std::string value(reply.ends_with("_\r\n") ? "" : wire::last_bulk(reply));
    // As in Redis, the reply of a script can precede the invalidation of a key that it found expired.
    if (cached && *cached != value && !is_redirected && !value.empty())
      co_return self.context.fail(
          "a cached value is invalidated: a client of {} kept '{}', although it is now '{}'",
          to_string(self.node), *cached, value);
    if (cached && *cached != value) { // if the invalidation is lost, this request never completes
      co_await delay(cluster, 50ms).until(await_invalidation(cluster, reader, target, key));
      co_return;
    }
    cached = value;
  }
}

} // namespace troupe::testkit::chaos
