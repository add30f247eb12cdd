#include "testkit/cluster/simulation/machine_storage.hpp"

#include <doctest/doctest.h>

namespace troupe::test::machine_storage_test {

constexpr replica_id owner{0};

struct formatted_storage {
  formatted_storage() {
    raft::stored_state state;
    state.hard_state = {term_number{4}, owner};
    for (log_index index{1}; index.value <= 3; ++index)
      state.entries.push_back(std::make_shared<const raft::entry>(raft::entry{{4}, index, raft::no_op{}}));
    storage.durable.apply(testkit::as_write(state));
    storage.format(1, owner, {owner, {owner}});
  }
  std::string all_bytes() {
    std::string bytes;
    for (const auto& name : storage.files().list())
      bytes += storage.files().read(name);
    return bytes;
  }

  testkit::machine_storage storage;
};

TEST_CASE_FIXTURE(formatted_storage,
                  "machine storage: a new disk has the durable state, for its owner only") {
  storage.end_process();
  const auto stored = testkit::read_stored_log(storage.files(), owner);
  CHECK(stored.hard_state.term.value == 4);
  CHECK(stored.entries.size() == 3);
  CHECK_THROWS_AS(testkit::read_stored_log(storage.files(), {1}), testkit::usage_error);
  storage.format(1, owner, {no_replica, {owner}});
  CHECK(storage.files().list().empty());
  CHECK_THROWS_AS(testkit::machine_storage().files(), testkit::usage_error);
}

TEST_CASE_FIXTURE(formatted_storage, "machine storage: one bit flips at a time, and that can be undone") {
  storage.end_process();
  const auto intact = all_bytes();
  REQUIRE(storage.flip_bit(owner, 12'345).has_value());
  CHECK(all_bytes() != intact);
  CHECK_FALSE(storage.flip_bit(owner, 1).has_value());
  storage.undo_damage();
  CHECK(all_bytes() == intact);
}

TEST_CASE_FIXTURE(formatted_storage,
                  "machine storage: only the tail of a log that was closed can be zeroed") {
  storage.end_process();
  CHECK_FALSE(storage.zero_log_tail(owner));
  disk::disk_log(storage.files(), {owner, {owner}}, testkit::small_segments).mark_clean_shutdown();
  REQUIRE(storage.zero_log_tail(owner));
  CHECK_THROWS_AS(testkit::read_stored_log(storage.files(), owner), testkit::usage_error);
  storage.undo_damage();
  CHECK(testkit::read_stored_log(storage.files(), owner).entries.size() == 3);
}

} // namespace troupe::test::machine_storage_test
