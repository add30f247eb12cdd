// Tests the simulation with linearizability checks, against replicas that are functions of the test.

#include "test/testkit/course/message_support.hpp"
#include "testkit/course/chaos_scenario.hpp"
#include "testkit/course/grade.hpp"
#include "testkit/course/simulation.hpp"

#include <algorithm>
#include <deque>
#include <doctest/doctest.h>
#include <functional>
#include <map>
#include <set>

namespace troupe::test::chaos_checks_test {

using namespace troupe::course;
using namespace std::chrono_literals;
using history::operation_kind;

namespace {

constexpr instant origin{100s};

/// Runs a simulation to its end. `serve` is called for each delivery, and replies with `send`.
struct scripted_cluster {
  explicit scripted_cluster(const scenario& given, std::uint64_t seed = 1, simulation_options options = {})
      : config(given), simulator(config, seed, origin, std::move(options)) {
    for (const auto id : simulator.replicas())
      simulator.on_connected(id);
  }

  void send(replica_id from, const std::string& bytes) { outbox.emplace_back(from, bytes); }
  void reply(replica_id from, const parsed_request& request, const std::string& type,
             const std::string& value = "") {
    send(from, message(from, request.client, from, type,
                       fmt::format(R"(,"MID":"{}","value":"{}")", request.mid, value)));
  }
  /// All replicas share one map, so this is linearizable.
  void serve_correctly(const deliver& delivery) {
    const auto request = read_request(delivery.bytes);
    if (request.type == "put")
      store[request.key] = request.value;
    if (request.type == "put" || request.type == "get")
      reply(delivery.to, request, "ok", store[request.key]);
  }

  const run_stats& run(const std::function<void(const deliver&)>& serve) {
    while (!simulator.finished()) {
      now = outbox.empty() ? std::max(now, simulator.next_due()) : now + 1ms;
      action_list actions;
      for (const auto& [from, bytes] : std::exchange(outbox, {}))
        simulator.receive(from, bytes, now, actions);
      while (simulator.advance(now, actions)) {
      }
      for (const auto& item : actions)
        if (const auto* delivery = std::get_if<deliver>(&item))
          serve(*delivery);
        else if (const auto* killed = std::get_if<course::kill>(&item))
          victims.insert(killed->victim);
    }
    simulator.finish(now);
    return simulator.stats();
  }

  scenario config;
  simulation simulator;
  instant now = origin;
  std::vector<std::pair<replica_id, std::string>> outbox;
  std::map<std::string, std::string> store;
  std::set<replica_id> victims;
};

scenario checked(std::vector<planned_request> workload, std::vector<event> events = {}) {
  scenario config;
  config.replicas = 5;
  config.lifetime = 10s;
  config.workload = std::move(workload);
  config.events = std::move(events);
  return with_linearizability_checks(config, 1);
}

planned_request put(duration time, std::size_t client) {
  return {time, client, operation_kind::put, "7", {}};
}
planned_request get(duration time, std::size_t client) {
  return {time, client, operation_kind::get, "7", {}};
}

std::string failure_of(const run_stats& stats) {
  return stats.first_failure ? std::string(to_string(stats.first_failure->kind)) : "none";
}

/// The numbers of the messages that 0000 sends to 0001 under the fault, in the order of their arrival.
std::vector<int> arrivals_under(event fault) {
  scripted_cluster cluster(checked({put(1s, 0)}, {fault}));
  std::vector<int> arrivals;
  int sent = 0;
  cluster.run([&](const deliver& delivery) {
    const auto request = read_request(delivery.bytes);
    if (request.type == "numbered")
      arrivals.push_back(std::stoi(request.key));
    while (sent < 100)
      cluster.send({0}, message({0}, "0001", {0}, "numbered", fmt::format(R"(,"key":"{}")", sent++)));
    cluster.serve_correctly(delivery);
  });
  return arrivals;
}

/// Answers Maelstrom's requests with the body that `answer` returns for them. Returns the kind of failure.
std::string
run_maelstrom(std::vector<planned_request> workload,
              const std::function<std::string(const std::string&, const rapidjson::Value&)>& answer) {
  auto config = checked(std::move(workload));
  config.format = message_format::maelstrom;
  scripted_cluster cluster(config);
  return failure_of(cluster.run([&](const deliver& delivery) {
    rapidjson::Document request;
    request.Parse(delivery.bytes.c_str());
    const auto& body = request["body"];
    const std::string type = body["type"].GetString();
    const bool is_setup = type == "init" || body["key"].GetInt() == 0; // 0 is the key of the final put
    const auto fields = type == "init"                ? std::string(R"("type":"init_ok")")
                        : is_setup && type == "write" ? std::string(R"("type":"write_ok")")
                        : is_setup ? fmt::format(R"("type":"read_ok","value":{})", cluster.store["0"])
                                   : answer(type, body);
    if (is_setup && type == "write")
      cluster.store["0"] = std::to_string(body["value"].GetInt());
    cluster.send(delivery.to, fmt::format(R"({{"src":"n0","dest":"{}","body":{{{},"in_reply_to":{}}}}})",
                                          request["src"].GetString(), fields, body["msg_id"].GetInt()));
  }));
}

} // namespace

TEST_CASE("chaos scenarios accuse no linearizable store, and their kills leave a majority") {
  std::set<event_type> types;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    CAPTURE(seed);
    scripted_cluster cluster(generate_chaos({}, {}, seed), seed);
    const auto& stats = cluster.run([&](const deliver& delivery) { cluster.serve_correctly(delivery); });
    CHECK(grade(cluster.config, stats).passed());
    CHECK(stats.gets_ok > 10);
    CHECK(cluster.victims.size() <= 2);
    for (const auto& fired : stats.events)
      types.insert(fired.type);
  }
  for (const auto type : {event_type::loss, event_type::delay, event_type::reorder, event_type::part_leader,
                          event_type::pause_leader, event_type::kill_leader})
    CHECK(types.contains(type));
  CHECK_FALSE(types.contains(event_type::restart));
  CHECK_FALSE(types.contains(event_type::duplicate));
}

TEST_CASE("a kill that would take the majority is skipped when progress is checked") {
  scripted_cluster cluster(checked({}, std::vector<event>(4, {event_type::kill_non_leader, 1s})));
  CHECK(failure_of(cluster.run([&](const deliver& delivery) { cluster.serve_correctly(delivery); })) ==
        "none");
  CHECK(cluster.victims.size() == 2);
}

TEST_CASE("a stale read by another client is not linearizable, and the failure names its request") {
  scripted_cluster cluster(checked({put(1s, 0), put(2s, 1), get(3s, 0)}));
  std::string stale_get;
  const auto& stats = cluster.run([&](const deliver& delivery) {
    const auto request = read_request(delivery.bytes);
    cluster.store.try_emplace(request.client + request.key, request.value); // each client sees its first put
    if (request.type == "get" && stale_get.empty())
      stale_get = request.mid;
    cluster.reply(delivery.to, request, "ok", cluster.store[request.client + request.key]);
  });
  REQUIRE(failure_of(stats) == "not linearizable");
  CHECK(stats.first_failure->mid == stale_get);
  CHECK(stats.first_failure->key == "7");
  CHECK(stats.first_failure->at == origin + 8001ms);
}

TEST_CASE("a put that was answered with fail, or not at all, may take effect much later") {
  for (const bool answers : {true, false}) {
    scripted_cluster cluster(checked({put(1s, 0), get(5s, 1), get(6s, 1)}));
    std::string first_attempt;
    const auto& stats = cluster.run([&](const deliver& delivery) {
      const auto request = read_request(delivery.bytes);
      if (first_attempt.empty()) {
        first_attempt = request.value;
        return answers ? cluster.reply(delivery.to, request, "fail") : void();
      }
      if (cluster.now >= origin + 11s)
        cluster.store["7"] = first_attempt;
      cluster.serve_correctly(delivery);
    });
    CHECK(stats.retries == 1);
    CHECK(failure_of(stats) == "none");
  }
}

TEST_CASE("a key is read only after a put of it has been acknowledged") {
  scripted_cluster cluster(checked({get(1s, 0)}));
  cluster.run([&](const deliver& delivery) {
    CHECK(read_request(delivery.bytes).key != "7");
    cluster.serve_correctly(delivery);
  });
}

TEST_CASE("a cluster must serve again after its faults, but may take a minute") {
  const auto recover_after = [](duration outage) {
    scripted_cluster cluster(checked({put(1s, 0)}));
    return failure_of(cluster.run([&](const deliver& delivery) {
      if (cluster.now >= origin + 15s + outage)
        cluster.serve_correctly(delivery);
    }));
  };
  CHECK(recover_after(58s) == "none");
  CHECK(recover_after(61s) == "no progress");
}

TEST_CASE("a cluster that is still working through a backlog gets a warning, but does not fail") {
  std::vector<planned_request> workload;
  for (int i = 0; i < 100; ++i)
    workload.push_back(put(i * 1ms, 0));
  scripted_cluster cluster(checked(workload));
  std::deque<deliver> backlog;
  auto next_reply = origin;
  const auto& stats = cluster.run([&](const deliver& delivery) {
    backlog.push_back(delivery);
    if (cluster.now < next_reply)
      return;
    next_reply = cluster.now + 1s;
    cluster.serve_correctly(backlog.front());
    backlog.pop_front();
  });
  CHECK(failure_of(stats) == "none");
  CHECK(std::ranges::any_of(stats.warnings,
                            [](const auto& text) { return text.starts_with("the cluster is slow"); }));
}

TEST_CASE("a stall under load fails a run without faults, even if the cluster would recover") {
  const auto stall_for = [](duration length, const std::vector<event>& events) {
    scenario config;
    config.replicas = 5;
    config.lifetime = 20s;
    config.requests = 200;
    config.events = events;
    scripted_cluster cluster(with_linearizability_checks(config, 1));
    return failure_of(cluster.run([&](const deliver& delivery) {
      if (cluster.now >= origin + 5s + length)
        cluster.serve_correctly(delivery);
    }));
  };
  CHECK(stall_for(9s, {}) == "none");
  CHECK(stall_for(15s, {}) == "no progress");
  CHECK(stall_for(15s, {{event_type::kill_non_leader, 1s}}) == "none");
}

TEST_CASE("the final gets find a put that was lost after the last request") {
  scripted_cluster cluster(checked({put(1s, 0)}));
  CHECK(failure_of(cluster.run([&](const deliver& delivery) {
          cluster.serve_correctly(delivery);
          cluster.store.erase("7");
        })) == "not linearizable");
}

TEST_CASE("delay keeps the order of a link, reorder does not, and duplicate repeats messages") {
  const auto delayed = arrivals_under({event_type::delay, 0s, 0.3});
  CHECK(delayed.size() == 100);
  CHECK(std::ranges::is_sorted(delayed));
  const auto reordered = arrivals_under({event_type::reorder, 0s, 0.3});
  CHECK(reordered.size() == 100);
  CHECK_FALSE(std::ranges::is_sorted(reordered));
  const auto duplicated = arrivals_under({event_type::duplicate, 0s, 0.2});
  CHECK(duplicated.size() > 100);
  CHECK(std::set(duplicated.begin(), duplicated.end()).size() == 100);
}

TEST_CASE("Maelstrom's errors 0 and 13 leave a write open, and its definite errors do not") {
  const auto write_takes_effect_despite = [](int code) {
    int writes = 0;
    int value = 0;
    return run_maelstrom({put(1s, 0), put(2s, 0)},
                         [&](const std::string& type, const rapidjson::Value& body) {
                           if (type == "read")
                             return fmt::format(R"("type":"read_ok","value":{})", value);
                           value = body["value"].GetInt();
                           return ++writes == 1 ? std::string(R"("type":"write_ok")")
                                                : fmt::format(R"("type":"error","code":{})", code);
                         });
  };
  for (const int code : {0, 13, 1000})
    CHECK(write_takes_effect_despite(code) == "none");
  for (const int code : {11, 14})
    CHECK(write_takes_effect_despite(code) == "not linearizable");
}

TEST_CASE("a Maelstrom node must not refuse a cas that matches, or lose a key") {
  const auto answer_cas_with = [](const std::string& reply) {
    int value = 0;
    return run_maelstrom({put(1s, 0), {2s, 1, operation_kind::cas, "7", {}}},
                         [&](const std::string& type, const rapidjson::Value& body) {
                           if (type == "write" || (type == "cas" && reply == R"("type":"cas_ok")"))
                             value = body[type == "cas" ? "to" : "value"].GetInt();
                           return type == "cas"     ? reply
                                  : type == "write" ? R"("type":"write_ok")"
                                                    : fmt::format(R"("type":"read_ok","value":{})", value);
                         });
  };
  CHECK(answer_cas_with(R"("type":"cas_ok")") == "none");
  CHECK(answer_cas_with(R"("type":"error","code":22)") == "not linearizable");
  CHECK(answer_cas_with(R"("type":"error","code":20)") == "not linearizable");
}

TEST_CASE("invalid output of a Maelstrom node gets an error that says what is wrong") {
  const auto error_of = [](const std::string& line) {
    std::string error;
    CHECK_FALSE(maelstrom::parse(line, 3, error));
    return error;
  };
  CHECK(error_of("became leader") == "not a JSON object (a node must log to standard error)");
  CHECK(error_of(std::string(100'000, '[')).starts_with("not a JSON object"));
  CHECK(error_of(R"({"dest":"n1","body":3})") == "body is missing");
  CHECK(error_of(R"({"body":{}})") == "dest is missing");
  CHECK(error_of(R"({"dest":"lin-kv","body":{}})") == R"(dest "lin-kv" is neither a node nor a client)");
  CHECK(error_of(R"({"dest":"n1","body":{}})") == "src is missing");
  CHECK(error_of(R"({"src":1,"dest":"n1","body":{}})") == "src is not a string");
  CHECK(error_of(R"({"src":"n3","dest":"n1","body":{}})") == R"(src "n3" is neither a node nor a client)");
  CHECK(error_of(R"({"src":"n0","dest":"n1","type":"x","body":{}})").ends_with(R"("type" in a message)"));
  const auto reply = [&](const std::string& members) {
    return error_of(R"({"src":"n0","dest":"c1","body":{)" + members + "}}");
  };
  for (const std::string id : {R"("2")", "2.0", "null"})
    CHECK(reply(R"("type":"write_ok","in_reply_to":)" + id) == "a reply needs the integer in_reply_to");
  for (const std::string value : {R"(,"value":"7")", R"(,"value":7.0)", ""})
    CHECK(reply(R"("type":"read_ok","in_reply_to":2)" + value).starts_with("read_ok needs the value"));
  CHECK(reply(R"("type":"write_ok","in_reply_to":2,"value":7)").ends_with(R"("value" in write_ok)"));
  CHECK(reply(R"("type":"cas_ok","in_reply_to":2,"msg_id":"1")") == "msg_id is not an integer");
}

TEST_CASE("a Maelstrom node must answer with the type that belongs to the request") {
  for (const std::string type : {"ok", "cas_ok", "write"})
    CHECK(run_maelstrom({put(1s, 0)}, [&](const auto&, const auto&) { return R"("type":")" + type + '"'; }) ==
          "protocol error");
}

TEST_CASE("a client of Maelstrom has one request open, and takes only the first reply to it") {
  auto config = checked({put(1s, 0), put(1s, 0), put(1s, 0), put(3s, 0)});
  config.format = message_format::maelstrom;
  scripted_cluster cluster(config);
  std::set<std::string> waiting;
  std::map<int, int> values;
  const auto& stats = cluster.run([&](const deliver& delivery) {
    rapidjson::Document request;
    request.Parse(delivery.bytes.c_str());
    const auto& body = request["body"];
    const std::string client = request["src"].GetString(), type = body["type"].GetString();
    const auto reply = [&](const std::string& fields) {
      cluster.send(delivery.to, fmt::format(R"({{"src":"n0","dest":"{}","body":{{{},"in_reply_to":{}}}}})",
                                            client, fields, body["msg_id"].GetInt()));
    };
    if (type == "init")
      return reply(R"("type":"init_ok")");
    CHECK_FALSE(waiting.contains(client));
    if (waiting.size() < 3) {
      waiting.insert(client);
    } else if (type == "write") {
      values[body["key"].GetInt()] = body["value"].GetInt();
      reply(R"("type":"write_ok")");
    } else if (values.emplace(-1, 0).second) {
      reply(R"("type":"error","code":11)");
      reply(R"("type":"read_ok","value":1)");
    } else {
      reply(fmt::format(R"("type":"read_ok","value":{})", values.at(body["key"].GetInt())));
    }
  });
  CHECK(failure_of(stats) == "none");
  CHECK(stats.duplicates == 1);
}

TEST_CASE("the file of a replayable run repeats its deliveries") {
  const auto deliveries_of = [](const scenario& config, std::string* file) {
    scripted_cluster cluster(config, 1, {.is_replayable = true});
    std::string log;
    int requests = 0;
    cluster.run([&](const deliver& delivery) {
      log += fmt::format("{} {}\n", cluster.now.since_start.count(), delivery.bytes);
      const auto request = read_request(delivery.bytes);
      if (request.type == "copy")
        return;
      cluster.send(delivery.to, message(delivery.to, "FFFF", {1}, "copy"));
      if (++requests % 7 == 0)
        return cluster.reply(delivery.to, request, "fail");
      cluster.serve_correctly(delivery);
    });
    if (file)
      *file = format_scenario(cluster.simulator.as_replayed());
    return log;
  };
  for (const auto transport : {json::transport_kind::stream, json::transport_kind::seqpacket}) {
    std::string file;
    const auto original = deliveries_of(load_scenario("advanced-4", transport), &file);
    CHECK(file.find("part_leader") != file.npos);
    CHECK(deliveries_of(parse_scenario(file, "", "", transport), nullptr) == original);
  }
}

TEST_CASE("unanswered requests are counted against those that were sent") {
  scripted_cluster cluster(load_scenario("advanced-1"));
  const auto checks = grade(cluster.config, cluster.run([](const deliver&) {})).failed_checks;
  CHECK(std::ranges::any_of(checks,
                            [](const auto& text) { return text.starts_with("250 of 250 puts unanswered"); }));
}

} // namespace troupe::test::chaos_checks_test
