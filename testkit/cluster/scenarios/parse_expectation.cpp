// Parses `client` and `expect` statements.

#include "store/commands.hpp"
#include "testkit/cluster/scenarios/parser.hpp"

#include <algorithm>
#include <array>

namespace troupe::script {

namespace {

constexpr std::uint64_t most_messages = 1'000'000'000;

/// Parses `1 1 4`, or `[3] 4` for a log with a snapshot at index 3.
std::string read_terms(reader& r) {
  std::string terms;
  if (r.accept("[")) {
    terms = fmt::format("[{}]", r.number("an index", 1, UINT64_MAX));
    r.require("]");
  }
  while (!r.done())
    terms += fmt::format("{}{}", terms.empty() ? "" : " ", r.number("an entry's term", 1, UINT64_MAX));
  return terms;
}

std::string read_property_value(property p, reader& r) {
  static constexpr std::array roles{"follower", "pre_candidate", "candidate", "leader"};
  switch (p) {
  case property::role:
    return roles[r.one_of(roles, "role")];
  case property::term:
  case property::commit:
    return std::to_string(r.number("a number", 0, UINT64_MAX));
  case property::vote:
  case property::follows:
    return r.accept("none") ? "none" : std::to_string(number_of(r.replica()));
  case property::log:
    return read_terms(r);
  case property::voters:
  case property::learners:
    return r.accept("none") ? "none" : names_of(r.replicas());
  }
  return "";
}

action read_property(property p, reader& r) {
  expect_property e{p, r.replicas(), {}, {}};
  r.require(":");
  if (r.accept("same")) {
    r.require("as");
    e.same_as = r.replica();
  } else
    e.value = read_property_value(p, r);
  return e;
}

std::string read_answer(reader& r) {
  static constexpr std::array answers{"none", "ok", "mismatch", "redirect", "fail"};
  switch (r.one_of(answers, "reply")) {
  case 1:
    return r.done() ? "ok" : fmt::format("ok {}", r.text("a value"));
  case 2:
    return fmt::format("mismatch, found {}", r.text("a value"));
  case 3:
    r.require("to");
    return fmt::format("redirect to {}", number_of(r.replica()));
  case 4:
    return "fail";
  default:
    return "none";
  }
}

action read_expected_answer(reader& r) {
  auto client = r.word("a client name");
  r.require(":");
  return expect_answer{std::move(client), read_answer(r)};
}

action read_expected_answers(reader& r) {
  auto client = r.word("a client name");
  r.require(":");
  return expect_answers{std::move(client), r.number("a count", 0, most_messages)};
}

action read_expected_value(reader& r) {
  expect_value e;
  e.key = r.text("a key");
  r.require("at");
  e.replicas = r.replicas();
  r.require(":");
  e.value = r.text("a value");
  return e;
}

action read_expected_messages(std::uint64_t count, reader& r) {
  expect_messages e{count, r.selection(), r.accept("sent")};
  if (!e.sent) {
    r.require("in");
    r.require("flight");
  }
  return e;
}

action read_refusal(reader& r) {
  const auto who = r.replica();
  r.require(":");
  return expect_refusal{who, r.accept("none") ? "" : r.text("a substring of the reason")};
}

/// Parses a command such as `GETSET x 2`, up to `at` or the end of the line.
command read_words(reader& r) {
  std::vector<std::string> texts{r.word("a command")};
  while (!r.done() && !r.sees("at"))
    texts.push_back(r.text("an argument"));
  const std::vector<std::string_view> all(texts.begin(), texts.end());
  if (const auto wrong = kv::complaint(kv::find_command(all), all); !wrong.empty())
    r.complain(wrong);
  return command(all);
}

struct expectation {
  std::string_view name;
  action (*read)(reader&);
};

template <property p>
constexpr expectation of_property() {
  return {to_string(p), [](reader& r) { return read_property(p, r); }};
}

} // namespace

command read_command(reader& r) {
  static constexpr std::array verbs{"gets", "puts", "appends", "swaps", "deletes", "sends"};
  const std::string_view verb = verbs[r.one_of(verbs, "client operation (or \"retries\")")];
  if (verb == "sends")
    return read_words(r);
  const auto key = r.text("a key");
  if (verb == "gets")
    return {"GET", key};
  if (verb == "deletes")
    return {"DEL", key};
  if (verb == "swaps") {
    r.require("from");
    const auto before = r.text("the expected value");
    r.require("to");
    return {"SET", key, r.text("the new value"), "IFEQ", before, "GET"};
  }
  r.require("=");
  return {verb == "puts" ? "SET" : "APPEND", key, r.text("a value")};
}

action read_client(reader& r) {
  auto client = r.word("a client name");
  if (r.accept("retries")) {
    r.require("at");
    return ask_again{std::move(client), r.replica()};
  }
  auto command = read_command(r);
  r.require("at");
  return ask{std::move(client), std::move(command), r.replica()};
}

action read_expectation(reader& r) {
  if (r.sees_number())
    return read_expected_messages(r.number("a count", 0, most_messages), r);
  if (r.accept("no")) {
    if (r.accept("leader"))
      return expect_leader{nobody};
    return read_expected_messages(0, r);
  }
  if (r.accept("a")) {
    r.require("leader");
    return expect_some_leader{};
  }
  static constexpr std::array expectations{
      of_property<property::role>(),
      of_property<property::term>(),
      of_property<property::vote>(),
      of_property<property::follows>(),
      of_property<property::log>(),
      of_property<property::commit>(),
      of_property<property::voters>(),
      of_property<property::learners>(),
      expectation{"value", read_expected_value},
      expectation{"reply", read_expected_answer},
      expectation{"replies", read_expected_answers},
      expectation{"leader", [](reader& words) -> action { return expect_leader{words.replica()}; }},
      expectation{"rejection", read_refusal},
      expectation{"violation",
                  [](reader& words) -> action {
                    return expect_violation{words.text("a substring of the violation")};
                  }},
  };
  std::vector<std::string_view> names;
  for (const auto& e : expectations)
    names.push_back(e.name);
  return expectations[r.one_of(names, "expectation (or a number of messages, \"no\" or \"a leader\")")].read(
      r);
}

} // namespace troupe::script
