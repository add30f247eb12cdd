// Parses `client` and `expect` statements.

#include "testkit/cluster/drills/parser.hpp"

#include "actors/trace/decisions.hpp"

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
  const std::vector<std::string_view> roles{"follower", "pre_candidate", "candidate", "leader"};
  switch (prop) {
  case property::role:
    return std::string(roles[in.one_of(roles, "role")]);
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

template <property prop>
action read_property(reader& in) {
  auto ids = in.replicas();
  if (in.require(":").accept("same"))
    return expect_property{prop, std::move(ids), {}, in.require("as").replica()};
  return expect_property{prop, std::move(ids), read_property_value(prop, in), {}};
}

std::string read_reply(reader& in) {
  const std::vector<std::string_view> replies{"none", "ok", "mismatch", "redirect", "fail"};
  const auto reply = replies[in.one_of(replies, "reply")];
  if (reply == "ok" && !in.done())
    return "ok " + in.text("a value");
  if (reply == "mismatch")
    return "mismatch, found " + in.text("a value");
  if (reply == "redirect")
    return fmt::format("redirect to {}", number_of(in.require("to").replica()));
  return std::string(reply);
}

action read_expected_reply(reader& in) {
  return expect_reply{in.word("a client name"), read_reply(in.require(":"))};
}

action read_expected_reply_count(reader& in) {
  return expect_reply_count{in.word("a client name"), in.require(":").number("a count", 0, max_messages)};
}

action read_expected_value(reader& in) {
  return expect_value{in.text("a key"), in.require("at").replicas(), in.require(":").text("a value")};
}

action read_expected_messages(std::uint64_t count, reader& in) {
  expect_messages result{count, in.read_filter(), in.accept("sent")};
  if (result.sent && result.messages.number != 0)
    in.throw_error("only a message in flight has a number");
  if (!result.sent)
    in.require("in").require("flight");
  return result;
}

action read_rejection(reader& in) {
  return expect_rejection{in.replica(),
                          in.require(":").accept("none") ? "" : in.text("a substring of the reason")};
}

action read_decision(reader& in) {
  return expect_decision{
      in.replicas(), static_cast<raft::act>(in.require(":").one_of(trace::act_names(), "act")),
      static_cast<raft::because>(in.require("because").one_of(trace::reason_names(), "reason"))};
}

action read_violation(reader& in) { return expect_violation{in.text("a substring of the violation")}; }

template <property prop>
constexpr keyword property_keyword{to_string(prop), read_property<prop>};

} // namespace

command read_command(reader& in) {
  const std::vector<std::string_view> verbs{"gets", "puts", "appends", "swaps", "deletes"};
  const auto verb = verbs[in.one_of(verbs, "client operation (or \"retries\")")];
  const auto key = in.text("a key");
  if (verb == "gets")
    return {"GET", key};
  if (verb == "deletes")
    return {"DEL", key};
  if (verb == "swaps")
    return {"CAS", key, in.require("from").text("the expected value"),
            in.require("to").text("the new value")};
  return {verb == "puts" ? "SET" : "APPEND", key, in.require("=").text("a value")};
}

action read_client(reader& in) {
  auto client = in.word("a client name");
  if (in.accept("retries"))
    return retry_request{std::move(client), in.require("at").replica()};
  return send_request{std::move(client), read_command(in), in.require("at").replica()};
}

action read_expectation(reader& in) {
  if (in.next_is_number())
    return read_expected_messages(in.number("a count", 0, max_messages), in);
  if (in.accept("no"))
    return in.accept("leader") ? expect_leader{no_replica} : read_expected_messages(0, in);
  if (in.accept("a")) {
    in.require("leader");
    return expect_any_leader{};
  }
  static constexpr std::array expectations{
      property_keyword<property::role>,
      property_keyword<property::term>,
      property_keyword<property::vote>,
      property_keyword<property::follows>,
      property_keyword<property::log>,
      property_keyword<property::commit>,
      property_keyword<property::voters>,
      property_keyword<property::learners>,
      keyword{"value", read_expected_value},
      keyword{"reply", read_expected_reply},
      keyword{"replies", read_expected_reply_count},
      keyword{"leader", [](reader& line) -> action { return expect_leader{line.replica()}; }},
      keyword{"rejection", read_rejection},
      keyword{"decision", read_decision},
      keyword{"violation", read_violation},
  };
  const auto* const what = R"(expectation (or a number of messages, "no" or "a leader"))";
  return expectations[in.one_of(names_in(expectations), what)].read(in);
}

} // namespace troupe::testkit::drills
