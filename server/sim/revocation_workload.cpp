// The workload for revoked credentials. It revokes its own user, preferably while a node is cut off or down,
// and then uses that user through every node.

#include "server/router/state_machine.hpp"
#include "server/sim/workloads.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

/// No other workload uses these, so an effect stays visible although its reply is lost.
constexpr std::string_view marker = "revoked", marked_setting = "tracking-table-max-keys";
constexpr std::string_view guarantee = "revoked credentials have no effect";

std::vector<command> random_attack(random_source& rng) {
  const command change_setting{"CONFIG", "SET", marked_setting, "424242"};
  const command freeze{"CLIENT", "PAUSE", "600000"};
  const std::vector<std::vector<command>> attacks{
      {change_setting},
      {change_setting},
      {command{"MULTI"}, change_setting, command{"EXEC"}},
      {command{"CONFIG", "GET", "maxmemory"}},
      {command{"TROUPE", "REMOVE", marker}},
      {command{"TROUPE", "TRANSFER-LEADER", marker}},
      {command{"TROUPE", "CHECKSUM"}},
      {command{"TROUPE", "BACKUP"}},
      {command{"ACL", "SETUSER", marker}},
      {command{"ACL", "LOG", "RESET"}},
      {freeze},
      {command{"MULTI"}, freeze, command{"EXEC"}},
      {command{"CLIENT", "KILL", "TYPE", "pubsub"}},
      {command{"SUBSCRIBE", marker}},
      {command{"WATCH", marker}},
      {command{"WATCH", marker, "s0"}},
      {command{"GET", marker}},
      {command{"SET", marker, "1"}},
      {command{"EVAL", "return redis.call('set', ARGV[1], 1)", "0", marker}},
      {command{"PUBLISH", marker, "1"}},
  };
  return rng.pick(attacks);
}

/// A missing member is reported only to a caller that may change the members.
bool is_accepted(std::string_view reply) {
  return !reply.empty() && (!reply.starts_with('-') || reply.starts_with("-ERR no such member"));
}

/// Returns whether the reply to the last of these commands is a violation.
bool check_reply(const conversation& self, const std::vector<command>& commands, std::string_view reply) {
  if (is_accepted(reply))
    self.context.fail("{}: r{} got {} for {} from {}", guarantee, self.request.number,
                      to_string(command{reply.substr(0, 100)}), to_string(commands[commands.size() / 2]),
                      to_string(self.node));
  return is_accepted(reply);
}

/// Uses a connection that was logged in before its user lost all permissions. It needs no AUTH, which would
/// give a node that lags only briefly the time to catch up.
task attack_in_session(conversation self, redis_client& client) {
  const auto commands = random_attack(self.rng);
  client.send_all(commands);
  const auto replies = co_await client.replies();
  check_reply(self, commands, replies.back());
}

/// Keeps a request pending on the node until it knows of the revocation, or for a limited time.
task attack_node(conversation self, std::string name) {
  auto& cluster = self.context.cluster;
  const auto deadline = cluster.now() + 6s;
  for (; cluster.now() < deadline; co_await delay(cluster, 200ms)) {
    redis_client client(cluster, self.node);
    const auto login = co_await client.replies_to({"AUTH", name, "secret"});
    if (login[0].empty()) // the node is down
      continue;
    if (login[0] != "+OK\r\n")
      co_return;
    const auto commands = random_attack(self.rng);
    client.send_all(commands);
    const auto replies = co_await client.replies();
    if (check_reply(self, commands, replies.back()))
      co_return;
    if (replies.back().starts_with("-NOPERM") && !replies.back().contains("outdated"))
      co_return;
  }
}

bool has_node_behind(const server_cluster& cluster, log_index index) {
  return std::ranges::any_of(cluster.ids(), [&](replica_id id) {
    return !cluster.running(id) || cluster.state(id).applied() < index;
  });
}

} // namespace

task run_revocation(conversation self) {
  auto& cluster = self.context.cluster;
  const auto name = fmt::format("revoked{}", self.request.number);
  redis_client creator(cluster, self.node);
  if (const auto created =
          co_await creator.replies_to({"ACL", "SETUSER", name, "on", ">secret", "+@all", "~*", "&*"});
      created[0] != "+OK\r\n")
    co_return;
  std::list<std::pair<replica_id, redis_client>> sessions;
  for (int n = 0; n < 3; ++n) {
    const auto node = self.context.cluster.pick_node(self.rng);
    auto& client =
        sessions.emplace_back(std::piecewise_construct, std::tuple(node), std::tie(cluster, node)).second;
    if (const auto login = co_await client.replies_to({"AUTH", name, "secret"}); login[0] != "+OK\r\n")
      sessions.pop_back();
  }
  for (int polls = 0; polls < 20; ++polls) {
    const log_index committed{cluster.internals().committed().size()};
    co_await delay(cluster, 150ms);
    if (has_node_behind(cluster, committed))
      break;
  }
  const std::vector<command> revocations{
      command{"ACL", "SETUSER", name, "resetpass", ">other"}, command{"ACL", "SETUSER", name, "off"},
      command{"ACL", "SETUSER", name, "-@all"}, command{"ACL", "DELUSER", name}};
  redis_client admin(cluster, cluster.internals().established_leader().value_or(self.node));
  const auto choice = self.rng.below(revocations.size());
  if (choice < 2) // as in Redis, a login outlives its password
    sessions.clear();
  if (const auto revoked = co_await admin.replies_to(revocations[choice]); !is_accepted(revoked[0]))
    co_return;
  std::vector<task> attacks;
  for (auto& session : sessions) {
    const random_source rng(self.rng.below(UINT64_MAX), 0);
    attacks.push_back(attack_in_session({self.context, self.request, session.first, rng}, session.second));
  }
  for (const auto node : cluster.ids())
    for (std::uint64_t stream = 0; stream < 2; ++stream) {
      const random_source rng(self.rng.below(UINT64_MAX), stream);
      attacks.push_back(attack_node({self.context, self.request, node, rng}, name));
    }
  co_await delay(cluster, 100ms).until([&] { return std::ranges::all_of(attacks, &task::is_done); });
}

void check_revocations(workload_context& context) {
  auto& cluster = context.cluster;
  const auto report = [&](std::string_view effect) { context.fail("{}: they have {}", guarantee, effect); };
  if (std::ranges::contains(context.publications, marker, &server_history::logged_publication::channel))
    return report("published a message");
  for (const auto id : cluster.ids()) {
    if (!cluster.running(id))
      continue;
    const auto& keys = cluster.state(id).keyspace();
    if (keys.state().settings->values().contains(marked_setting))
      return report("changed a setting");
    if (keys.state().users->find(marker))
      return report("created a user");
    if (!keys.peek(0, marker).type.empty())
      return report("written a key");
  }
}

} // namespace troupe::testkit::chaos
