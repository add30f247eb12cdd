// Parses `client` and `expect` statements.

#include "testkit/cluster/drills/parser.hpp"

#include "actors/trace/decisions.hpp"

#include <algorithm>
#include <array>

namespace troupe::testkit::drills {

namespace {

constexpr std::uint64_t max_messages = 1'000'000'000;

/// Parses `1 1 4`, or `[3] 4` for a log with a snapshot at index 3.
std::string read_terms(reader& in) {
  std::string terms;
  if (in.accept("[")) {
    terms = fmt::format("[{}]", in.number("an index", 1, UINT64_MAX));
    in.require("]");
  }
  while (!in.done())
    terms += fmt::format("{}{}", terms.empty() ? "" : " ", in.number("an entry's term", 1, UINT64_MAX));
  return terms;
}

std::string read_property_value(property prop, reader& in) {
  static constexpr std::array roles{"follower", "pre_candidate", "candidate", "leader"};
  switch (prop) {
  case property::role:
    return roles[in.one_of(roles, "role")];
  case property::term:
  case property::commit:
    return std::to_string(in.number("a number", 0, UINT64_MAX));
  case property::vote:
  case property::follows:
    return in.accept("none") ? "none" : std::to_string(number_of(in.replica()));
  case property::log:
    return read_terms(in);
  case property::voters:
  case property::learners:
    return in.accept("none") ? "none" : format_ids(in.replicas());
  }
  return "";
}

action read_property(property prop, reader& in) {
  expect_property result{prop, in.replicas(), {}, {}};
  in.require(":");
  if (in.accept("same")) {
    in.require("as");
    result.same_as = in.replica();
  } else
    result.value = read_property_value(prop, in);
  return result;
}

std::string read_reply(reader& in) {
  static constexpr std::array replies{"none", "ok", "mismatch", "redirect", "fail"};
  switch (in.one_of(replies, "reply")) {
  case 1:
    return in.done() ? "ok" : fmt::format("ok {}", in.text("a value"));
  case 2:
    return fmt::format("mismatch, found {}", in.text("a value"));
  case 3:
    in.require("to");
    return fmt::format("redirect to {}", number_of(in.replica()));
  case 4:
    return "fail";
  default:
    return "none";
  }
}

action read_expected_reply(reader& in) {
  auto client = in.word("a client name");
  in.require(":");
  return expect_reply{std::move(client), read_reply(in)};
}

action read_expected_reply_count(reader& in) {
  auto client = in.word("a client name");
  in.require(":");
  return expect_reply_count{std::move(client), in.number("a count", 0, max_messages)};
}

action read_expected_value(reader& in) {
  expect_value result;
  result.key = in.text("a key");
  in.require("at");
  result.replicas = in.replicas();
  in.require(":");
  result.value = in.text("a value");
  return result;
}

action read_expected_messages(std::uint64_t count, reader& in) {
  expect_messages result{count, in.read_filter(), in.accept("sent")};
  if (result.sent && result.messages.number != 0)
    in.throw_error("only a message in flight has a number");
  if (!result.sent) {
    in.require("in");
    in.require("flight");
  }
  return result;
}

action read_rejection(reader& in) {
  const auto id = in.replica();
  in.require(":");
  return expect_rejection{id, in.accept("none") ? "" : in.text("a substring of the reason")};
}

action read_decision(reader& in) {
  auto replicas = in.replicas();
  in.require(":");
  const auto what = static_cast<raft::act>(in.one_of(trace::act_names(), "act"));
  in.require("because");
  return expect_decision{std::move(replicas), what,
                         static_cast<raft::because>(in.one_of(trace::reason_names(), "reason"))};
}

struct expectation {
  std::string_view name;
  action (*read)(reader&);
};

template <property prop>
constexpr expectation property_expectation() {
  return {to_string(prop), [](reader& in) { return read_property(prop, in); }};
}

} // namespace

command read_command(reader& in) {
  static constexpr std::array verbs{"gets", "puts", "appends", "swaps", "deletes"};
  const std::string_view verb = verbs[in.one_of(verbs, "client operation (or \"retries\")")];
  const auto key = in.text("a key");
  if (verb == "gets")
    return {"GET", key};
  if (verb == "deletes")
    return {"DEL", key};
  if (verb == "swaps") {
    in.require("from");
    const auto before = in.text("the expected value");
    in.require("to");
    return {"CAS", key, before, in.text("the new value")};
  }
  in.require("=");
  return {verb == "puts" ? "SET" : "APPEND", key, in.text("a value")};
}

action read_client(reader& in) {
  auto client = in.word("a client name");
  if (in.accept("retries")) {
    in.require("at");
    return retry_request{std::move(client), in.replica()};
  }
  auto command = read_command(in);
  in.require("at");
  return send_request{std::move(client), std::move(command), in.replica()};
}

action read_expectation(reader& in) {
  if (in.next_is_number())
    return read_expected_messages(in.number("a count", 0, max_messages), in);
  if (in.accept("no")) {
    if (in.accept("leader"))
      return expect_leader{no_replica};
    return read_expected_messages(0, in);
  }
  if (in.accept("a")) {
    in.require("leader");
    return expect_any_leader{};
  }
  static constexpr std::array expectations{
      property_expectation<property::role>(),
      property_expectation<property::term>(),
      property_expectation<property::vote>(),
      property_expectation<property::follows>(),
      property_expectation<property::log>(),
      property_expectation<property::commit>(),
      property_expectation<property::voters>(),
      property_expectation<property::learners>(),
      expectation{"value", read_expected_value},
      expectation{"reply", read_expected_reply},
      expectation{"replies", read_expected_reply_count},
      expectation{"leader", [](reader& line) -> action { return expect_leader{line.replica()}; }},
      expectation{"rejection", read_rejection},
      expectation{"decision", read_decision},
      expectation{
          "violation",
          [](reader& line) -> action { return expect_violation{line.text("a substring of the violation")}; }},
  };
  std::vector<std::string_view> names;
  for (const auto& candidate : expectations)
    names.push_back(candidate.name);
  return expectations[in.one_of(names, "expectation (or a number of messages, \"no\" or \"a leader\")")].read(
      in);
}

} // namespace troupe::testkit::drills
