// The workload for ACL users. Each conversation has its own user, so it knows that user's permissions.

#include "server/sim/workloads.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

/// Whether the node could not decide, or may have been too old to know ACL.
bool is_inconclusive(std::string_view reply) {
  return is_unavailable(reply) || reply.contains("may be outdated") || reply.starts_with("-BUSY") ||
         reply.contains("-ERR unknown command") || reply.contains("OOM") ||
         reply.starts_with("-ERR The leader changed");
}

/// Reads or writes the key in one of the ways that are checked in different places.
std::vector<command> random_access(const std::string& key, random_source& rng) {
  const std::vector<std::vector<command>> plain{
      {{"GET", key}}, {{"DEL", key}}, {{"BLPOP", key, "0.01"}}, {{"MULTI"}, {"DEL", key}, {"EXEC"}}};
  if (const auto way = rng.below(plain.size() + (store::find_command("EVAL") ? 2 : 0)); way < plain.size())
    return plain[way];
  return {{rng.bernoulli(0.5) ? "EVAL" : "EVAL_RO", "return redis.call('get', ARGV[1])", "0", key}};
}

bool is_denial(std::string_view reply) { return reply.contains("NOPERM") || reply.contains("ACL failure"); }

void violate(conversation& self, std::string_view guarantee, std::string_view reply) {
  self.context.fail("{}: r{} got {}", guarantee, self.request.number, to_string(command{reply}));
}

} // namespace

task run_permissions(conversation self) {
  auto& cluster = self.context.cluster;
  const auto name = fmt::format("user{}", self.request.number);
  redis_client admin(cluster, self.node);
  redis_client client(cluster, cluster.pick_node(self.rng));
  if (const auto created = co_await admin.replies_to({"ACL", "SETUSER", name, "on", ">secret", "+@all"});
      created[0] != "+OK\r\n")
    co_return;
  if (const auto login = co_await client.replies_to({"AUTH", name, "secret"}); login[0] != "+OK\r\n") {
    if (!is_inconclusive(login[0]))
      violate(self, "a new user can log in through any node", login[0]);
    co_return;
  }
  bool is_granted = false;
  for (auto rounds = 1 + self.rng.below(4); rounds > 0; --rounds) {
    is_granted = !is_granted;
    admin.send({"ACL", "SETUSER", name, is_granted ? "~" + name : "resetkeys"});
    if (const auto changed = co_await admin.replies(); changed[0] != "+OK\r\n")
      co_return;
    client.send_all(random_access(name, self.rng));
    const auto replies = co_await client.replies();
    if (std::ranges::none_of(replies, is_inconclusive) &&
        std::ranges::any_of(replies, is_denial) == is_granted)
      violate(self, "a change of permissions is enforced through every node", replies.back());
  }
  if (const auto deleted = co_await admin.replies_to({"ACL", "DELUSER", name}); deleted[0] != ":1\r\n")
    co_return;
  if (const auto replies = co_await client.replies_to({"DBSIZE"}); replies[0].starts_with(':'))
    violate(self, "a deleted user has no access", replies[0]);
}

} // namespace troupe::testkit::chaos
