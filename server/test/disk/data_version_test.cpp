// Which logs count as those of a version before 0.7.0.

#include "server/cluster/cluster_state.hpp"
#include "server/disk/data_version.hpp"
#include "test/actors/disk/disk_support.hpp"

namespace troupe::test::data_version_test {

namespace {

constexpr replica_id founder{1}, joiner{2};

/// Returns the version for which the log is refused, or 0.
/// @param history  a digit is a start of the founder with that version, `w` a client's write, `c` a setting,
///   and `s` a snapshot
std::uint32_t refused_version(std::string_view history, replica_id owner = founder) {
  testkit::virtual_disk files({1, 1});
  disk::disk_log log(files, {owner, {founder}}, small_segments);
  cluster::cluster_state state({founder});
  log_index last;
  for (const char step : history) {
    raft::storage_write write;
    write.hard_state = raft::hard_state{{1}, no_replica};
    if (step == 's') {
      std::string data;
      state.write_snapshot(data);
      write.snapshot = std::make_shared<raft::snapshot>(
          raft::snapshot{last, {1}, {{founder}, {}}, raft::make_snapshot_data(data + "the keys")});
    } else {
      cluster::log_payload payload{{}, 0, cluster::run_command{{"SET", "k", "v"}}};
      if (step == 'c')
        payload.operation = cluster::by_node(cluster::change_settings{{{"maxmemory", "0"}}});
      else if (step != 'w')
        payload = {{std::to_string(last.value)},
                   0,
                   cluster::open_session{founder, "alpha", state.find(founder)->session,
                                         static_cast<std::uint32_t>(step - '0')}};
      state.apply(payload);
      write.entries = {
          std::make_shared<const raft::entry>(raft::entry{{1}, ++last, cluster::encode_payload(payload)})};
      write.commit = last;
    }
    persist(log, write);
  }
  return disk::find_outdated_version(files).value_or(0);
}

} // namespace

TEST_CASE("data version: a log opens if it has no version yet, or reaches 7 without a write below 6") {
  for (const std::string_view history :
       {"", "c", "cs", "cs7w", "7w", "7ws", "6w7", "6wsw7w", "5c7w", "5w7s", "5w6sw7"})
    CHECK_MESSAGE(refused_version(history) == 0, history);
}

TEST_CASE("data version: any other log is refused") {
  for (const std::string_view history : {"5", "5w", "5ws", "5w7w", "5ws7w", "5w6w7"})
    CHECK_MESSAGE(refused_version(history) == 5, history);
  for (const std::string_view history : {"6", "6w", "6ws", "5w6sw"})
    CHECK_MESSAGE(refused_version(history) == 6, history);
}

TEST_CASE("data version: a node that has joined may restart before its log has reached version 7") {
  CHECK(refused_version("6w", joiner) == 0);
  CHECK(refused_version("6ws", joiner) == 0);
  CHECK(refused_version("5w", joiner) == 5);
}

} // namespace troupe::test::data_version_test
