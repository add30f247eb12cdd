// The log carries the effects of scripts, and applying them runs no Lua.

#include "server/store/operations.hpp"
#include "server/store/text/digest.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::effects {

namespace {

/// Fails the test if its node runs Lua.
struct forbidding_host final : store::step_counting_host {
  void begin_request() override { FAIL("the follower runs Lua"); }
};

struct leader_and_follower {
  leader_and_follower() { follower.state.set_script_host(host); }

  /// Evaluates on the leader, and applies the decoded entry on both nodes.
  std::string write(const cluster::operation& op) {
    const auto reply = leader.submit(op).reply;
    const auto logged = cluster::decode_payload(cluster::encode_payload({{}, 0, leader.last_logged})).value();
    REQUIRE(!store::needs_trial(logged.operation));
    CHECK(follower.submit(logged.operation).reply == reply);
    CHECK(follower.snapshot() == leader.snapshot());
    return format_reply(reply);
  }
  std::string eval(const std::string& script) { return write(cluster::run_command{{"EVAL", script, "0"}}); }
  std::size_t effect_count() const {
    return std::get<cluster::script_effects>(leader.last_logged).effects.size();
  }

  forbidding_host host;
  keyspace_fixture leader, follower;
};

} // namespace

TEST_SUITE_BEGIN("script effects");

TEST_CASE_FIXTURE(leader_and_follower,
                  "a follower stores what a nondeterministic script stored on the leader") {
  eval("for i=1,100 do redis.call('sadd','s',i) end");
  for (const auto* const value :
       {"math.random()", "tostring({})", "redis.call('time')[2]", "redis.call('randomkey')",
        "redis.call('srandmember','s')", "redis.call('spop','s')"})
    CHECK(eval(fmt::format("return redis.call('rpush','l',{})", value)).size() == 1);
}

TEST_CASE_FIXTURE(leader_and_follower, "a random write removes the members that the script saw") {
  eval("for i=1,1000 do redis.call('sadd','s',i) end");
  eval("for i=1,20 do redis.call('srandmember','s') redis.call('sadd','popped',redis.call('spop','s')) end");
  CHECK(follower.run("SCARD popped") == "20");
  CHECK(follower.run("SINTERCARD 2 s popped") == "0");
}

TEST_CASE_FIXTURE(leader_and_follower, "reads and failed writes are not effects") {
  eval("redis.call('set','k','text')");
  CHECK(effect_count() == 2); // the script is cached too
  eval("redis.call('set','k','text')");
  CHECK(effect_count() == 1);
  eval("redis.call('get','k') redis.pcall('incr','k')");
  CHECK(effect_count() == 1);
}

TEST_CASE("a script that is in use stays cached") {
  const auto sha1 = store::sha1_hex("return 0");
  for (const auto& use : {command{"EVALSHA", sha1, "0"}, command{"EVAL", "return 0", "0"}}) {
    leader_and_follower nodes;
    for (int n = 0; n <= 500; ++n) {
      nodes.leader.execute({"EVAL", fmt::format("return {}", n), "0"});
      nodes.follower.submit(nodes.leader.last_logged);
      if (n == 49 || n == 50) {
        CHECK(nodes.write(cluster::run_command{use}) == "0");
        CHECK(nodes.effect_count() == (n == 50 ? 1 : 0));
      }
    }
    CHECK(nodes.follower.run(fmt::format("SCRIPT EXISTS {} {}", sha1, store::sha1_hex("return 1"))) ==
          "[1 0]");
  }
}

TEST_CASE_FIXTURE(leader_and_follower, "scripts and libraries are loaded without Lua on a follower") {
  const auto sha1 = store::sha1_hex("return 1");
  write(cluster::run_command{{"SCRIPT", "LOAD", "return 1"}});
  write(cluster::run_command{
      {"FUNCTION", "LOAD", "#!lua name=a\nredis.register_function('f', function() return 2 end)"}});
  keyspace_fixture restored;
  restored.state.set_script_host(host);
  const auto reader = restored.state.make_snapshot_reader();
  REQUIRE(!reader->read(follower.snapshot(), true));
  restored.state.load_snapshot(*reader);
  CHECK(restored.run("FUNCTION LIST") == leader.run("FUNCTION LIST"));
  store::step_counting_host as_new_leader;
  restored.state.set_script_host(as_new_leader);
  CHECK(restored.run("EVALSHA " + sha1 + " 0") == "1");
  CHECK(restored.run("FCALL f 0") == "2");
}

TEST_CASE_FIXTURE(leader_and_follower, "the leader runs the read-only scripts of a transaction") {
  CHECK(write(multi({"INCR n", "EVAL_RO \"return redis.call('get','n')\" 0", "INCR n", "GET n"})) ==
        "[1 \"1\" 2 \"2\"]");
}

TEST_CASE_FIXTURE(leader_and_follower, "a follower gets the subscriber count that a script has seen") {
  struct subscribed_host final : store::step_counting_host {
    std::size_t count_receivers(std::string_view, bool) override { return 3; }
  } subscribed;
  leader.state.set_script_host(subscribed);
  CHECK(write(cluster::run_command{
            {"EVAL", "return redis.call('incrby', 'n', redis.call('publish', 'c', 'm'))", "0"}}) == "3");
}

TEST_CASE_FIXTURE(leader_and_follower, "a script that is killed after its last poll has no effect") {
  struct late_killer final : store::step_counting_host {
    bool end_script() override { return true; }
  } killer;
  leader.state.set_script_host(killer);
  CHECK(write(cluster::run_command{{"EVAL", "return redis.call('set', 'k', 1)", "0"}})
            .starts_with("ERR Script killed"));
  CHECK(leader.run("EXISTS k") == "0");
}

TEST_CASE_FIXTURE(leader_and_follower, "a script that reaches the log unevaluated is an error") {
  const auto applied =
      follower.state.apply({{1}, {1}, {}}, 0, cluster::run_command{{"EVAL", "return 1", "0"}}, {});
  CHECK(format_reply(applied.reply) == "ERR 'eval' is not allowed in this context");
}

TEST_CASE_FIXTURE(leader_and_follower,
                  "a script whose effects or reply do not fit into an entry has no effect") {
  write(set_limit("max-script-effects", 1'024));
  for (const auto* const rest : {"for i=1,99 do redis.pcall('set',i,i) end", "return ('x'):rep(1024)"}) {
    CHECK(eval(fmt::format("redis.call('set','k',1) {}", rest))
              .starts_with("ERR request exceeds max-script-effects"));
    CHECK(effect_count() == 0);
  }
  CHECK(leader.run("DBSIZE") == "0");
}

TEST_CASE_FIXTURE(leader_and_follower, "the errors of many aborted scripts cannot overflow an entry") {
  write(set_limit("max-script-time-ms", 1));
  auto transaction = multi({"SET k 1", "EVAL \"while true do end\" 0"});
  transaction.commands.resize(350'000, transaction.commands.back());
  CHECK(write(transaction).starts_with("ERR request exceeds max-script-effects"));
  CHECK(leader.run("EXISTS k") == "0");
}

TEST_CASE_FIXTURE(leader_and_follower, "the scripts of a transaction share the timeout") {
  write(set_limit("max-script-time-ms", 1));
  const auto reply =
      write(multi({"EVAL \"while true do end\" 0", "EVAL \"return redis.call('incr','n')\" 0", "INCR n"}));
  CHECK(reply.ends_with("no effect 1]"));
}

TEST_SUITE_END();

} // namespace troupe::test::effects
