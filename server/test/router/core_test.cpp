// What one step of the router promises.

#include "server/test/router/router_fixture.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace troupe::test::router_core_test {

using namespace std::chrono_literals;

/// The local node leads. The test takes each of its steps.
struct stepped_leader : router_fixture {
  explicit stepped_leader(const router::options& options = {}) : router_fixture({.options = options}) {
    start();
    set_leader(true);
    log_lines.clear();
  }

  /// One batch, in which each command has a client of its own.
  router::effects submit(const std::vector<std::string>& commands, duration step_length = {}) {
    resp::request_batch batch;
    for (const auto& line : commands)
      batch.requests.emplace_back(
          cluster::store_request{{++last_client, 1}, 0, cluster::run_command{to_command(line)}});
    return step_local(std::move(batch), step_length);
  }
  /// Returns the effects of the step that gets the committed entries.
  router::effects commit(const raft::propose& proposal) {
    auto response = append(proposal);
    response.commit.returns_credit = true;
    step_local(std::move(response.outcomes));
    return step_local(std::move(response.commit));
  }
  router::effects take_next_step() { return step_local(router::next_step{now()}); }

  std::uint64_t last_client = 0;
};

/// The formatted replies, each followed by `;`.
std::string replies_in(const router::effects& effects) {
  std::string text;
  if (effects.responses)
    for (const auto& response : effects.responses->responses)
      if (const auto* const reply = std::get_if<resp::store_reply>(&response))
        text += format_reply(reply->bytes) + ';';
  return text;
}

template <class Message>
bool tells_peer(const router::effects& effects) {
  return std::ranges::any_of(effects.to_peers,
                             [](const auto& next) { return std::holds_alternative<Message>(next.message); });
}

TEST_SUITE_BEGIN("router: steps");

TEST_CASE_FIXTURE(stepped_leader, "the writes of one request batch leave as one entry") {
  const auto proposal = submit({"SET a 1", "INCR a", "INCR a"}).proposals;
  REQUIRE(proposal.requests.size() == 1);
  CHECK(replies_in(commit(proposal)) == "OK;2;3;");
}

TEST_CASE_FIXTURE(stepped_leader, "a trial has a step of its own, after the replies that were ready") {
  const auto submitted = submit(
      {"SET k 1", R"lua(EVAL "redis.log(redis.LOG_WARNING, 'runs') return redis.call('incr', 'k')" 0)lua"});
  REQUIRE(submitted.proposals.requests.size() == 1);
  CHECK(submitted.next_step_at == never); // the trial must see the SET

  const auto applied = commit(submitted.proposals);
  CHECK(replies_in(applied) == "OK;");
  CHECK(applied.proposals.requests.empty());
  CHECK(applied.next_step_at == now());
  CHECK(step_local(router::tick{now()}).proposals.requests.empty());
  CHECK(submit({}).proposals.requests.empty());
  CHECK(log_lines.empty());

  const auto tried = take_next_step();
  CHECK(log_lines == std::vector<std::string>{"script: runs"});
  CHECK(replies_in(tried) == "");
  REQUIRE(tried.proposals.requests.size() == 1);
  CHECK(replies_in(commit(tried.proposals)) == "2;");
  CHECK(log_lines.size() == 1); // applying the entry does not run the script again
}

struct slow_scripts : stepped_leader {
  slow_scripts() : stepped_leader({.script_step_time = 1us}) {}
};

TEST_CASE_FIXTURE(slow_scripts, "a slow script yields the busy notice, and no part of the trial's batch") {
  submit({R"(EVAL "return 1" 0)", R"(EVAL "for i = 1, 100000 do end return 2" 0)"});
  const auto tried = take_next_step();
  REQUIRE(!yields.empty());
  CHECK(tells_peer<cluster::leader_busy>(yields.front()));
  CHECK(std::ranges::all_of(yields, [](const auto& sent) { return sent.proposals.requests.empty(); }));
  CHECK(!tells_peer<cluster::leader_busy>(tried));
  CHECK(tells_peer<cluster::leader_idle>(tried));
  CHECK(replies_in(commit(tried.proposals)) == "1;2;");
}

TEST_CASE_FIXTURE(stepped_leader, "an idle router asks for no further step") {
  const auto applied = commit(submit({"SET k 1"}).proposals);
  CHECK(replies_in(applied) == "OK;");
  for (const auto& effects : {applied, take_next_step(), step_local(router::tick{now()})}) {
    CHECK(effects.next_step_at == never);
    CHECK(effects.next_deadline > now());
  }
}

TEST_CASE_FIXTURE(stepped_leader, "an idle node does not time out a write that a slow step has just sent") {
  advance(1s); // until no check of the timeouts is pending
  const auto submitted = submit({"SET k 1"}, request_timeout + 1s);
  CHECK(replies_in(step_local(router::tick{now()})) == "");
  CHECK(replies_in(commit(submitted.proposals)) == "OK;");
}

struct small_window : stepped_leader {
  small_window() : stepped_leader({.response_window_bytes = 20'000}) {}
};

TEST_CASE_FIXTURE(small_window, "applying stops at a full response window, and continues with the credit") {
  raft::propose proposal;
  for (int n = 0; n < 3; ++n) // each message takes half of the window
    proposal.requests.push_back(submit({"PUBLISH c " + std::string(10'000, 'm')}).proposals.requests.at(0));
  const auto before = local().state().applied();
  REQUIRE(commit(proposal).next_step_at == now());
  const auto full = take_next_step();
  CHECK(full.responses.value().returns_credit);
  CHECK(full.next_step_at == never);
  CHECK(full.commit_credits == 0);
  CHECK(!take_next_step().responses);
  CHECK(local().state().applied() == before + 2);

  const auto resumed = step_local(router::response_credit{});
  CHECK(local().state().applied() == before + 3);
  CHECK(replies_in(resumed) == "0;");
  CHECK(resumed.commit_credits == 1);
}

TEST_CASE_FIXTURE(stepped_leader, "a step that ends in a fatal error returns no replies") {
  auto response = append(submit({"DEL k"}).proposals);
  step_local(std::move(response.outcomes));
  // This node has not been started as a part of a shard.
  const auto fatal = cluster::encode_payload({{}, 0, cluster::change_shard{cluster::enable_slots{"aa"}}});
  response.commit.entries.push_back(append({{fatal}}).commit.entries.at(0));
  const auto effects = step_local(std::move(response.commit));
  CHECK(effects.fatal_error.value_or("").ends_with("start it with --topology sharded"));
  CHECK(!effects.responses);
}

/// A follower that has just started, and has asked for the read index of a GET.
struct reading_follower {
  explicit reading_follower(std::string session)
      : node({.self = {{1}, "alpha", ""},
              .session = std::move(session),
              .initial_members = {{1}, {2}},
              .script = std::make_shared<actors::running_script>()},
             host, {.clock = [] { return instant{}; }}) {
    node.step({}, actors::role_changed{{.role = raft::role_kind::follower, .term = {1}, .leader = {2}}});
    resp::request_batch batch;
    batch.requests.emplace_back(cluster::store_request{{1, 1}, 0, cluster::run_command{to_command("GET k")}});
    for (const auto& sent : node.step({}, std::move(batch)).to_peers)
      if (const auto* const request = std::get_if<cluster::read_index_request>(&sent.message))
        request_id = request->id;
  }
  std::string respond(std::uint64_t id) {
    return replies_in(node.step({}, cluster::from_peer{{2}, cluster::read_index_response{id, {}}}));
  }

  actors::host host{.log = [](actors::log_level, const std::string&) {},
                    .fatal = nullptr,
                    .wall_clock = [] { return wall_time{}; }};
  router::core node;
  std::uint64_t request_id = 0;
};

TEST_CASE("a read index that was requested before a restart releases no later read") {
  const reading_follower before("first");
  reading_follower after("second");
  CHECK(after.respond(before.request_id) == "");
  CHECK(after.respond(after.request_id) == "nil;");
}

TEST_CASE("a peer that has not measured its disk yet does not count as having room") {
  const actors::host host{.log = [](actors::log_level, const std::string&) {},
                          .fatal = nullptr,
                          .wall_clock = [] { return wall_time{}; }};
  router::core node({.self = {{1}, "alpha", ""},
                     .session = "session",
                     .initial_members = {{1}, {2}, {3}},
                     .script = std::make_shared<actors::running_script>()},
                    host, {.clock = [] { return instant{}; }});
  const auto report = [&](replica_id peer, std::optional<std::uint64_t> available) {
    cluster::status_report status;
    status.is_catching_up.value = true;
    status.disk_available = available.value_or(status.disk_available);
    status.disk_capacity.value = available.value_or(0);
    node.step({}, cluster::notice_received{peer, "", status});
  };
  const auto is_refused = [&](std::uint64_t client) {
    resp::request_batch batch;
    batch.requests.emplace_back(
        cluster::store_request{{client, 1}, 0, cluster::run_command{to_command("SET k v")}});
    return replies_in(node.step({}, std::move(batch))).starts_with("NOSPACE");
  };
  node.step({}, actors::disk_space{.available = 1'000'000, .segment_bytes = 1'000, .capacity = 1'000'000});
  report({2}, 2'000);
  report({3}, std::nullopt);
  CHECK(is_refused(1));
  report({3}, 1'000'000);
  CHECK_FALSE(is_refused(2));
}

TEST_SUITE_END();

} // namespace troupe::test::router_core_test
