// Repeated requests are harmless, and what is remembered of them is part of the state.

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

/// What is wrong with a text that is no state; empty if nothing is.
std::string refusal(std::string_view text) {
  return empty_state().make_reader()->read(text, true).value_or("");
}

} // namespace

TEST_SUITE_BEGIN("exactly once");

TEST_CASE("a repeated request is answered as before and changes nothing") {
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

TEST_CASE("a long answer is given once, and not remembered") {
  const std::string longest(exactly_once::max_remembered_bytes - 9, 'v'); // with what the protocol adds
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

TEST_CASE("of each client the last requests are remembered, and no more") {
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

TEST_CASE("the client that has been idle the longest is forgotten first") {
  auto state = empty_state();
  const auto ask = [&](std::size_t client, const std::string& mid) {
    apply(state, {{std::to_string(client), mid}, {"SET", "k", "v"}});
  };
  for (std::size_t i = 0; i < exactly_once::max_clients; ++i)
    ask(i, "1");
  ask(0, "2"); // now client 1 is the longest idle
  ask(1, "1"); // and a repeated request does not change that
  ask(exactly_once::max_clients, "1");
  CHECK(state.clients() == exactly_once::max_clients);
  CHECK(state.remembered({"0", "1"}).has_value());
  CHECK_FALSE(state.remembered({"1", "1"}).has_value());
  CHECK(state.may_have_forgotten({"1", "1"}));
  CHECK(state.remembered({"2", "1"}).has_value());
}

TEST_CASE("replicas that apply the same requests answer the same and end in the same state") {
  check_property("equal answers, digests and texts", [] {
    auto one = empty_state();
    auto other = empty_state();
    for (const auto& r : requests()) {
      RC_ASSERT(apply(one, r) == apply(other, r));
      RC_ASSERT(one.digest() == other.digest());
    }
    RC_ASSERT(text_of(one) == text_of(other));
  });
}

TEST_CASE("requests that are repeated at any later time are harmless") {
  check_property("repeats change nothing", [] {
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

TEST_CASE("a state that is saved a piece at a time is saved as it was when that began") {
  check_property("what is applied meanwhile is not in it", [] {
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

TEST_CASE("what is forgotten while it is saved is saved all the same") {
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
      // A client that had all its room used; clients that push others out; and one pushed out that comes
      // back.
      apply(copy, {{client(3), "late " + std::to_string(n)}, {"DEL", "log"}});
      apply(copy, {{"new " + std::to_string(n), "1"}, {"SET", "new", "1"}});
      apply(copy, {{client(n), "2"}, {"SET", "k1", "2"}});
    }
    CHECK(text == whole);
  }
}

TEST_CASE("a snapshot that arrives in pieces is the state that it was made of, and goes on as that") {
  check_property("however it is cut", [] {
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
      arrived.shrink_to_fit(); // moves, as a text that grows does
      RC_ASSERT(!reader->read(arrived, arrived.size() == whole.size()).has_value());
    }
    copy.install(*reader);
    RC_ASSERT(copy.digest() == original.digest());
    for (const auto& r : requests())
      RC_ASSERT(apply(copy, r) == apply(original, r));
    RC_ASSERT(text_of(copy) == text_of(original));
  });
}

TEST_CASE("a text that is no snapshot is refused, and the place named") {
  const auto with = [](std::string_view clients) {
    return fmt::format("troupe-requests 1\nclients {}state\n", clients) + text_of(empty_state().inner());
  };
  CHECK(refusal(with("0\n")).empty());
  CHECK(refusal("").starts_with("byte 0 of a snapshot of 0 bytes: "));
  CHECK(
      refusal("troupe-requests 2\n").starts_with("byte 0 of a snapshot of 18 bytes: not what belongs here"));
  CHECK(refusal(with("0\n") + "x") != "");
  CHECK(refusal(with("00\n")).ends_with("no number"));
  CHECK(refusal(with("10001\n")).ends_with("too many clients"));
  CHECK(refusal(with("1\n1 c\n0\n")).ends_with("a client without requests"));
  CHECK(refusal(with("1\n1 c\n1025\n")).ends_with("too many requests of one client"));
  CHECK(refusal(with("1\n1 c\n2\n1 m\n0 \n1 m\n0 \n")).ends_with("a request twice"));
  CHECK(refusal(with("2\n1 c\n1\n1 m\n0 \n1 c\n1\n1 m\n0 \n")).ends_with("a client twice"));
  CHECK(refusal(with(fmt::format("1\n1 c\n1\n1 m\n2000 {:02000}\n", 0)))
            .ends_with("an answer that is too long"));
  check_property("arbitrary bytes", [] { RC_ASSERT(!refusal(*bytes()).empty()); });
}

TEST_SUITE_END();
