#include "actors/state/key_value_store.hpp"

#include "test/support/snapshot_chunks.hpp"
#include "test/support/states.hpp"

#include <doctest/doctest.h>

namespace troupe::test::key_values {

struct store_fixture {
  std::string run(const command& cmd) { return test::apply(store, {{"C", "1"}, cmd}); }
  actors::key_value_store store;
};

TEST_CASE_FIXTURE(store_fixture, "key-value store: a read sees the writes, and a missing key is empty") {
  CHECK(value_of(store, "k") == "");
  CHECK(run({"SET", "k", "a"}) == "");
  CHECK(run({"APPEND", "k", "b"}) == "");
  CHECK(value_of(store, "k") == "ab");
  CHECK(run({"DEL", "k"}) == "");
  CHECK(value_of(store, "k") == "");
}

TEST_CASE_FIXTURE(store_fixture, "key-value store: CAS returns the previous value, and swaps only a match") {
  run({"SET", "k", "a"});
  CHECK(run({"CAS", "k", "x", "b"}) == "a");
  CHECK(run({"CAS", "k", "a", "c"}) == "a");
  CHECK(value_of(store, "k") == "c");
}

TEST_CASE_FIXTURE(store_fixture, "key-value store: an invalid command is an error and changes nothing") {
  const auto before = serialize(store);
  for (const auto& cmd : {command{}, command{"GET"}, command{"SET", "k"}, command{"INCR", "k"}}) {
    CHECK_FALSE(store.is_read(cmd));
    CHECK(run(cmd).starts_with("error:"));
  }
  CHECK(serialize(store) == before);
}

TEST_CASE_FIXTURE(store_fixture, "key-value store: a snapshot restores the state, and its keys are sorted") {
  run({"SET", "b", "two\nlines"});
  run({"SET", "a", ""});
  actors::key_value_store copy;
  const auto reader = copy.make_snapshot_reader();
  REQUIRE_FALSE(read_in_chunks(*reader, serialize(store), 3));
  copy.load_snapshot(*reader);
  CHECK(value_of(copy, "b") == "two\nlines");
  CHECK(checksum(copy) == checksum(store));
  CHECK(copy.make_snapshot_reader()
            ->read("keys " + snapshot_items(2, "b", "", "a", ""), true)
            .value_or("")
            .ends_with("keys out of order"));
}

} // namespace troupe::test::key_values
