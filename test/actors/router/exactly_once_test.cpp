// Request deduplication, and snapshots of the reply cache.

#include "test/support/generators.hpp"
#include "test/support/property.hpp"
#include "test/support/states.hpp"

#include <fmt/format.h>

#include <deque>

using namespace troupe;
using namespace troupe::test;
using actors::exactly_once;
using actors::remembered_requests;

namespace {

constexpr auto done = "+OK\r\n";

std::vector<client_request> requests() { return *rc::gen::container<std::vector<client_request>>(write()); }

/// Returns the parse error for a snapshot, or an empty string.
std::string refusal(std::string_view text) {
  return empty_state().make_reader()->read(text, true).value_or("");
}

} // namespace

TEST_SUITE_BEGIN("exactly once");

TEST_CASE("a duplicate request returns the cached reply and has no effect") {
  auto state = empty_state();
  const client_request add{{"00F1", "1"}, {"APPEND", "k", "v"}};
  const auto answer = apply(state, add);
  apply(state, {{"00F1", "2"}, {"SET", "k", "w"}});
  const auto before = state.digest();
  CHECK(apply(state, add) == answer);
  CHECK(value_of(state, "k") == "w");
  CHECK(state.digest() == before);
}

TEST_CASE("equal MIDs of different clients are different requests") {
  auto state = empty_state();
  apply(state, {{"00F1", "1"}, {"APPEND", "k", "a"}});
  apply(state, {{"00F2", "1"}, {"APPEND", "k", "b"}});
  CHECK(value_of(state, "k") == "ab");
  CHECK(state.clients() == 2);
}

TEST_CASE("a large reply is not cached") {
  const std::string longest(exactly_once::max_remembered_bytes - 9, 'v'); // 9 bytes of RESP framing
  auto state = empty_state();
  apply(state, {{"00F1", "1"}, {"SET", "k", longest}});
  apply(state, {{"00F1", "2"}, {"SET", "longer", longest + "v"}});
  for (const auto* key : {"k", "longer"}) {
    const client_request exchange{{"00F1", key}, {"GETSET", key, "new"}};
    const auto answer = apply(state, exchange);
    CHECK(history::text_in(answer).value().size() >= longest.size());
    CHECK(apply(state, exchange) == (std::string_view(key) == "k" ? answer : ""));
  }
}

TEST_CASE("the reply cache keeps only the most recent requests") {
  remembered_requests all;
  std::deque<std::string> last;
  // Short MIDs are stored inline, long ones on the heap.
  for (std::size_t i = 0; i < 5 * remembered_requests::most; ++i) {
    const auto mid = std::to_string(i * i * 7'919 % 1'000'003) + std::string(i % 23, '-') + std::to_string(i);
    REQUIRE(all.find(mid) == nullptr);
    all.add(mid).note(i % 3 == 0 ? done : std::to_string(i));
    last.push_back(mid);
    if (last.size() > remembered_requests::most) {
      CHECK(all.find(last.front()) == nullptr);
      last.pop_front();
    }
    REQUIRE(all.size() == last.size());
    if (i % 101 != 0 && i > 20)
      continue;
    for (std::size_t n = 0; n < last.size(); ++n) {
      const auto number = i + 1 - last.size() + n;
      REQUIRE(all[n].mid.view() == last[n]);
      const auto* const found = all.find(last[n]);
      REQUIRE(found != nullptr);
      CHECK(found->answer() == (number % 3 == 0 ? done : std::to_string(number)));
    }
  }
}

TEST_CASE("the least recently used session is evicted first") {
  auto state = empty_state();
  const auto ask = [&](std::size_t client, const std::string& mid) {
    apply(state, {{std::to_string(client), mid}, {"SET", "k", "v"}});
  };
  for (std::size_t i = 0; i < exactly_once::max_clients; ++i)
    ask(i, "1");
  ask(0, "2"); // client 1 is now least recently used
  ask(1, "1"); // a duplicate does not count as use
  ask(exactly_once::max_clients, "1");
  CHECK(state.clients() == exactly_once::max_clients);
  CHECK(state.remembered({"0", "1"}).has_value());
  CHECK_FALSE(state.remembered({"1", "1"}).has_value());
  CHECK(state.may_have_forgotten({"1", "1"}));
  CHECK(state.remembered({"2", "1"}).has_value());
}

TEST_CASE("the same requests produce the same replies and state") {
  check_property("equal replies, checksums and snapshots", [] {
    auto one = empty_state();
    auto other = empty_state();
    for (const auto& r : requests()) {
      RC_ASSERT(apply(one, r) == apply(other, r));
      RC_ASSERT(one.digest() == other.digest());
    }
    RC_ASSERT(text_of(one) == text_of(other));
  });
}

TEST_CASE("a delayed duplicate has no effect") {
  check_property("duplicates change nothing", [] {
    const auto list = requests();
    auto plain = empty_state();
    auto repeated = empty_state();
    std::vector<std::string> answers;
    for (std::size_t i = 0; i < list.size(); ++i) {
      answers.push_back(apply(plain, list[i]));
      RC_ASSERT(apply(repeated, list[i]) == answers.back());
      const auto earlier = *rc::gen::inRange<std::size_t>(0, i + 1);
      RC_ASSERT(apply(repeated, list[earlier]) == answers[earlier]);
      RC_ASSERT(repeated.digest() == plain.digest());
    }
  });
}

TEST_CASE("an incremental snapshot captures the state at its start") {
  check_property("concurrent writes are excluded", [] {
    const auto first = requests();
    auto state = empty_state();
    for (const auto& r : first)
      apply(state, r);
    std::string text;
    state.begin_saving();
    while (!state.save_some(text, *rc::gen::inRange<std::size_t>(1, 100)))
      for (const auto& r : requests())
        apply(state, r);
    RC_ASSERT(text == state_after(first));
  });
}

TEST_CASE("a snapshot includes replies that are evicted while it is written") {
  auto state = empty_state();
  const auto client = [](std::size_t number) { return "C" + std::to_string(number); };
  for (std::size_t i = 0; i < exactly_once::max_clients; ++i)
    apply(state, {{client(i), "1"}, {"SET", "k" + std::to_string(i % 7), std::to_string(i)}});
  for (std::size_t i = 2; i <= exactly_once::max_remembered_per_client; ++i)
    apply(state, {{client(3), std::to_string(i)}, {"APPEND", "log", "x"}});
  const auto whole = text_of(state);
  for (const std::size_t piece : {1'000, 40'000, 200'000}) {
    CAPTURE(piece);
    auto copy = empty_state();
    const auto reader = copy.make_reader();
    REQUIRE_FALSE(reader->read(whole, true).has_value());
    copy.install(*reader);
    copy.begin_saving();
    std::string text;
    for (std::size_t n = 0; !copy.save_some(text, piece); ++n) {
      // A client with a full cache, new clients that evict others, and an evicted client that returns.
      apply(copy, {{client(3), "late " + std::to_string(n)}, {"DEL", "log"}});
      apply(copy, {{"new " + std::to_string(n), "1"}, {"SET", "new", "1"}});
      apply(copy, {{client(n), "2"}, {"SET", "k1", "2"}});
    }
    CHECK(text == whole);
  }
}

TEST_CASE("a snapshot loaded in chunks restores an equivalent state") {
  check_property("any chunk boundaries", [] {
    const auto before = requests();
    const auto whole = state_after(before);
    auto original = empty_state();
    for (const auto& r : before)
      apply(original, r);
    auto copy = empty_state();
    const auto reader = copy.make_reader();
    std::string arrived;
    while (arrived.size() < whole.size()) {
      arrived += whole.substr(arrived.size(), *rc::gen::inRange<std::size_t>(1, 60));
      arrived.shrink_to_fit(); // force the buffer to move
      RC_ASSERT(!reader->read(arrived, arrived.size() == whole.size()).has_value());
    }
    copy.install(*reader);
    RC_ASSERT(copy.digest() == original.digest());
    for (const auto& r : requests())
      RC_ASSERT(apply(copy, r) == apply(original, r));
    RC_ASSERT(text_of(copy) == text_of(original));
  });
}

TEST_CASE("a malformed snapshot is rejected with the byte offset") {
  const auto with = [](std::string_view clients) {
    return fmt::format("troupe-requests 1\nclients {}state\n", clients) + text_of(empty_state().inner());
  };
  CHECK(refusal(with("0\n")).empty());
  CHECK(refusal("").starts_with("byte 0 of a snapshot of 0 bytes: "));
  CHECK(refusal("troupe-requests 2\n").starts_with("byte 0 of a snapshot of 18 bytes: unexpected data"));
  CHECK(refusal(with("0\n") + "x") != "");
  CHECK(refusal(with("00\n")).ends_with("invalid number"));
  CHECK(refusal(with("10001\n")).ends_with("too many clients"));
  CHECK(refusal(with("1\n1 c\n0\n")).ends_with("client without requests"));
  CHECK(refusal(with("1\n1 c\n1025\n")).ends_with("too many requests for one client"));
  CHECK(refusal(with("1\n1 c\n2\n1 m\n0 \n1 m\n0 \n")).ends_with("duplicate request"));
  CHECK(refusal(with("2\n1 c\n1\n1 m\n0 \n1 c\n1\n1 m\n0 \n")).ends_with("duplicate client"));
  CHECK(refusal(with(fmt::format("1\n1 c\n1\n1 m\n2000 {:02000}\n", 0))).ends_with("reply too long"));
  check_property("arbitrary bytes", [] { RC_ASSERT(!refusal(*bytes()).empty()); });
}

TEST_SUITE_END();
