// Snapshots are staged in parts, apart from the log, and published by the batch that has their record.

#include "test/actors/disk/disk_support.hpp"
#include "testkit/cluster/checkers/recovery_checker.hpp"

namespace troupe::test::staged_snapshot_test {

namespace {

enum class snapshot_origin { local, received };

/// A log with a snapshot at index 2, and entries up to 20 in several segments.
struct staging_fixture : disk_fixture {
  explicit staging_fixture(std::uint64_t seed = 1) : disk_fixture{testkit::virtual_disk({seed, 1})} {
    log.emplace(disk, test_identity, small_segments);
    for (std::uint64_t index = 1; index <= 20; ++index)
      write({raft::hard_state{{2}, {0}}, nullptr, std::nullopt, {make_entry(index, 1)}});
    write({{}, make_snapshot(2, 1, "older"), std::nullopt, {}});
  }

  /// Also updates the model.
  void write(const raft::storage_write& update) {
    if (disk.is_interrupted())
      return;
    unsynced = {update};
    unsynced.front().snapshot = testkit::read_into_memory(update.snapshot);
    persist_batch(*log, update);
    if (!disk.is_interrupted())
      durable.apply(std::exchange(unsynced, {}).front());
  }
  raft::staged_snapshot stage_part(snapshot_origin origin, std::size_t offset) {
    const raft::snapshot_part part{
        {18}, offset, state.substr(offset, part_bytes), offset + part_bytes >= state.size()};
    return origin == snapshot_origin::local
               ? log->stage_snapshot(part)
               : persist_batch(*log, {{}, nullptr, std::nullopt, {}, {}, std::nullopt, part});
  }
  /// Stages a snapshot between appends, and publishes it. A received one conflicts with the log.
  void replace_snapshot(snapshot_origin origin) {
    raft::staged_snapshot staged;
    for (std::size_t offset = 0; !staged.data && !disk.is_interrupted(); offset += part_bytes) {
      write({{}, nullptr, std::nullopt, {make_entry(durable.last_index().value + 1, 1)}});
      staged = stage_part(origin, offset);
    }
    const term_number term{origin == snapshot_origin::local ? 1U : 2U};
    write({{},
           std::make_shared<raft::snapshot>(raft::snapshot{{18}, term, {}, staged.data}),
           std::nullopt,
           {}});
    while (log->has_compacted_segment())
      log->remove_compacted_segment();
  }
  raft::stored_state check_after_power_loss() {
    log.reset();
    disk.lose_power();
    auto recovered = log.emplace(disk, test_identity, small_segments).take_recovered_state();
    const auto loss = testkit::check_recovered_state(durable, unsynced, recovered);
    CHECK_MESSAGE(loss.empty(), loss);
    CHECK(disk.list().size() == segments() + 2); // the identity and one snapshot
    return recovered;
  }

  static constexpr std::size_t part_bytes = 60;
  const std::string state = random_source(1, 2).hex_string(170);
  std::optional<disk::disk_log> log;
  actors::memory_storage durable;
  std::vector<raft::storage_write> unsynced;
};

} // namespace

TEST_CASE("staged snapshot: a power failure at any operation loses no data") {
  for (const auto origin : {snapshot_origin::local, snapshot_origin::received}) {
    std::size_t operation = 0;
    for (bool is_complete = false; !is_complete && ++operation < 100;)
      for (std::uint64_t seed = 1; seed <= 8; ++seed) {
        INFO("received ", origin == snapshot_origin::received, ", operation ", operation, ", seed ", seed);
        staging_fixture env(seed);
        env.disk.interrupt(operation, nullptr);
        env.replace_snapshot(origin);
        is_complete = !env.disk.is_interrupted();
        const auto data = env.check_after_power_loss().snapshot->data->read();
        CHECK((data == env.state || (data == "older" && !is_complete)));
      }
    CHECK(operation > 25);
    CHECK(operation < 100);
  }
}

TEST_CASE("staged snapshot: an I/O error at any operation is reported and loses no data") {
  for (const auto origin : {snapshot_origin::local, snapshot_origin::received})
    for (std::size_t operation = 1; operation <= 25; ++operation) {
      INFO("received ", origin == snapshot_origin::received, ", operation ", operation);
      staging_fixture env(operation);
      env.disk.fail_at(operation, "Input/output error");
      CHECK_THROWS_WITH_AS(env.replace_snapshot(origin), doctest::Contains(": Input/output error"),
                           disk::disk_error);
      env.check_after_power_loss();
    }
}

TEST_CASE_FIXTURE(staging_fixture, "staged snapshot: appends do not wait for a local snapshot in progress") {
  stage_part(snapshot_origin::local, 0);
  const auto before = disk.operations();
  write({{}, nullptr, std::nullopt, {make_entry(21, 1)}});
  CHECK(disk.operations() == before + 3); // write, sync and marker, as without a snapshot
}

TEST_CASE_FIXTURE(staging_fixture, "staged snapshot: publishing does not copy the data") {
  const auto data = log->stage_snapshot({{18}, 0, state, true}).data;
  write({{}, std::make_shared<raft::snapshot>(raft::snapshot{{18}, {1}, {}, data}), std::nullopt, {}});
  disk.flip_bit(disk::snapshot_name({{18}, {1}}), data->stored_size() - 1, 0);
  CHECK_THROWS_AS(data->read(), disk::log_damaged);
}

TEST_CASE_FIXTURE(staging_fixture, "staged snapshot: a local and a received one do not interfere") {
  raft::staged_snapshot local, received;
  for (std::size_t offset = 0; offset < state.size(); offset += part_bytes) {
    local = stage_part(snapshot_origin::local, offset);
    received = stage_part(snapshot_origin::received, offset);
  }
  write(
      {{}, std::make_shared<raft::snapshot>(raft::snapshot{{18}, {2}, {}, received.data}), std::nullopt, {}});
  CHECK(local.data->read() == state);
  const auto recovered = check_after_power_loss(); // removes the local one
  CHECK(recovered.snapshot->data->read() == state);
  CHECK(recovered.entries.empty());
}

} // namespace troupe::test::staged_snapshot_test
