// ACL on one node: the rule language, enforcement, and the users in snapshots.

#include "server/resp/access/redaction.hpp"
#include "server/resp/commands/command_table.hpp"
#include "server/sim/command_generator.hpp"
#include "server/store/acl/password.hpp"
#include "server/store/acl/rules.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/test/resp/node_fixture.hpp"

#include <fmt/format.h>

using namespace troupe;

namespace acl_tests {

/// `first` is the administrator, and `second` is logged in as `app`.
struct acl_fixture : test::node_fixture {
  acl_fixture() {
    REQUIRE(send(first, "ACL SETUSER app on >secret +@all -@admin ~app:* &news") == "OK");
    REQUIRE(send(second, "AUTH app secret") == "OK");
  }
  void change(const std::string& rules) { REQUIRE(send(first, "ACL SETUSER app " + rules) == "OK"); }
  bool is_allowed(const std::string& rules, const std::string& request) {
    change("reset " + rules);
    return send(first, "ACL DRYRUN app " + request) == "OK";
  }
  /// The reason, context and object of the newest entry of ACL LOG.
  std::string last_denial() {
    const auto& denial = server().acl_log().entries().at(0).denial;
    return fmt::format("{} {} {}", to_string(denial.reason), to_string(denial.context), denial.object);
  }
};

const std::string key_denied = "NOPERM No permissions to access a key";

bool has(std::string_view text, std::string_view part) { return text.find(part) != text.npos; }

TEST_SUITE_BEGIN("redis: acl");

TEST_CASE("passwords are hashed with SHA-256") {
  CHECK(store::hash_password("") == "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
}

TEST_CASE_FIXTURE(acl_fixture, "rules allow commands, keys and channels") {
  struct example {
    const char *rules, *allowed, *denied;
  };
  const example examples[] = {
      {"~* +@read -hget", "GET k", "HGET k f"},
      {"~* -hget +@read", "HGET k f", "SET k v"},
      {"+config -config|set", "CONFIG GET port", "CONFIG SET timeout 0"},
      {"+select|0", "select 0", "SELECT 1"},
      {"+@all -@admin", "ACL WHOAMI", "TROUPE MEMBERS"},
      {"-@all", "AUTH a b", "SCRIPT HELP"},
      {"+@all ~a*", "MGET a1 a2", "MGET a1 b"},
      {"+@all %R~r %W~w", "COPY r w", "COPY w r"},
      {"+@all %W~w", "SET w v", "SET w v GET"},
      {"+@all %W~w", "STRLEN w", "SET w v IFEQ guess"},
      {"+@all &a*", "PUBLISH ab m", "SPUBLISH b m"},
      {"+@all &a*", "PSUBSCRIBE a*", "PSUBSCRIBE ab*"},
      {"(+@all %R~r) ( +@all %W~w )", "DEL w", "COPY r w"},
  };
  for (const auto& each : examples) {
    const auto& [rules, allowed, denied] = each;
    INFO(std::string(each.rules));
    CHECK(is_allowed(rules, allowed));
    CHECK_FALSE(is_allowed(rules, denied));
  }
}

TEST_CASE_FIXTURE(test::keyspace_fixture, "a user without keys cannot make any command read or write one") {
  const auto user = store::user_table::initial()->default_user();
  auto restricted = *user;
  restricted.selectors.front().has_all_keys = false;
  testkit::command_generator generator(1);
  for (const auto* const info : store::all_commands())
    for (int round = 0;
         round < 50 && !info->keys.empty() && info->group != "pubsub" && info->group != "scripting";
         ++round) {
      const auto request = test::to_command(generator.generate(*info));
      if (store::find_command(request.args()) == info &&
          store::validate_command(info, request.args()).empty() &&
          !check_permission(restricted, *info, request.args()))
        CHECK_MESSAGE(run(cluster::run_command{request}).starts_with("ERR"), to_string(request));
    }
}

TEST_CASE_FIXTURE(acl_fixture,
                  "an invalid or oversized ACL SETUSER changes nothing, and quotes no password") {
  const auto before = send(first, "ACL LIST");
  std::string many_rules;
  for (std::size_t n = 0; n < store::max_user_rules; ++n)
    many_rules += fmt::format(" ~{}", n);
  for (const std::string& rules :
       std::vector<std::string>{"+nosuch", "+@nosuch", "-get|k", "+config|get|port", "%~k", "~* ~k", "#abc",
                                "(+get", "<hunter2", "\"on >hunter2\"", "\"(>hunter2)\"", many_rules}) {
    const auto reply = send(first, "ACL SETUSER app off " + rules);
    CHECK_MESSAGE((reply.starts_with("ERR") && !has(reply, "hunter2")), reply);
  }
  CHECK(send(first, "ACL LIST") == before);
}

TEST_CASE_FIXTURE(acl_fixture, "rules can name the commands of the Sentinel port") {
  change("+sentinel -sentinel|failover");
  CHECK(has(send(first, "ACL LIST"), "+sentinel -sentinel|failover"));
  CHECK(send(first, "ACL SETUSER app +sentinel|nosuch").starts_with("ERR"));
}

TEST_CASE_FIXTURE(acl_fixture, "rules can name the commands and categories that only Redis has") {
  change(
      "-migrate -MODULE|LOAD +cluster|links -sentinel|set -json.set -@JSON (+get -@search) '(-@bloom +set)'");
  const auto users = send(first, "ACL LIST");
  CHECK_MESSAGE(has(users, "-migrate -module|load +cluster|links -sentinel|set -json.set ("), users);
  CHECK(has(users, "-@all +get) (resetchannels -@all +set)"));
  CHECK(send(second, "SET app:k v") == "OK");
  for (const std::string misspelt : {"-migrat", "-module|lod", "-jsn.set", "-@jsn", "-@json)", "'~a -@json'"})
    CHECK_MESSAGE(send(first, "ACL SETUSER app " + misspelt).starts_with("ERR"), misspelt);
}

TEST_CASE_FIXTURE(acl_fixture, "key patterns apply to the keys of MSETEX, and not to its values") {
  CHECK(send(second, "MSETEX 2 app:a other app:b other EX 10") == "1");
  CHECK(send(second, "MSETEX 2 app:a 1 other 2") == key_denied);
}

TEST_CASE("the number of users is bounded") {
  auto table = *store::user_table::initial();
  while (table.entries().size() < store::user_table::max_users)
    REQUIRE(table.put({std::to_string(table.entries().size())}).empty());
  CHECK(table.put({"another"}).starts_with("ERR"));
}

TEST_CASE_FIXTURE(acl_fixture,
                  "users survive a snapshot exactly, count as memory, and are undone by a savepoint") {
  change("%R~r %W~* -get +select|0 skip-sanitize-payload \"(~a) +get)\"");
  test::keyspace_fixture restored;
  const auto reader = restored.state.make_snapshot_reader();
  REQUIRE(!reader->read(test::keyspace_snapshot(local()), true));
  restored.state.load_snapshot(*reader);
  CHECK(restored.state.used_bytes() == local().state().keyspace().used_bytes());
  CHECK(restored.state.used_bytes() > 0);
  CHECK(has(restored.snapshot(), store::hash_password("secret")));
  CHECK_FALSE(has(restored.snapshot(), "secret"));
  {
    const auto savepoint = restored.state.make_savepoint();
    CHECK(restored.run("ACL DELUSER app") == "1");
  }
  CHECK(restored.snapshot() == test::keyspace_snapshot(local()));
}

TEST_CASE("the store denies a request that was allowed when its node sent it") {
  const auto eval = "EVAL \"return redis.call('set', 'app:k', 1)\" 0";
  for (const std::string request : {"SET app:k 1", "GET app:k", "MULTI;SET app:k 1;EXEC", eval}) {
    acl_fixture node;
    node.hold();
    node.send(node.second, request);
    node.apply_remote("ACL SETUSER app resetkeys");
    node.step();
    const auto reply = node.read(node.second);
    CHECK_MESSAGE((has(reply, "NOPERM") || has(reply, "ACL failure in script")), reply);
    CHECK(node.last_denial().ends_with(" app:k"));
    CHECK(node.apply_remote("DBSIZE") == "0");
  }
}

TEST_CASE("the store denies the operation of a local command that was allowed when its node sent it") {
  const std::pair<const char*, const char*> examples[] = {{"CONFIG SET timeout 7", "-config|set"},
                                                          {"CONFIG GET timeout", "-@admin"},
                                                          {"TROUPE LIMITS max-reply-size 2000", "-troupe"},
                                                          {"TROUPE REMOVE other", "-@dangerous"},
                                                          {"WATCH app:k", "-@fast"},
                                                          {"WATCH app:k", "resetkeys"},
                                                          {"MULTI;CONFIG SET timeout 7;EXEC", "-exec"}};
  for (const auto& example : examples) {
    const auto& [request, rule] = example;
    acl_fixture node;
    node.change("+@all");
    node.hold();
    node.send(node.second, request);
    node.apply_remote(std::string("ACL SETUSER app ") + rule);
    node.step();
    CHECK_MESSAGE(node.read(node.second).starts_with("NOPERM"), example.first);
    CHECK(node.server().acl_log().entries().size() == 1);
    CHECK(node.remote().state().keyspace().state().settings->values().empty());
  }
}

TEST_CASE_FIXTURE(acl_fixture, "a WATCH that is denied fails the transaction") {
  REQUIRE(send(second, "WATCH app:k other") == key_denied);
  CHECK(send(second, "MULTI;SET app:k 1;EXEC") == "OK; QUEUED; nil");
  CHECK(send(second, "MULTI;SET app:k 1;EXEC") == "OK; QUEUED; [OK]");
}

TEST_CASE("the first password stops the operation of a client that was admitted without one") {
  test::keyspace_fixture keys;
  keys.run("ACL SETUSER default #" + store::hash_password("secret"));
  const cluster::client_origin outdated{{cluster::default_user_id, 1}, "CONFIG SET"};
  CHECK(keys.run(cluster::change_settings{{{"timeout", "7"}}, false, outdated}).starts_with("NOAUTH"));
}

TEST_CASE("an operation without an origin is refused") {
  test::keyspace_fixture keys;
  const cluster::change_settings change{{{"timeout", "7"}}};
  CHECK(keys.run(change) == "ERR this operation has no origin");
  CHECK(keys.run(cluster::by_node(change)) == "OK");
}

TEST_CASE_FIXTURE(acl_fixture, "a script is killed only for a caller that the users at its position permit") {
  auto& script = server().node().script();
  fall_behind(); // the connection's copy of the users does not change
  for (const std::string rule : {"-script|kill", "+@all"}) {
    apply_remote("ACL SETUSER app " + rule);
    script.publish({cluster::script_kind::script,
                    {"EVAL"},
                    instant{std::chrono::seconds(1)},
                    remote().state().keyspace().state().users});
    CHECK(send(second, "SCRIPT KILL").starts_with(rule == "+@all" ? "OK" : "NOPERM"));
    CHECK(script.is_killed() == (rule == "+@all"));
  }
}

TEST_CASE_FIXTURE(acl_fixture, "a transaction is checked when it is queued, and again by EXEC") {
  CHECK(send(second, "MULTI;GET other;EXEC") ==
        "OK; " + key_denied + "; EXECABORT Transaction discarded because of previous errors.");
  CHECK(last_denial() == "key multi other");
  change("+config");
  send(second, "MULTI;INCR app:n;CONFIG SET timeout 7;EVAL \"return 1\" 0;SET app:k v");
  change("-incr -config -eval");
  const auto reply = send(second, "EXEC");
  CHECK_MESSAGE(reply.ends_with("no permission to execute the command or subcommand OK]"), reply);
  CHECK(server().statistics().denials[0] == 3);
  CHECK(send(first, "EXISTS app:n;CONFIG GET timeout") == "0; [\"timeout\" \"0\"]");
}

TEST_CASE_FIXTURE(acl_fixture, "the commands of a transaction share one limit on matching patterns") {
  const auto key = "app:" + std::string(60'000, 'a');
  change("resetkeys ~*" + std::string(1'000, 'a') + "b ~app:*");
  send(second, "MULTI");
  for (int n = 0; n < 2; ++n)
    REQUIRE(send(second, "INCR " + key) == "QUEUED");
  CHECK(send(second, "EXEC").starts_with("[1 NOPERM"));
  CHECK(apply_remote("GET " + key) == "\"1\"");
}

TEST_CASE_FIXTURE(acl_fixture, "scripts run with the permissions of their caller") {
  change("-ping -pubsub|numsub");
  for (const std::string eval : {"EVAL", "EVAL_RO"}) {
    CHECK(has(send(second, eval + " \"return redis.call('get', 'other')\" 0"), "ACL failure in script"));
    CHECK(last_denial() == "key lua other");
    CHECK(has(send(second, eval + " \"return redis.call('ping')\" 0"), "to run the 'ping' command"));
  }
  CHECK(has(send(second, "EVAL_RO \"return redis.call('pubsub', 'numsub')\" 0"), "'pubsub|numsub' command"));
  CHECK(send(second, "EVAL \"local f = redis.acl_check_cmd return {f('get', 'app:k'), f('get', 'k'), "
                     "redis.call('incr', 'app:n')}\" 0") == "[1 nil 1]");
  CHECK(apply_remote("GET app:n") == "\"1\"");
}

TEST_CASE_FIXTURE(acl_fixture, "the patterns of SORT need read access to all keys") {
  CHECK(send(second, "SORT app:l BY nosort") == "[]");
  CHECK(send(second, "SORT app:l BY w*") ==
        "ERR BY option of SORT denied due to insufficient ACL permissions.");
  CHECK(has(send(second, "EVAL \"return redis.call('sort_ro', 'app:l', 'get', '*')\" 0"), "GET option"));
  change("%R~*");
  CHECK(send(second, "SORT app:l BY w* GET *") == "[]");
}

TEST_CASE_FIXTURE(acl_fixture, "a blocked client that has lost its key consumes nothing") {
  send(second, "BLPOP app:q 0");
  send(third, "BLPOP app:q 0");
  change("resetkeys");
  send(first, "RPUSH app:q a");
  CHECK(read(second) == key_denied);
  CHECK(read(third) == "[\"app:q\" \"a\"]");
}

TEST_CASE_FIXTURE(acl_fixture, "a subscriber is disconnected when it loses its channel") {
  send(second, "SUBSCRIBE news");
  change("resetchannels &n*");
  CHECK_FALSE(is_closed(second));
  change("resetchannels");
  CHECK(is_closed(second));
}

TEST_CASE_FIXTURE(acl_fixture, "a login survives a new password, but not the deletion of its user") {
  change("resetpass off +acl");
  CHECK(send(second, "ACL WHOAMI") == "\"app\"");
  SUBCASE("by the client itself, which gets the reply") {
    CHECK(send(second, "ACL DELUSER app;PING") == "1");
  }
  SUBCASE("in a snapshot that has another user of that name") {
    fall_behind();
    apply_remote("ACL DELUSER app");
    apply_remote("ACL SETUSER app on nopass +@all");
    install_snapshot();
  }
  CHECK(is_closed(second));
}

TEST_CASE_FIXTURE(acl_fixture, "requirepass applies to new and reset connections") {
  send(third, "PING");
  CHECK(send(first, "CONFIG SET requirepass hunter2;CONFIG GET requirepass") == "OK; [\"requirepass\" \"\"]");
  CHECK(send(third, "PING;RESET;PING") == "PONG; RESET; NOAUTH Authentication required.");
  CHECK(send(connect(), "PING;AUTH hunter2;PING") == "NOAUTH Authentication required.; OK; PONG");
  CHECK_FALSE(has(test::keyspace_snapshot(local()), "hunter2"));
}

TEST_CASE_FIXTURE(acl_fixture, "the node's password stands in for nopass, and adding one keeps it") {
  server().node().users().set_node_password("file");
  const auto is_accepted = [&](const std::string& password) {
    return send(connect(), "AUTH " + password) == "OK";
  };
  CHECK((is_accepted("file") && !is_accepted("other")));
  send(first, "ACL SETUSER default >new");
  CHECK((is_accepted("file") && is_accepted("new")));
  send(first, "ACL SETUSER default <file");
  CHECK((!is_accepted("file") && is_accepted("new")));
}

TEST_CASE("MONITOR and SLOWLOG get no passwords") {
  resp::dispatch_table table(resp::all_port_commands().data);
  for (const auto* const line : {"auth u hunter2", "HELLO 3 auth u hunter2 SETNAME n",
                                 "ACL SETUSER u >hunter2", "CONFIG SET timeout 0 REQUIREPASS hunter2"}) {
    const auto command = test::to_command(line);
    std::string error;
    const auto& info = table.find(command.args(), error)->info();
    CHECK_FALSE(has(to_string(resp::redact(info, command.args())), "hunter2"));
  }
}

TEST_SUITE_END();

} // namespace acl_tests
