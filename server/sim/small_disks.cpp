#include "server/sim/steady_state_checks.hpp"

#include "server/router/state_machine.hpp"
#include "server/sim/redis_client.hpp"

#include <fmt/format.h>

#include <list>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

/// The kinds up to `large_script` add data.
enum class load_kind {
  new_key,
  append,
  copy,
  padding,
  small_members,
  large_script,
  overwrite,
  publication,
  missing_key,
  read_transaction,
  false_deletion,
  huge_deletion
};

task send_all(server_cluster& cluster, replica_id node, std::vector<command> commands) {
  redis_client client(cluster, node);
  client.send_all(commands);
  co_await client.replies();
}

class small_disk_run {
 public:
  small_disk_run(server_cluster& cluster, random_source rng) : cluster_(cluster), rng_(rng) {}

  /// Returns the violation, or an empty string.
  std::string run() {
    constexpr std::size_t max_other_bytes = 8'000;
    if (execute({"CONFIG", "SET", "maxmemory", "0"}) != "+OK\r\n" || used_bytes() > max_other_bytes)
      return {};
    const auto free_segments = 16 + rng_.below(12);
    for (const auto id : cluster_.ids())
      cluster_.shrink_disk(id, free_segments);
    cluster_.run_for(2s);
    load(load_kind::new_key, load_kind::huge_deletion, rng_.below(20));
    grow_until_refused();
    load(load_kind::overwrite, load_kind::huge_deletion, rng_.below(40));
    flood_with_deletions(rng_.below(200));
    if (!await_clients())
      return "requests are still pending";
    if (auto failure = delete_half(); !failure.empty())
      return failure;
    auto reply = execute({"SET", key_name(0), "again"});
    for (const auto deadline = cluster_.now() + 20s; reply != "+OK\r\n" && cluster_.now() < deadline;) {
      cluster_.run_for(500ms);
      reply = execute({"SET", key_name(0), "again"});
    }
    if (reply != "+OK\r\n")
      return "SET still gets " + wire::first_line(reply);
    // A node that has lagged may have spent its room on the log, and then needs more space.
    for (const auto id : cluster_.ids())
      cluster_.grow_disk(id);
    if (!cluster_.run_until([this] { return cluster_.has_converged(); }, cluster_.now() + 30s))
      return "a node has not caught up";
    return {};
  }

 private:
  static std::string key_name(std::uint64_t number) { return fmt::format("fill:{}", number); }
  std::string new_key() { return key_name(keys_++); }
  std::string old_key() { return key_name(rng_.below(keys_)); }

  /// It does not compress.
  std::string random_bytes(std::size_t max_size) {
    std::string bytes(1 + rng_.below(max_size), '\0');
    for (auto& byte : bytes)
      byte = static_cast<char>(rng_.below(256));
    return bytes;
  }

  std::vector<command> make_request(load_kind kind) {
    const auto key = kind <= load_kind::large_script && kind != load_kind::append ? new_key() : old_key();
    const auto bytes = random_bytes(kind == load_kind::huge_deletion ? 8'000 : 900);
    switch (kind) {
    case load_kind::new_key:
      return {command{"SET", key, bytes}};
    case load_kind::append:
      return {command{"APPEND", key, bytes}};
    case load_kind::copy:
      return {command{"COPY", old_key(), key}};
    case load_kind::padding:
      return {command{"SETRANGE", key, std::to_string(4 * bytes.size()), "x"}};
    case load_kind::small_members:
      return {command{"ZADD", key, "0.1", "a", "0.2", "b", "0.3", bytes.substr(0, 70)}};
    case load_kind::large_script:
      return {command{"EVAL", "return redis.call('set', KEYS[1], ARGV[1]:rep(4))", "1", key, bytes}};
    case load_kind::overwrite:
      return {command{"SETRANGE", key, "0", bytes.substr(0, 400)}};
    case load_kind::publication:
      return {command{"PUBLISH", "fill", bytes}};
    case load_kind::read_transaction:
      return {command{"MULTI"}, command{"EXISTS", bytes}, command{"EXEC"}};
    case load_kind::false_deletion:
      return {command{"EVAL",
                      "redis.call('del', 'fill') return redis.call('publish', 'fill', ARGV[1]:rep(2))", "0",
                      bytes}};
    case load_kind::missing_key:
    case load_kind::huge_deletion:
      break;
    }
    return {command{"DEL", "fill" + bytes}};
  }

  /// Sends pipelines of these kinds through all nodes, without waiting for their replies.
  void load(load_kind first, load_kind last, std::uint64_t pipelines) {
    const auto kinds = static_cast<std::uint64_t>(last) - static_cast<std::uint64_t>(first) + 1;
    for (; pipelines > 0; --pipelines) {
      const auto kind = static_cast<load_kind>(static_cast<std::uint64_t>(first) + rng_.below(kinds));
      std::vector<command> commands;
      for (auto count = 1 + rng_.below(kind == load_kind::huge_deletion ? 3 : 16); count > 0; --count)
        commands.append_range(make_request(kind));
      if (const auto node = rng_.pick(cluster_.ids()); cluster_.running(node))
        clients_.push_back(send_all(cluster_, node, std::move(commands)));
      cluster_.run_for(1ms * rng_.below(rng_.bernoulli(0.5) ? 3 : 300));
      if (rng_.bernoulli(0.08))
        change_fault();
    }
  }

  /// Useless deletions are admitted, and these could fill a disk before any snapshot is done. They are sent
  /// singly, because even the errors of a whole batch would exceed the margin of these tiny segments.
  void flood_with_deletions(std::uint64_t count) {
    for (; count > 0; --count) {
      if (const auto node = rng_.pick(cluster_.ids()); cluster_.running(node))
        clients_.push_back(send_all(cluster_, node, make_request(load_kind::missing_key)));
      cluster_.run_for(50us);
    }
  }

  /// Ends the fault of one node, and may begin another.
  void change_fault() {
    heal();
    const auto node = rng_.pick(cluster_.ids());
    if (const auto choice = rng_.below(4); choice == 0)
      cluster_.crash(node);
    else if (choice == 1 && cluster_.ids().size() > 1)
      cluster_.isolate({node});
    else if (choice == 2)
      cluster_.set_storage_latency(node, 100ms);
  }

  void heal() {
    cluster_.heal();
    cluster_.start_all();
    for (const auto id : cluster_.ids())
      cluster_.set_storage_latency(id, 1ms);
  }

  bool await_clients() {
    heal();
    return cluster_.run_until([this] { return count_pending(clients_) == 0; }, cluster_.now() + 120s);
  }

  /// A refusal may also mean that a snapshot is in progress, so it must last.
  void grow_until_refused() {
    for (int round = 0, refusals = 0; round < 200 && refusals < 2; ++round) {
      load(load_kind::new_key, load_kind::large_script, 2);
      if (!await_clients())
        return;
      refusals = execute({"SET", new_key(), "v"}).starts_with("-NOSPACE") ? refusals + 1 : 0;
      cluster_.run_for(refusals * 1s);
    }
  }

  std::string delete_half() {
    // Until a node that has just restarted has reported, one with a full disk counts as part of the majority.
    cluster_.run_for(2s);
    execute({"EXISTS", key_name(0)}); // waits for a leader
    const auto half = used_bytes() / 2;
    for (std::uint64_t next = 0; next < keys_ && used_bytes() > half; next += 2)
      if (const auto reply = execute({"DEL", key_name(next), key_name(next + 1)}); !reply.starts_with(':'))
        return "DEL gets " + wire::first_line(reply);
    return {};
  }

  /// Tries again while the cluster recovers from a fault.
  std::string execute(const command& request) {
    std::string reply;
    for (int attempt = 0; attempt < 10; ++attempt) {
      reply = cluster_.execute(request, cluster_.elect(), 60s).value_or("");
      if (reply.starts_with("-NOSPACE") || !is_unavailable(reply))
        break;
      cluster_.run_for(500ms);
    }
    return reply;
  }

  std::size_t used_bytes() {
    const auto leader = cluster_.elect();
    return leader == no_replica ? SIZE_MAX : cluster_.state(leader).keyspace().used_bytes();
  }

  server_cluster& cluster_;
  random_source rng_;
  std::uint64_t keys_ = 1;
  std::list<task> clients_;
};

} // namespace

std::vector<std::string> check_small_disks(server_cluster& cluster, random_source rng) {
  const auto failure = small_disk_run(cluster, rng).run();
  if (failure.empty())
    return {};
  return {"deleting half of the data brings writes back: " + failure};
}

} // namespace troupe::testkit::chaos
