// A machine with a program that has no actors. virtual_cluster_test.cpp runs replicas on machines.

#include "testkit/cluster/simulation/simulation.hpp"
#include "testkit/cluster/simulation/virtual_log.hpp"

#include <doctest/doctest.h>

namespace troupe::test::machine_test {

using namespace std::chrono_literals;

struct idle_process final : testkit::simulated_process {
  actors::actor_group* actors() override { return nullptr; }
  std::uint64_t checksum() const override { return 0; }
  void read_queued_input() override {}
};

struct idle_program : testkit::simulated_program {
  ~idle_program() override { sim.tear_down(); }
  std::unique_ptr<testkit::simulated_process> make_process(testkit::machine&) override {
    if (refuses)
      throw disk::disk_error("it refuses");
    return std::make_unique<idle_process>();
  }
  void wipe_disk(testkit::machine& wiped) override { wiped.wipe(); }
  bool on_fatal(testkit::machine&, const std::string& reason) override { return reason == "expected"; }
  void run_for(duration interval) { sim.loop().run_until(sim.now() + interval); }

  bool refuses = false;
  testkit::simulation sim{{.replicas = 2, .durable = true}, *this};
  testkit::machine& host = sim.at({0});
};

TEST_CASE_FIXTURE(idle_program, "machine: a callback ends with the process that has scheduled it") {
  std::string calls;
  host.start();
  host.schedule_after(1s, [&] { calls += "old"; });
  host.crash();
  host.start();
  host.schedule_after(1s, [&] { calls += "new"; });
  run_for(2s);
  CHECK(calls == "new");
  CHECK(host.incarnation() == 2);
  CHECK_FALSE(sim.is_alive({1}));
}

TEST_CASE_FIXTURE(idle_program,
                  "machine: a process that stops itself needs a reason that its program accepts") {
  host.start();
  host.make_host().fatal("expected");
  CHECK_FALSE(host.is_alive());
  CHECK(host.process() != nullptr);
  run_for(0s);
  CHECK(host.process() == nullptr);
  CHECK(sim.violations().empty());
  host.start();
  host.make_host().fatal("a bug");
  CHECK(sim.violations().at(0) == "no unexpected shutdown: 0000: a bug");
}

TEST_CASE_FIXTURE(idle_program, "machine: a refusal to start from an intact disk is a violation") {
  refuses = true;
  host.start();
  CHECK_FALSE(host.is_alive());
  CHECK(sim.violations().at(0) == "restart succeeds: 0000: it refuses");
}

TEST_CASE_FIXTURE(idle_program, "machine: an added one has an empty disk, links, and no id in Raft") {
  auto& added = sim.add_machine();
  CHECK(added.storage.files().list().empty());
  CHECK_FALSE(sim.links().is_cut(added.id, host.id));
  CHECK(sim.member_of(added.id) == no_replica);
  added.change_member({7});
  CHECK(sim.node_of({7}) == replica_id{2});
  CHECK(sim.traced_name(added.id) == "0007");
}

TEST_CASE_FIXTURE(idle_program,
                  "machine: its log keeps what was synced, and notices if the disk has lost that") {
  const disk::log_identity owner{host.id, {{0}, {1}}};
  const auto vote_in = [&](std::uint64_t term) {
    host.start();
    testkit::virtual_log log(sim, host, owner);
    const auto recovered = log.load().hard_state.term.value;
    raft::storage_write vote;
    vote.hard_state = {term_number{term}, host.id};
    log.apply(vote);
    CHECK(host.storage.durable.load().hard_state.term.value == recovered);
    REQUIRE(log.sync(nullptr).has_value());
    CHECK(host.storage.durable.load().hard_state.term.value == term);
    host.crash();
    run_for(0s);
    return recovered;
  };
  CHECK(vote_in(1) == 0);
  const auto older = host.storage.files().copy();
  CHECK(vote_in(2) == 1);
  CHECK(sim.violations().empty());
  host.storage.disk.emplace(older);
  CHECK(vote_in(3) == 1);
  CHECK(sim.violations().at(0).starts_with("durable data survives a crash: 0000"));
}

} // namespace troupe::test::machine_test
