#include "actors/node/applier/node_sessions.hpp"

#include <doctest/doctest.h>

namespace troupe::test::node_sessions_test {

namespace {

using verdict = actors::node_sessions::verdict;
constexpr replica_id origin{1};
constexpr session_id earlier{7}, later{8};

struct sessions_fixture : actors::node_sessions {
  sessions_fixture() { open({origin, earlier, {}}); }
  verdict write(const write_sequence& sequence, const held_reply& reply = "reply") {
    const auto result = admit(sequence);
    if (result == verdict::execute)
      record(sequence, reply);
    return result;
  }
};

} // namespace

TEST_CASE_FIXTURE(sessions_fixture, "sessions: a write executes once, and only after its predecessor") {
  CHECK(write({earlier, 2}) == verdict::skip);
  CHECK(write({earlier, 1}, "one") == verdict::execute);
  CHECK(write({earlier, 1}, "again") == verdict::duplicate);
  CHECK(*find_reply({earlier, 1}) == "one");
  CHECK(write({earlier, 2, 1}, "two") == verdict::execute);
  CHECK(find_reply({earlier, 1}) == nullptr);
  CHECK(write({earlier, 1}) == verdict::duplicate);
  CHECK(*find_reply({earlier, 2}) == "two");
}

TEST_CASE_FIXTURE(sessions_fixture,
                  "sessions: a late request of an earlier start neither writes nor reopens") {
  open({origin, later, {}});
  CHECK(current(origin) == earlier);
  open({origin, later, earlier});
  CHECK(write({later, 1}) == verdict::execute);
  open({origin, earlier, {}});
  open({origin, later, earlier});
  CHECK(write({earlier, 1}) == verdict::closed);
  CHECK(write({later, 1}) == verdict::duplicate);
}

TEST_CASE_FIXTURE(sessions_fixture, "sessions: writes wait while too many replies are unacknowledged") {
  const std::string large(max_held_bytes / 2, 'x');
  write({earlier, 1}, large);
  write({earlier, 2}, large);
  CHECK(write({earlier, 3}) == verdict::skip);
  CHECK(write({earlier, 3, 1}) == verdict::execute);
}

TEST_CASE_FIXTURE(sessions_fixture, "sessions: they survive a snapshot, and a truncated one is refused") {
  write({earlier, 1});
  write({earlier, 2}, std::nullopt);
  write({earlier, 3, 1}, "three");
  const auto bytes = save();
  const auto loaded = load(bytes).value();
  CHECK(loaded.save() == bytes);
  CHECK(loaded.has_executed({earlier, 1}));
  CHECK_FALSE(loaded.find_reply({earlier, 2})->has_value());
  CHECK(*loaded.find_reply({earlier, 3}) == "three");
  for (std::size_t size = 1; size < bytes.size(); ++size)
    CHECK_FALSE(load(std::string_view(bytes).substr(0, size)).has_value());
}

} // namespace troupe::test::node_sessions_test
