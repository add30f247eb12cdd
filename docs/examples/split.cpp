// A network partition leaves the leader with one follower. It cannot commit, so its client waits while the
// other three nodes elect a new leader. After the partition heals, the old leader's entry is overwritten, and
// it passes the write on to the new leader. Every request is applied exactly once, and all nodes converge.

#include <troupe/testkit.hpp>

#include <cstdio>

using namespace std::chrono_literals;

int main() try {
  troupe::testkit::test_cluster cluster(
      {.replicas = 5, .seed = 3, .network = {.loss = 0.05, .delay = 200us, .jitter = 300us}, .timeout = 60s});
  const auto old_leader = cluster.elect();
  cluster.put("x", "before");

  const auto follower = old_leader == troupe::replica_id{0} ? troupe::replica_id{1} : troupe::replica_id{0};
  cluster.isolate({old_leader, follower});
  const auto pending = cluster.submit(troupe::command{"APPEND", "x", ", late"}, {0xC001}, old_leader);
  cluster.run_for(5s);
  std::printf("old leader replied: %s\n", cluster.request(pending).replied_at ? "yes" : "no");

  cluster.put("x", "after"); // at a node on the side of the new leader
  std::printf("term %llu on one side, term %llu on the other\n",
              static_cast<unsigned long long>(cluster.term(old_leader).value),
              static_cast<unsigned long long>(cluster.term(*cluster.leader()).value));

  cluster.heal();
  cluster.run_for(5s);
  std::printf("the waiting client got a reply: %s\n", cluster.request(pending).replied_at ? "yes" : "no");
  for (auto id : cluster.ids())
    std::printf("%s: x = %s\n", to_string(id).c_str(), cluster.value(id, "x").c_str());
  return cluster.get("x") == "after, late" && cluster.verify().empty() ? 0 : 1;
} catch (const troupe::testkit::usage_error& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 2;
}
