// A node verifies its own snapshot before that replaces anything.

#include "actors/disk/record.hpp"
#include "actors/disk/snapshot_file.hpp"
#include "server/test/sim/server_fixture.hpp"

namespace troupe::test::snapshot_verification {

namespace {

using namespace std::chrono_literals;

/// Stands for a loader that refuses something that a command can build.
struct picky_verifier final : raft::snapshot_reader {
  std::optional<std::string> read(std::string_view chunk, bool) override {
    return chunk.find("poison") == chunk.npos ? std::nullopt : std::optional<std::string>("a poisoned key");
  }
  static std::unique_ptr<raft::snapshot_reader> make() { return std::make_unique<picky_verifier>(); }
};

struct picky_cluster : server_fixture {
  picky_cluster() : server_fixture({.server = {.make_snapshot_verifier = picky_verifier::make}}) {
    internals().on_log([this](replica_id, actors::log_level level, const std::string& text) {
      errors += level == actors::log_level::error && text.find("a poisoned key") != text.npos ? 1 : 0;
    });
    elect();
  }
  bool reports_failure(replica_id node) {
    run_for(3s);
    return call(node, "INFO raft").find("its snapshot has failed its verification") != std::string::npos;
  }
  log_index snapshot_index() const { return state(node_a).snapshots().last_snapshot().index; }

  int errors = 0;
};

} // namespace

TEST_CASE_FIXTURE(picky_cluster,
                  "a snapshot that fails its verification replaces nothing, and all nodes say so") {
  REQUIRE(call(node_a, "SET early 1") == "+OK\r\n");
  REQUIRE(call(node_a, "SAVE") == "+OK\r\n");
  const auto verified = snapshot_index();
  REQUIRE(call(node_a, "SET poison 2") == "+OK\r\n");
  CHECK(call(node_a, "SAVE").starts_with("-ERR The snapshot has failed its verification"));
  CHECK(reports_failure(node_a));
  CHECK(reports_failure(node_b));
  CHECK(errors == 1);
  const auto kept = copy_disk(node_a)->copy().list();
  CHECK(std::ranges::count_if(kept, disk::is_staged_snapshot) == 1); // the rejected one
  CHECK(std::ranges::any_of(kept, [&](const std::string& name) {
    const auto last = disk::snapshot_position(name);
    return last && last->index == verified;
  }));

  for (int n = 0; n < 40; ++n) // several snapshots become due on each node
    REQUIRE(put("filler", std::string(500, 'x')));
  run_for(5s);
  CHECK(errors > 3);
  CHECK(errors < 25);
  for (const auto id : ids())
    crash(id);
  const auto files = copy_disk(node_a)->copy().list();
  CHECK(std::ranges::count_if(files, disk::is_staged_snapshot) <= 1);
  start_all();
  elect();
  CHECK(call(node_a, "MGET early poison") == "*2\r\n$1\r\n1\r\n$1\r\n2\r\n");
  CHECK(snapshot_index() == verified);
  CHECK(reports_failure(node_a));

  REQUIRE(call(node_a, "DEL poison") == ":1\r\n");
  run_for(1s);
  for (const auto id : ids())
    CHECK(call(id, "SAVE") == "+OK\r\n");
  CHECK_FALSE(reports_failure(node_a));
  CHECK(snapshot_index() > verified);
}

} // namespace troupe::test::snapshot_verification
