// Smoke test for the installed package: a leader failover in an in-process cluster, and a chaos run.
#include "counter.hpp"

#include <testkit/cluster/test_cluster.hpp> // a header's own path works too
#include <troupe/testkit.hpp>

#include <cstdio>

#if defined(CAF_VERSION) || defined(FMT_VERSION)
#error "the main headers must include neither CAF nor fmt"
#endif

int main() {
  troupe::testkit::test_cluster cluster({.replicas = 3, .seed = 1, .trace_file = "user.jsonl"});
  cluster.elect();
  cluster.put("k", "v");
  cluster.crash_leader();
  const auto value = cluster.get("k");
  std::printf("%s\n", value.value_or("nothing").c_str());
  const auto failure = troupe::testkit::run_chaos({.make_state = troupe::actors::make_key_value_store,
                                                   .make_command =
                                                       [](troupe::random_source&) {
                                                         return troupe::command{"APPEND", "k", "\xff"};
                                                       },
                                                   .runs = 1});
  const auto typed_failure = troupe::testkit::run_chaos<counter>(
      {.runs = 1, .invariant = [](const counter&) { return std::optional<std::string>(); }});
  return value == "v" && !typed_failure && !failure && cluster.verify().empty() ? 0 : 1;
}
