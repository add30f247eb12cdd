// Request deduplication, and snapshots of the reply cache.

#include "test/support/generators.hpp"
#include "test/support/property.hpp"
#include "test/support/snapshot_chunks.hpp"
#include "test/support/states.hpp"

#include <fmt/format.h>

namespace troupe::test::exactly_once_test {

using actors::exactly_once;

namespace {

std::vector<client_request> random_requests() {
  return *rc::gen::container<std::vector<client_request>>(generators::write());
}

/// Returns the parse error for a snapshot, or an empty string.
std::string snapshot_error(std::string_view text) {
  return empty_state().make_snapshot_reader()->read(text, true).value_or("");
}

} // namespace

TEST_SUITE_BEGIN("exactly once");

TEST_CASE("a duplicate request returns the cached reply and has no effect") {
  auto state = empty_state();
  apply(state, {{"00F1", "0"}, {"SET", "k", "u"}});
  const client_request add{{"00F1", "1"}, {"CAS", "k", "u", "v"}};
  const auto reply = apply(state, add);
  CHECK(reply == "u");
  apply(state, {{"00F1", "2"}, {"SET", "k", "w"}});
  const auto before = state.checksum();
  CHECK(apply(state, add) == reply);
  CHECK(value_of(state, "k") == "w");
  CHECK(state.checksum() == before);
}

TEST_CASE("equal MIDs of different clients are different requests") {
  auto state = empty_state();
  apply(state, {{"00F1", "1"}, {"APPEND", "k", "a"}});
  apply(state, {{"00F2", "1"}, {"APPEND", "k", "b"}});
  CHECK(value_of(state, "k") == "ab");
  CHECK(state.session_count() == 2);
}

TEST_CASE("a large reply is not cached") {
  const std::string longest(1'024, 'v');
  auto state = empty_state();
  apply(state, {{"00F1", "1"}, {"SET", "k", longest}});
  apply(state, {{"00F1", "2"}, {"SET", "longer", longest + "v"}});
  for (const auto* key : {"k", "longer"}) {
    const client_request exchange{{"00F1", key}, {"CAS", key, "other", "new"}};
    const auto reply = apply(state, exchange);
    CHECK(reply.value().size() >= longest.size());
    CHECK(apply(state, exchange) == (std::string_view(key) == "k" ? reply : std::nullopt));
  }
}

TEST_CASE("the reply cache keeps only the most recent requests") {
  const std::string value(10'000, 'v');
  for (const std::size_t in_overflow : {0U, 9U}) {
    auto state = empty_state({.reply_overflow_bytes = (in_overflow + 1) * value.size()});
    apply(state, {{"quiet", "1"}, {"SET", "k", value}});
    const auto kept = exactly_once::max_cached_per_client + in_overflow;
    for (std::size_t i = 0; i < 3 * kept; ++i)
      apply(state, {{"busy", std::to_string(i)}, {"CAS", "k", "other", "new"}});
    for (std::size_t i = 0; i < 3 * kept; ++i) {
      const auto* const found = state.find_applied({"busy", std::to_string(i)});
      REQUIRE((found != nullptr) == (i >= 2 * kept));
      REQUIRE((!found || found->reply == value));
    }
    CHECK(state.find_applied({"quiet", "1"}));
    CHECK_FALSE(state.find_applied({"bus", "y" + std::to_string(2 * kept)}));
  }
}

TEST_CASE("a snapshot has the overflow as it was, while that is evicted or replaced") {
  auto state = empty_state({.reply_overflow_bytes = 5'000});
  auto write_next = [&state, mid = 0]() mutable {
    apply(state, {{"00F1", std::to_string(mid++)}, {"APPEND", "k", "x"}});
  };
  for (int i = 0; i < 1'100; ++i)
    write_next();
  const auto snapshot = snapshot_data(state);
  const auto checksum = state.checksum();
  for (const std::size_t chunk_bytes : {1U, 7U, 1'000U}) {
    const auto writer = state.take_snapshot();
    const auto delayed = state.take_snapshot();
    std::string text, delayed_text;
    while (!writer->write_chunk(text, chunk_bytes))
      write_next();
    const auto reader = state.make_snapshot_reader();
    REQUIRE(!read_in_chunks(*reader, text, chunk_bytes).has_value());
    state.load_snapshot(*reader);
    CHECK(state.checksum() == checksum);
    CHECK(state.find_applied({"00F1", "70"}));
    CHECK(delayed->write_chunk(delayed_text, 2 * snapshot.size()));
    CHECK(delayed_text == snapshot);
  }
}

TEST_CASE("the least recently used session is evicted first") {
  auto state = empty_state();
  const auto submit = [&](std::size_t client, const std::string& mid) {
    apply(state, {{std::to_string(client), mid}, {"SET", "k", "v"}});
  };
  for (std::size_t i = 0; i < exactly_once::max_clients; ++i)
    submit(i, "1");
  submit(0, "2"); // client 1 is now least recently used
  submit(1, "1"); // a duplicate does not count as use
  submit(exactly_once::max_clients, "1");
  CHECK(state.session_count() == exactly_once::max_clients);
  CHECK(state.find_applied({"0", "1"}));
  CHECK_FALSE(state.find_applied({"1", "1"}));
  CHECK(state.may_have_evicted({"1", "1"}));
  CHECK(state.find_applied({"2", "1"}));
}

TEST_CASE("the same requests produce the same replies and state") {
  check_property("equal replies, checksums and snapshots", [] {
    auto one = empty_state();
    auto other = empty_state();
    for (const auto& request : random_requests()) {
      RC_ASSERT(apply(one, request) == apply(other, request));
      RC_ASSERT(one.checksum() == other.checksum());
    }
    RC_ASSERT(snapshot_data(one) == snapshot_data(other));
  });
}

TEST_CASE("a delayed duplicate has no effect") {
  check_property("duplicates change nothing", [] {
    const auto list = random_requests();
    auto plain = empty_state();
    auto repeated = empty_state();
    std::vector<std::string> replies;
    for (std::size_t i = 0; i < list.size(); ++i) {
      replies.push_back(apply(plain, list[i]).value());
      RC_ASSERT(apply(repeated, list[i]).value() == replies.back());
      const auto earlier = *rc::gen::inRange<std::size_t>(0, i + 1);
      RC_ASSERT(apply(repeated, list[earlier]).value() == replies[earlier]);
      RC_ASSERT(repeated.checksum() == plain.checksum());
    }
  });
}

TEST_CASE("an incremental snapshot captures the state at its start") {
  check_property("concurrent writes are excluded", [] {
    const auto first = random_requests();
    auto state = empty_state();
    for (const auto& request : first)
      apply(state, request);
    std::string text;
    const auto writer = state.take_snapshot();
    while (!writer->write_chunk(text, *rc::gen::inRange<std::size_t>(1, 100)))
      for (const auto& request : random_requests())
        apply(state, request);
    RC_ASSERT(text == snapshot_after(first));
  });
}

TEST_CASE("a snapshot includes replies that are evicted while it is written") {
  auto state = empty_state();
  const auto client = [](std::size_t number) { return "C" + std::to_string(number); };
  for (std::size_t i = 0; i < exactly_once::max_clients; ++i)
    apply(state, {{client(i), "1"}, {"SET", "k" + std::to_string(i % 7), std::to_string(i)}});
  for (std::size_t i = 2; i <= exactly_once::max_cached_per_client; ++i)
    apply(state, {{client(3), std::to_string(i)}, {"APPEND", "log", "x"}});
  const auto snapshot = snapshot_data(state);
  for (const std::size_t chunk_bytes : {1'000, 40'000, 200'000}) {
    CAPTURE(chunk_bytes);
    auto copy = empty_state();
    const auto reader = copy.make_snapshot_reader();
    REQUIRE_FALSE(reader->read(snapshot, true).has_value());
    copy.load_snapshot(*reader);
    const auto writer = copy.take_snapshot();
    const auto delayed = copy.take_snapshot();
    std::string text;
    for (std::size_t n = 0; !writer->write_chunk(text, chunk_bytes); ++n) {
      // A client with a full cache, new clients that evict others, and an evicted client that returns.
      apply(copy, {{client(3), "late " + std::to_string(n)}, {"DEL", "log"}});
      apply(copy, {{"new " + std::to_string(n), "1"}, {"SET", "new", "1"}});
      apply(copy, {{client(n), "2"}, {"SET", "k1", "2"}});
    }
    CHECK(text == snapshot);
    std::string delayed_text;
    CHECK(delayed->write_chunk(delayed_text, 2 * snapshot.size()));
    CHECK(delayed_text == snapshot);
  }
}

TEST_CASE("a snapshot loaded in chunks restores an equivalent state") {
  check_property("any chunk size", [] {
    const auto before = random_requests();
    const auto snapshot = snapshot_after(before);
    auto original = empty_state();
    for (const auto& request : before)
      apply(original, request);
    auto copy = empty_state();
    const auto reader = copy.make_snapshot_reader();
    RC_ASSERT(!read_in_chunks(*reader, snapshot, *rc::gen::inRange<std::size_t>(1, 60)).has_value());
    copy.load_snapshot(*reader);
    RC_ASSERT(copy.checksum() == original.checksum());
    for (const auto& request : random_requests())
      RC_ASSERT(apply(copy, request) == apply(original, request));
    RC_ASSERT(snapshot_data(copy) == snapshot_data(original));
  });
}

TEST_CASE("a snapshot has the log time of the last request, in chunks of any size") {
  const wall_time time{1'700'000'000'000};
  auto state = empty_state();
  state.apply({"SET", "k", "v"}, {{1}, {1}, time, {"00F1", "1"}});
  const auto snapshot = snapshot_data(state);
  for (std::size_t chunk_bytes = 1; chunk_bytes <= snapshot.size(); ++chunk_bytes) {
    auto copy = empty_state();
    const auto reader = copy.make_snapshot_reader();
    REQUIRE(!read_in_chunks(*reader, snapshot, chunk_bytes).has_value());
    CHECK(reader->time() == time);
    copy.load_snapshot(*reader);
    CHECK(snapshot_data(copy) == snapshot);
  }
}

TEST_CASE("a malformed snapshot is rejected with the byte offset") {
  const auto snapshot_with = [](const auto&... clients) {
    return "troupe-requests 2\nclients " + snapshot_items(clients...) + "state\n" +
           snapshot_data(empty_state().inner());
  };
  CHECK(snapshot_error(snapshot_with(0)).empty());
  CHECK(snapshot_error("").starts_with("byte 0 of the snapshot: "));
  CHECK(snapshot_error("troupe-requests 9\n").starts_with("byte 0 of the snapshot: unexpected data"));
  CHECK(snapshot_error(snapshot_with(0) + "x") != "");
  CHECK(snapshot_error(snapshot_with(10'001)).ends_with("too many clients"));
  CHECK(snapshot_error(snapshot_with(1, "c", 0)).ends_with("client without requests"));
  CHECK(snapshot_error(snapshot_with(1, "c", 1'025)).ends_with("too many requests for one client"));
  CHECK(snapshot_error(snapshot_with(1, "c", 2, "m", 0, "m", 0)).ends_with("duplicate request"));
  CHECK(snapshot_error(snapshot_with(2, "c", 1, "m", 0, "c", 1, "m", 0)).ends_with("duplicate client"));
  CHECK(
      snapshot_error(snapshot_with(1, "c", 1, "m", 1, std::string(2'000, 'r'))).ends_with("reply too long"));
  check_property("arbitrary bytes", [] { RC_ASSERT(!snapshot_error(*generators::bytes()).empty()); });
}

TEST_SUITE_END();

} // namespace troupe::test::exactly_once_test
