#include "server/router/state_machine.hpp"

#include <doctest/doctest.h>

namespace troupe::test::server_states {

namespace {

struct single_node {
  void apply(raft::payload data) {
    const raft::entry entry{{1}, {state.applied().value + 1}, std::move(data)};
    const auto payload = cluster::decode_payload(entry);
    if (state.apply(entry, payload ? &*payload : nullptr, {}).is_checksum_requested)
      state.begin_checksum(std::get<cluster::request_checksum>(payload->operation));
  }
  void write(const cluster::operation& op) { apply(cluster::encode_payload({{"s"}, 0, op})); }

  router::state_machine state{{{1}}};
};

void load(router::state_machine& state, const raft::snapshot_ptr& snapshot) {
  for (state.begin_load({snapshot}); state.loading();)
    REQUIRE_FALSE(state.load_step().has_value());
}

} // namespace

TEST_CASE_FIXTURE(single_node, "server state: tracks the committed configuration") {
  CHECK(state.configuration() == raft::configuration{{{1}}, {}});
  const raft::configuration with_learner{{{1}}, {{2}}};
  apply(with_learner);
  CHECK(state.configuration() == with_learner);
}

TEST_CASE_FIXTURE(single_node,
                  "server state: a snapshot from disk has the checksum, unless versions differ") {
  write(cluster::open_session{{1}, "alpha", "", state.supported_version()});
  write(cluster::by_node(cluster::request_checksum{}));
  write(cluster::run_command{{"SET", "later", "1"}});
  REQUIRE(state.is_snapshotting());
  const auto taken = raft::memory_stager().write(state.snapshots().write_part().part);
  REQUIRE(taken.data != nullptr);
  CHECK(state.last_checksum().index == log_index{2});
  const auto snapshot =
      std::make_shared<raft::snapshot>(raft::snapshot{{2}, {1}, {{{1}}, {{2}}}, taken.data});

  single_node same;
  load(same.state, snapshot);
  CHECK(same.state.last_checksum().value == state.last_checksum().value);
  CHECK(same.state.configuration() == snapshot->configuration);
  CHECK(same.state.keyspace().peek(0, "later").type.empty());
  CHECK_FALSE(same.state.is_version_unsupported());

  router::state_machine older({{1}}, {}, state.supported_version() - 1);
  load(older, snapshot);
  CHECK(older.last_checksum().index == log_index{});
  CHECK(older.is_version_unsupported());
}

TEST_CASE_FIXTURE(single_node, "server state: the old keys are freed before a snapshot is parsed") {
  write(cluster::open_session{{1}, "alpha", "", state.supported_version()});
  write(cluster::by_node(cluster::request_checksum{}));
  const auto empty = raft::memory_stager().write(state.snapshots().write_part().part);
  single_node target;
  target.write(cluster::open_session{{1}, "alpha", "", state.supported_version()});
  target.apply(cluster::encode_payload({{"s", 1}, 0, cluster::run_command{{"SET", "k", "v"}}}));
  REQUIRE_FALSE(target.state.keyspace().peek(0, "k").type.empty());
  target.state.begin_load(
      {std::make_shared<raft::snapshot>(raft::snapshot{{9}, {1}, {{{1}}, {}}, empty.data})});
  CHECK(target.state.keyspace().peek(0, "k").type.empty());
  while (target.state.has_deleted_data()) {
    REQUIRE_FALSE(target.state.load_step().has_value());
    REQUIRE(target.state.loading()->bytes == 0);
  }
  REQUIRE_FALSE(target.state.load_step().has_value());
  CHECK(target.state.applied() == log_index{9});
}

} // namespace troupe::test::server_states
