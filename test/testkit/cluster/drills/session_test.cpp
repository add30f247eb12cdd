#include "test/support/property.hpp"
#include "testkit/cluster/drills/session.hpp"

namespace troupe::test::drill_session_test {

using namespace troupe::testkit::drills;

namespace {

std::string state_of(session& played) {
  std::string json;
  json::json_writer out(json);
  out.object([&] { played.write_state(out); });
  return json;
}

std::string state_after(const std::string& text) {
  session played("s.txt", {.narrator = [](const narration&) {}, .on_moment = [](const moment&) {}});
  REQUIRE_FALSE(played.add(text));
  return state_of(played);
}

struct drawn_moment {
  std::string text;  ///< to which the playground appends an action
  std::string state; ///< that it draws
};

/// Runs the statements up to the first that fails, and returns their moments.
std::vector<drawn_moment> moments_of(const std::string& setup, const std::vector<std::string>& statements) {
  std::vector<drawn_moment> moments;
  std::string running;
  std::optional<session> played;
  const auto on_moment = [&](const moment& reached) {
    if (reached.line > 0)
      moments.push_back({played->text() + (reached.is_end ? running : reached.shortened_statement) + '\n',
                         state_of(*played)});
  };
  played.emplace("s.txt", run_options{.narrator = [](const narration&) {}, .on_moment = on_moment});
  played->add(setup);
  for (const auto& statement : statements) {
    running = statement;
    if (played->add(statement))
      break;
  }
  return moments;
}

bool passes(const std::string& text) { return !run_drill(parse(text, "s.txt")); }

} // namespace

TEST_CASE("drill: an action at any moment meets the state that was drawn") {
  static const std::vector<std::string> statements{"run 2 s",
                                                   "run 30 us",
                                                   "wait 1500 ms",
                                                   "put x=1",
                                                   "get x at 2",
                                                   "step 7",
                                                   "deliver all",
                                                   "deliver all backwards",
                                                   "elect 2",
                                                   "campaign 3",
                                                   "client A puts y=2 at 1",
                                                   "client B gets y at 3",
                                                   "crash 1",
                                                   "pause 3",
                                                   "cut 2 from all",
                                                   "storage 2 takes 30 us",
                                                   "resume 3",
                                                   "heal",
                                                   "remove 3 at leader",
                                                   "first 3 rounds of run 2 s"};
  check_property("acting at every moment", [] {
    const auto setup = "start 3 replicas\nseed " + std::to_string(*rc::gen::inRange(1, 1000)) +
                       (*rc::gen::arbitrary<bool>() ? "\nset replication all\n" : "\n");
    const auto run = *rc::gen::container<std::vector<std::string>>(4, rc::gen::elementOf(statements));
    const auto moments = moments_of(setup, run);
    for (const auto& [text, state] : moments) {
      RC_LOG() << text << '\n';
      // Healing a link that is not cut is an action, and must change nothing.
      RC_ASSERT(state_after(text + "heal 1 to 3\n") == state);
    }
    if (moments.empty())
      return;
    // A saved drill runs without a narrator, and must end in the same state.
    session played("s.txt", {.narrator = [](const narration&) {}});
    RC_ASSERT(!played.add(moments[*rc::gen::inRange<std::size_t>(0, moments.size())].text +
                          "crash 2\ndeliver all\n"));
    RC_ASSERT(passes(played.saved_text()));
  });
}

TEST_CASE("drill: a statement that is cut short leaves its messages in flight") {
  CHECK(passes("start 3 replicas\ncampaign 1\nfirst 2 rounds of run 3 s\nexpect role 1: candidate\n"
               "wait 1 ms\nexpect 2 vote_request in flight\ncrash 1\ndeliver all\nexpect no leader\n"));
  CHECK(passes("start 3 replicas\nelect 1\nrun 1 s\nfirst 1 round of put x=1 at leader\ncrash 1\n"
               "expect 1 append_request in flight\nwait 1 ms\nexpect reply you: none\n"));
  CHECK(passes("start 3 replicas\nfirst 99 rounds of elect 1\nexpect leader 1\n"));
  for (const auto* const invalid : {"first 0 rounds of step", "first 1 round of expect a leader",
                                    "first 1 round of first 1 round of step", "first 1 round of"})
    CHECK_THROWS_AS(parse(std::string("start 3 replicas\n") + invalid, "s.txt"), parse_error);
}

} // namespace troupe::test::drill_session_test
