#include "actors/router/server_state_machine.hpp"

#include <doctest/doctest.h>

namespace troupe::test::server_states {

namespace {

struct single_node {
  void apply(raft::payload data) {
    const raft::entry entry{{1}, {state.applied().value + 1}, std::move(data)};
    state.apply(entry, cluster::decode_payload(entry), {});
  }
  void write(const cluster::operation& op) {
    apply(client_request{{}, cluster::encode_payload({{"s"}, 0, op})});
  }

  actors::server_state_machine state{{{1}}};
};

} // namespace

TEST_CASE_FIXTURE(single_node, "server state: tracks the committed configuration") {
  CHECK(state.configuration() == raft::configuration{{{1}}, {}});
  const auto revision = state.membership_revision();
  const raft::configuration with_learner{{{1}}, {{2}}};
  apply(with_learner);
  CHECK(state.configuration() == with_learner);
  CHECK(state.membership_revision() != revision);
}

TEST_CASE_FIXTURE(single_node,
                  "server state: a snapshot from disk has the checksum, unless versions differ") {
  write(cluster::open_session{{1}, "alpha", "", state.supported_version()});
  write(cluster::request_checksum{});
  write(cluster::run_command{{"SET", "later", "1"}});
  REQUIRE(state.is_snapshotting());
  const auto taken = state.write_snapshot_chunk().value();
  CHECK(state.last_checksum().index == log_index{2});
  const auto snapshot =
      std::make_shared<raft::snapshot>(raft::snapshot{{2}, {1}, {{{1}}, {{2}}}, taken.data});

  single_node same;
  REQUIRE_FALSE(same.state.load_snapshot({snapshot}).has_value());
  CHECK(same.state.last_checksum().value == state.last_checksum().value);
  CHECK(same.state.configuration() == snapshot->configuration);
  CHECK(same.state.keyspace().peek(0, "later").type.empty());
  CHECK_FALSE(same.state.is_version_unsupported());

  actors::server_state_machine older({{1}}, {}, state.supported_version() - 1);
  REQUIRE_FALSE(older.load_snapshot({snapshot}).has_value());
  CHECK(older.last_checksum().index == log_index{});
  CHECK(older.is_version_unsupported());
}

} // namespace troupe::test::server_states
