#include "testkit/course/clients.hpp"

#include "test/testkit/course/message_support.hpp"

#include <doctest/doctest.h>
#include <map>
#include <set>

namespace troupe::test::clients_test {

using namespace troupe::course;
using namespace std::chrono_literals;

namespace {

const std::vector<replica_id> five_replicas{{0}, {1}, {2}, {3}, {4}};

/// The clients and a reference store.
struct clients_fixture {
  explicit clients_fixture(double mix, std::uint64_t seed = 1) : pool(mix, {seed, 1}, log) {}

  std::optional<parsed_request> next_request(instant now = {}) {
    const auto out = pool.generate(alive, now);
    return out ? std::optional(read_request(out->bytes)) : std::nullopt;
  }
  std::optional<parsed_request> reply(const parsed_request& request, const std::string& type,
                                      replica_id leader, std::optional<std::string> value = {},
                                      instant now = {}) {
    json::envelope envelope;
    envelope.src = {0};
    envelope.dst = *json::parse_id(request.client);
    envelope.leader = leader;
    envelope.kind = type == "ok"         ? json::message_kind::ok
                    : type == "redirect" ? json::message_kind::redirect
                                         : json::message_kind::fail;
    envelope.type = type;
    envelope.mid = request.mid;
    envelope.value = std::move(value);
    const auto out = pool.receive(envelope, {0}, alive, now);
    return out ? std::optional(read_request(out->bytes)) : std::nullopt;
  }
  /// Executes the request and replies correctly.
  void serve(const parsed_request& request, replica_id leader = {0}) {
    if (request.type == "put")
      store[request.key] = request.value;
    reply(request, "ok", leader, request.type == "get" ? std::optional(store[request.key]) : std::nullopt);
  }

  run_log log;
  clients pool;
  std::vector<replica_id> alive = five_replicas;
  std::map<std::string, std::string> store;
};

} // namespace

TEST_CASE("eight clients use disjoint keys and unique MIDs") {
  clients_fixture fixture(0.5);
  std::set<std::string> client_ids, mids;
  std::map<std::string, std::string> owner;
  for (int i = 0; i < 1000; ++i) {
    const auto request = fixture.next_request();
    if (!request)
      continue;
    client_ids.insert(request->client);
    CHECK(mids.insert(request->mid).second);
    CHECK(owner.emplace(request->key, request->client).first->second == request->client);
    fixture.serve(*request);
  }
  CHECK(client_ids.size() == 8);
  CHECK(fixture.log.stats.incorrect == 0);
}

TEST_CASE("mix determines the fraction of gets") {
  clients_fixture fixture(0.3);
  for (int i = 0; i < 5000; ++i)
    if (const auto request = fixture.next_request())
      fixture.serve(*request);
  const auto gets = fixture.log.stats.gets + fixture.log.stats.gets_not_generated;
  CHECK(gets > 1350);
  CHECK(gets < 1650);
  CHECK(fixture.log.stats.puts == 5000 - fixture.log.stats.gets);
  CHECK(fixture.log.stats.gets_ok == fixture.log.stats.gets);
  CHECK(fixture.log.stats.puts_ok == fixture.log.stats.puts);
}

TEST_CASE("a get from a client without keys becomes a put and counts as not generated") {
  clients_fixture fixture(1);
  const auto request = fixture.next_request();
  REQUIRE(request);
  CHECK(request->type == "put");
  CHECK(fixture.log.stats.gets_not_generated == 1);
  CHECK(fixture.log.stats.gets == 0);
  CHECK(fixture.log.stats.puts == 1);

  // A key becomes readable only after its put is acknowledged, and only for that client.
  for (int i = 0; i < 100; ++i)
    CHECK(fixture.next_request()->type == "put");
  fixture.serve(*request);
  for (int i = 0; i < 100; ++i) {
    const auto next = fixture.next_request();
    CHECK((next->type == "get") == (next->client == request->client));
  }
}

TEST_CASE("puts write unique values to new and existing keys") {
  clients_fixture fixture(0);
  std::set<std::string> keys, values;
  for (int i = 0; i < 400; ++i) {
    const auto request = fixture.next_request();
    REQUIRE(request);
    keys.insert(request->key);
    CHECK(values.insert(request->value).second);
    fixture.serve(*request);
  }
  CHECK(keys.size() > 120);
  CHECK(keys.size() < 280);
}

TEST_CASE("a client without a leader hint picks a random live replica") {
  clients_fixture fixture(0);
  fixture.alive = {{1}, {3}};
  std::set<std::string> targets;
  for (int i = 0; i < 100; ++i) {
    const auto request = fixture.next_request();
    REQUIRE(request);
    CHECK(request->leader == "FFFF");
    targets.insert(request->replica);
  }
  CHECK(targets == std::set<std::string>{"0001", "0003"});
}

TEST_CASE("each client follows its own leader hint while that replica is alive") {
  clients_fixture fixture(0);
  const auto first = fixture.next_request();
  fixture.reply(*first, "ok", {2});
  std::set<std::string> others;
  for (int i = 0; i < 200; ++i) {
    const auto request = fixture.next_request();
    if (request->client != first->client) {
      others.insert(request->replica);
      continue;
    }
    CHECK(request->replica == "0002");
    CHECK(request->leader == "0002");
  }
  CHECK(others.size() == 5);
  std::erase(fixture.alive, replica_id{2});
  for (int i = 0; i < 50; ++i)
    CHECK(fixture.next_request()->replica != "0002");
}

TEST_CASE("a duplicate reply does not update the leader hint") {
  clients_fixture fixture(0);
  const auto first = fixture.next_request();
  fixture.reply(*first, "ok", {2});
  fixture.reply(*first, "ok", {4});
  for (int i = 0; i < 100; ++i)
    if (const auto request = fixture.next_request(); request->client == first->client)
      CHECK(request->replica == "0002");
}

TEST_CASE("a second reply counts as a duplicate even if sent to another client") {
  clients_fixture fixture(0);
  const auto request = *fixture.next_request();
  fixture.reply(request, "ok", {0});
  auto other = request;
  other.client = request.client == "C000" ? "C001" : "C000";
  fixture.reply(other, "ok", {0});
  CHECK(fixture.log.stats.duplicates == 1);
  CHECK(fixture.log.stats.incorrect == 0);
}

TEST_CASE("unsent requests still count as planned gets and puts") {
  clients_fixture fixture(0.5);
  fixture.pool.finish({}, 1000);
  CHECK(fixture.log.stats.gets_unsent > 400);
  CHECK(fixture.log.stats.puts_unsent == 1000 - fixture.log.stats.gets_unsent);
}

TEST_CASE("clients pick random replicas after forget_leader") {
  clients_fixture fixture(0);
  for (int i = 0; i < 100; ++i)
    fixture.serve(*fixture.next_request(), {2});
  fixture.pool.forget_leader();
  std::set<std::string> targets;
  for (int i = 0; i < 100; ++i) {
    const auto request = fixture.next_request();
    CHECK(request->leader == "FFFF");
    targets.insert(request->replica);
  }
  CHECK(targets.size() == 5);
}

TEST_CASE("a redirect causes an immediate retry at the leader with a new MID") {
  clients_fixture fixture(0);
  const auto request = fixture.next_request();
  const auto retry = fixture.reply(*request, "redirect", {3});
  REQUIRE(retry);
  CHECK(retry->replica == "0003");
  CHECK(retry->client == request->client);
  CHECK(retry->type == "put");
  CHECK(retry->key == request->key);
  CHECK(retry->value == request->value);
  CHECK(retry->mid != request->mid);
  fixture.reply(*retry, "ok", {3});
  fixture.pool.finish({}, 0);
  CHECK(fixture.log.stats.redirects == 1);
  CHECK(fixture.log.stats.fails == 0);
  CHECK(fixture.log.stats.puts == 1);
  CHECK(fixture.log.stats.puts_ok == 1);
  CHECK(fixture.log.stats.failures() == 0);
}

TEST_CASE("a fail is counted and retried immediately") {
  clients_fixture fixture(0);
  const auto request = fixture.next_request();
  const auto retry = fixture.reply(*request, "fail", no_replica);
  REQUIRE(retry);
  CHECK(retry->key == request->key);
  CHECK(retry->mid != request->mid);
  CHECK(fixture.log.stats.fails == 1);
  fixture.reply(*retry, "ok", {0});
  fixture.pool.finish({}, 0);
  CHECK(fixture.log.stats.failures() == 1);
}

TEST_CASE("requests without an ok count as unanswered at the end") {
  clients_fixture fixture(0);
  const auto put = fixture.next_request();
  fixture.reply(*put, "redirect", {3});
  fixture.next_request();
  fixture.pool.finish({}, 0);
  CHECK(fixture.log.stats.puts_unanswered == 2);
  CHECK(fixture.log.stats.gets_unanswered == 0);
  // The first request was retried at the hinted leader with a new MID.
  REQUIRE(fixture.log.stats.unanswered.size() == 2);
  CHECK(fixture.log.stats.unanswered[0].key == put->key);
  CHECK(fixture.log.stats.unanswered[0].mid != put->mid);
  CHECK(fixture.log.stats.unanswered[0].replica == replica_id{3});
}

TEST_CASE("the longest outage can extend to the last request") {
  clients_fixture fixture(0);
  const auto at = [](duration elapsed) { return instant{elapsed}; };
  fixture.reply(*fixture.next_request(at(1s)), "ok", {0}, {}, at(2s));
  fixture.reply(*fixture.next_request(at(4s)), "ok", {0}, {}, at(5s));
  fixture.pool.finish({}, 0);
  CHECK(fixture.log.stats.longest_outage == 3s);
  fixture.next_request(at(6s));
  fixture.next_request(at(9s));
  fixture.pool.finish({}, 0);
  CHECK(fixture.log.stats.longest_outage == 4s);
}

TEST_CASE("a reply after an ok only counts as a duplicate") {
  for (const char* type : {"ok", "redirect", "fail"}) {
    clients_fixture fixture(0);
    const auto request = fixture.next_request();
    fixture.reply(*request, "ok", {0});
    CHECK_FALSE(fixture.reply(*request, type, {1}));
    CHECK(fixture.log.stats.duplicates == 1);
    CHECK(fixture.log.stats.incorrect == 0);
    CHECK(fixture.log.stats.puts_ok == 1);
    CHECK(fixture.log.stats.redirects == 0);
    CHECK(fixture.log.stats.fails == 0);
    CHECK(fixture.log.stats.latencies.puts.size() == 1);
    CHECK(fixture.log.errors().at({replica_id{0}, replica_error::duplicate_reply}).count == 1);
  }
}

TEST_CASE("a reply after a redirect or fail is incorrect") {
  for (const char* rejection : {"redirect", "fail"})
    for (const char* type : {"ok", "redirect", "fail"}) {
      clients_fixture fixture(0);
      const auto request = fixture.next_request();
      fixture.reply(*request, rejection, {1});
      CHECK_FALSE(fixture.reply(*request, type, {1}));
      CHECK(fixture.log.stats.incorrect == 1);
      CHECK(fixture.log.stats.duplicates == 0);
      CHECK(fixture.log.stats.puts_ok == 0);
      CHECK(fixture.log.errors().count({replica_id{0}, replica_error::reply_after_rejection}) == 1);
    }
}

TEST_CASE("a reply with an unknown, missing or another client's MID is incorrect") {
  clients_fixture fixture(0);
  auto request = *fixture.next_request();
  auto unknown = request;
  unknown.mid = std::string("?");
  fixture.reply(unknown, "ok", {0});
  CHECK(fixture.log.stats.incorrect == 1);
  auto other = request;
  other.client = std::string(request.client == "C000" ? "C001" : "C000");
  fixture.reply(other, "ok", {0});
  CHECK(fixture.log.stats.incorrect == 2);
  json::envelope without_mid{{0}, *json::parse_id(request.client), {0}, json::message_kind::ok, "ok", {}, {}};
  fixture.pool.receive(without_mid, {0}, fixture.alive, {});
  CHECK(fixture.log.stats.incorrect == 3);
  CHECK(fixture.log.errors().at({replica_id{0}, replica_error::unknown_mid}).count == 3);
  CHECK(fixture.log.stats.puts_ok == 0);
}

TEST_CASE("a get must return the last acknowledged value") {
  for (const auto& value : std::vector<std::optional<std::string>>{std::nullopt, "", "x"}) {
    clients_fixture fixture(0.5);
    while (fixture.log.stats.gets < 1) {
      const auto request = fixture.next_request();
      if (request && request->type == "get")
        fixture.reply(*request, "ok", {0}, value);
      else if (request)
        fixture.serve(*request);
    }
    CHECK(fixture.log.stats.incorrect == 1);
    CHECK(fixture.log.errors().count({replica_id{0}, replica_error::wrong_value}) == 1);
  }
}

TEST_CASE("a get is checked against the expected value at the time of its reply") {
  // A put that is acknowledged while the get is in flight changes the expected value.
  clients_fixture fixture(0.5);
  std::optional<parsed_request> get;
  std::string old_value;
  while (fixture.log.stats.incorrect == 0) {
    const auto request = fixture.next_request();
    if (request && !get && request->type == "get") {
      get = request;
      old_value = fixture.store[get->key];
    } else if (request) {
      fixture.serve(*request);
    }
    if (get && fixture.store[get->key] != old_value)
      fixture.reply(*get, "ok", {0}, old_value);
  }
  CHECK(fixture.log.stats.incorrect == 1);

  clients_fixture second_fixture(0.5);
  get.reset();
  while (!get || second_fixture.store[get->key] == old_value) {
    const auto request = second_fixture.next_request();
    if (request && !get && request->type == "get") {
      get = request;
      old_value = second_fixture.store[get->key];
    } else if (request) {
      second_fixture.serve(*request);
    }
  }
  second_fixture.reply(*get, "ok", {0}, second_fixture.store[get->key]);
  CHECK(second_fixture.log.stats.incorrect == 0);
}

TEST_CASE("an unacknowledged put does not change the expected value") {
  clients_fixture fixture(0.5);
  for (int i = 0; i < 2000; ++i) {
    const auto request = fixture.next_request();
    if (!request || (request->type == "put" && fixture.store.count(request->key) > 0))
      continue;
    fixture.serve(*request);
  }
  CHECK(fixture.log.stats.puts_ok < fixture.log.stats.puts);
  CHECK(fixture.log.stats.gets_ok > 100);
  CHECK(fixture.log.stats.incorrect == 0);
}

TEST_CASE("latency is measured for each MID, redirects and fails included") {
  clients_fixture fixture(0);
  const instant start{1s};
  const auto request = fixture.next_request(start);
  const auto second = fixture.reply(*request, "redirect", {1}, {}, start + 1ms);
  const auto third = fixture.reply(*second, "fail", {1}, {}, start + 3ms);
  fixture.reply(*third, "ok", {1}, {}, start + 7ms);
  CHECK(fixture.log.stats.latencies.puts == std::vector<duration>{1ms, 2ms, 4ms});
  CHECK(fixture.log.stats.latencies.gets.empty());
}

TEST_CASE("a redirect loop is reported") {
  clients_fixture fixture(0);
  auto request = fixture.next_request();
  for (std::uint64_t i = 0; i < clients::redirect_loop_retries; ++i) {
    CHECK(fixture.log.errors().empty());
    request = fixture.reply(*request, "redirect", {i % 2 ? replica_id{1} : replica_id{2}});
  }
  CHECK(fixture.log.errors().count({replica_id{0}, replica_error::redirect_loop}) == 1);
}

} // namespace troupe::test::clients_test
