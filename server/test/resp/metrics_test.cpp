#include "server/resp/monitoring/metrics.hpp"
#include "server/resp/monitoring/readiness.hpp"
#include "server/test/resp/redis_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::metrics_test {

using namespace std::chrono_literals;

namespace {

/// The value of a sample; empty if it is missing.
std::string value_of(const std::string& text, const std::string& name) {
  const auto at = text.find('\n' + name + ' ');
  const auto begin = at + name.size() + 2;
  return at == text.npos ? "" : text.substr(begin, text.find('\n', begin) - begin);
}

using condition = cluster::member_condition;

} // namespace

TEST_CASE("a node is ready only if it is loaded, a member, led and current") {
  resp::cluster_status status;
  status.id = replica_id{2};
  status.members.resize(2);
  auto &leader = status.members[0], &self = status.members[1];
  const auto reason = [&] { return resp::unready_reason(status); };
  CHECK(reason() == "the node is not a member of a cluster");
  self.id = replica_id{2};
  self.role = resp::member_role::learner;
  CHECK(reason() == "the node has no contact with a leader");
  leader.role = resp::member_role::voter;
  leader.is_leader = true;
  CHECK(reason() == "the node has no contact with a leader");
  leader.condition = condition::online;
  CHECK(reason() == "the node is catching up after its start");
  status.condition = condition::online;
  CHECK(reason() == "");
  status.is_awaiting_links = true;
  CHECK(reason().starts_with("the node cannot yet exchange messages with every voter"));
  status.condition = condition::loading;
  CHECK(reason() == "the node is loading its data");
  status.condition = condition::lagging;
  CHECK(reason().starts_with("the node is lagging"));
  status.condition = condition::stalled;
  CHECK(reason().starts_with("the node is stalled"));
  status.condition = condition::halted;
  CHECK(reason() == "the node is halted: restart it with more memory");
}

TEST_CASE("the warning about a stalled member tells a missing link from a slow node") {
  resp::cluster_status status;
  status.members.resize(2);
  auto &leader = status.members[0], &follower = status.members[1];
  leader.id = replica_id{1};
  leader.is_leader = true;
  leader.condition = follower.condition = condition::online;
  follower.id = replica_id{2};
  follower.name = "beta";
  CHECK(resp::condition_warning(status, follower) == "");
  follower.condition = condition::stalled;
  leader.last_report.heard_peers.value = {replica_id{2}};
  CHECK(resp::condition_warning(status, follower) ==
        "replication lag: beta is stalled, and cannot exchange messages with a leader");
  follower.last_report.heard_peers.value = {replica_id{1}};
  CHECK(resp::condition_warning(status, follower) ==
        "replication lag: beta is stalled: check its disk and its links");
  leader.last_report.heard_peers.value.clear();
  CHECK(resp::condition_warning(status, follower).ends_with("with a leader"));
}

TEST_CASE("a learner is ready only if it stays a learner") {
  resp::cluster_status status;
  status.id = replica_id{0};
  status.condition = condition::online;
  const auto add = [&](resp::member_role role) {
    auto& member = status.members.emplace_back();
    member.id = {static_cast<std::uint16_t>(status.members.size() - 1)};
    member.role = role;
    member.is_leader = member.id == replica_id{1};
    member.condition = condition::online;
  };
  const auto reason = [&] { return resp::unready_reason(status); };
  add(resp::member_role::learner);
  add(resp::member_role::voter);
  CHECK(reason() == "");
  add(resp::member_role::voter);
  CHECK(reason() == "the node is about to become a voter");
  add(resp::member_role::voter);
  CHECK(reason() == "");
  add(resp::member_role::learner);
  CHECK(reason() == "the node is about to become a voter");
  status.members.back().condition = condition::unreachable;
  CHECK(reason() == "");
}

TEST_CASE("metrics: commands are counted and timed by name") {
  redis_fixture fixture;
  fixture.send("SET a 1\r\nGET a\r\n");
  fixture.advance(3ms);
  fixture.reply("+OK\r\n");
  fixture.reply("-ERR no\r\n");
  fixture.report_status();
  const auto text = resp::metrics(fixture.server);
  CHECK(value_of(text, "troupe_commands_total{command=\"set\"}") == "1");
  CHECK(value_of(text, "troupe_command_seconds_total{command=\"set\"}") == "0.003");
  CHECK(value_of(text, "troupe_failed_commands_total{command=\"get\"}") == "1");
  CHECK(value_of(text, "troupe_request_duration_seconds_bucket{le=\"0.002048\"}") == "0");
  CHECK(value_of(text, "troupe_request_duration_seconds_bucket{le=\"0.004096\"}") == "2");
  CHECK(value_of(text, "troupe_request_duration_seconds_bucket{le=\"+Inf\"}") == "2");
  CHECK(value_of(text, "troupe_request_duration_seconds_sum") == "0.006");
  CHECK(value_of(text, "troupe_connected_clients") == "1");
}

TEST_CASE("metrics: errors are counted by code, and a made-up code cannot break the format") {
  redis_fixture fixture;
  fixture.send("SET a 1\r\nGET a\r\n");
  fixture.reply("-OOM no room\r\n");
  fixture.reply("-\xff\" made up\r\n");
  fixture.report_status();
  const auto text = resp::metrics(fixture.server);
  CHECK(value_of(text, R"(troupe_errors_total{code="OOM"})") == "1");
  CHECK(value_of(text, R"(troupe_errors_total{code="TIMEOUT"})") == "0");
  CHECK(value_of(text, R"(troupe_errors_total{code="other"})") == "1");
}

TEST_CASE("a refused write is a problem for five seconds, even if the status shows no cause") {
  redis_fixture fixture;
  fixture.status.id = replica_id{1};
  fixture.status.condition = condition::online;
  fixture.status.members.assign(1, {});
  auto& self = fixture.status.members.front();
  self.id = replica_id{1};
  self.role = resp::member_role::voter;
  self.is_leader = true;
  self.condition = condition::online;
  fixture.report_status();
  fixture.send("SET a 1\r\nSET a 1\r\n");
  fixture.reply("-ERR the client's fault\r\n");
  CHECK(resp::find_problems(fixture.server).empty());
  fixture.reply("-OOM no room\r\n");
  const auto problems = resp::find_problems(fixture.server);
  REQUIRE(problems.size() == 1);
  CHECK(problems.front().text == "commands failed with OOM in the last 5 s");
  fixture.advance(5s);
  CHECK(resp::find_problems(fixture.server).empty());
}

TEST_CASE("metrics: each reason for which writes fail has its label") {
  resp::cluster_status status;
  status.id = replica_id{1};
  status.condition = condition::online;
  auto& self = status.members.emplace_back();
  self.id = replica_id{1};
  self.role = resp::member_role::voter;
  self.is_leader = true;
  self.condition = condition::online;
  CHECK(resp::find_problems(status).empty());
  const auto check = [&](const std::string& reason, const char* health) {
    INFO(reason);
    const auto text = resp::metrics(resp::health_metrics{.problems = resp::find_problems(status)});
    CHECK(value_of(text, "troupe_writes_failing{reason=\"" + reason + "\"}") == "1");
    CHECK(value_of(text, R"(troupe_writes_failing{reason="paused"})") == "0");
    CHECK(value_of(text, "troupe_health") == std::string(health));
  };
  for (const condition refusing : {condition::loading, condition::reloading, condition::halted}) {
    status.condition = refusing;
    check("not_serving", "2");
  }
  status.condition = condition::online;
  status.is_out_of_memory = true;
  check("maxmemory", "1");
  status.disk = cluster::disk_level::low;
  check("disk_space", "1");
  status.is_commit_stalled = true;
  check("stalled", "1");
  status.is_forming = true;
  check("forming", "1");
  self.is_leader = false;
  check("no_leader", "2");
}

TEST_CASE("metrics: each node has its own samples, with an escaped label") {
  redis_fixture fixture;
  auto& status = fixture.status;
  status.id = replica_id{1};
  status.applied_index = 70;
  status.members.resize(2);
  status.members[0].id = replica_id{1};
  status.members[0].name = "alpha";
  status.members[1].id = replica_id{2};
  status.members[1].name = "b\"\\";
  status.members[1].is_leader = true;
  status.members[1].condition = condition::online;
  status.members[1].lag = 8;
  status.members[0].last_report.has_invalid_snapshot.value = true;
  status.members[1].last_report.obstacle.value = cluster::restart_obstacle::configuration;
  status.members[1].traffic = {.sent_messages = 5, .round_trip = 2ms};
  status.sync_latency.add(1ms);
  fixture.report_status();
  const auto text = resp::metrics(fixture.server);
  CHECK(value_of(text, R"(troupe_peer_up{node="b\"\\"})") == "1");
  CHECK(value_of(text, R"(troupe_is_leader{node="alpha"})") == "0");
  CHECK(value_of(text, R"(troupe_condition{condition="unreachable",node="alpha"})") == "1");
  CHECK(value_of(text, R"(troupe_snapshot_verification_failed{node="alpha"})") == "1");
  CHECK(value_of(text, R"(troupe_snapshot_verification_failed{node="b\"\\"})") == "0");
  CHECK(value_of(text, R"(troupe_restart_unsafe{node="alpha"})") == "0");
  CHECK(value_of(text, R"(troupe_restart_unsafe{node="b\"\\"})") == "1");
  CHECK(value_of(text, R"(troupe_lag_entries{node="b\"\\"})") == "8");
  CHECK(value_of(text, R"(troupe_peer_sent_messages_total{node="b\"\\"})") == "5");
  CHECK(value_of(text, R"(troupe_peer_sent_messages_total{node="alpha"})") == "");
  CHECK(value_of(text, R"(troupe_peer_round_trip_seconds{node="b\"\\"})") == "0.002");
  CHECK(value_of(text, "troupe_log_sync_duration_seconds_count") == "1");
}

} // namespace troupe::test::metrics_test
