// A user's actors in a `test_cluster`: their time, their order, their faults and their mistakes.

#include "test/support/temp_directory.hpp"
#include "test/testkit/application/messages.hpp"

#include <caf/scoped_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

#include <set>
#include <sstream>
#include <thread>

namespace own_actors::scheduler_test {

using doctest::Contains;
constexpr replica_id first{0}, second{1};

/// Sends a request from a new client, and keeps the answer or the error as text.
std::shared_ptr<std::string> ask_from_client(test_cluster& cluster, const caf::actor& to,
                                             std::int32_t value) {
  const auto answer = std::make_shared<std::string>();
  cluster.actor_system().spawn([=](self_ptr self) {
    request(self, to, 30s, value)
        .then(
            [=](std::int64_t sum) { *answer = std::to_string(sum); },
            [=](caf::error& error) { *answer = error == caf::sec::request_timeout ? "timeout" : "failed"; });
  });
  return answer;
}

std::string first_violation(test_cluster& cluster) {
  cluster.run_for(1s);
  const auto found = cluster.verify();
  return found.empty() ? "" : found.front();
}

TEST_CASE("own actors: a gateway serves at the leader and at a follower") {
  for (const std::size_t members : {1, 3, 5}) {
    typed_cluster<counter> cluster({.replicas = members, .on_start = spawn_adder});
    cluster.elect();
    std::int64_t sum = 0;
    for (const auto id : cluster.ids()) {
      const auto answer = ask_from_client(cluster, cluster.gateway<caf::actor>(id), 5);
      cluster.run_for(1s);
      CHECK(*answer == std::to_string(sum += 5));
    }
    CHECK(cluster.requests().size() == members);
    CHECK(cluster.verify().empty());
  }
}

TEST_CASE("own actors: delays and timeouts follow virtual time") {
  test_cluster cluster;
  std::vector<std::pair<std::string, duration>> seen;
  const auto note = [&, start = cluster.now()](const char* what) {
    seen.emplace_back(what, cluster.now() - start);
  };
  const auto silent = cluster.actor_system().spawn([](self_ptr self) -> caf::behavior {
    return {[self, kept = std::make_shared<std::vector<caf::response_promise>>()](std::int32_t) {
      return kept->emplace_back(self->make_response_promise());
    }};
  });
  cluster.actor_system().spawn([&](self_ptr self) -> caf::behavior {
    send_later(self, self, 250ms, "first");
    send_later(self, self, 250ms, "second");
    request(self, silent, 2s, 1).then([](std::int32_t) {}, [&](caf::error&) { note("timeout"); });
    return {[&](const std::string& text) { note(text.c_str()); }, caf::after(5s) >>
                                                                      [&, self] {
                                                                        note("idle");
                                                                        self->quit();
                                                                      }};
  });
  cluster.run_for(1min);
  CHECK(seen == decltype(seen){{"first", 250ms}, {"second", 250ms}, {"timeout", 2s}, {"idle", 7s}});
}

TEST_CASE("own actors: an awaited response overtakes the other messages, which keep their order") {
  typed_cluster<counter> cluster;
  std::string seen;
  const auto client = cluster.actor_system().spawn([&](self_ptr self) -> caf::behavior {
    ask(self, cluster.gateway<typed_handle<counter>>(first), add{1}).await([&](const auto&) {
      seen += "sum ";
    });
    return {[&](const std::string& text) { seen += text; }};
  });
  tell(client, "a");
  tell(client, "b");
  cluster.run_for(5s);
  CHECK(seen == "sum ab");
}

TEST_CASE("own actors: the seed decides the order of actors and of timers") {
  const auto order_of = [](std::uint64_t seed) {
    std::string order;
    test_cluster cluster({.replicas = 1, .seed = seed});
    for (const char name : {'a', 'b', 'c'})
      cluster.actor_system().spawn([&order, name](self_ptr self) -> caf::behavior {
        order += name;
        send_later(self, self, 1s, 0);
        return {[&order, name](std::int32_t) { order += name; }};
      });
    cluster.run_for(2s);
    return order;
  };
  std::set<std::string> starts, timers;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    const auto order = order_of(seed);
    CHECK(order == order_of(seed));
    starts.insert(order.substr(0, 3));
    timers.insert(order.substr(3));
  }
  CHECK(starts.size() == 6);
  CHECK(timers.size() == 6);
}

/// Counts the ticks of a child that it spawns later, and answers no request.
caf::behavior ticking_parent(self_ptr self, int* ticks) {
  send_later(self, self, 10ms, "spawn");
  return {[=](const std::string&) {
            self->spawn([=](self_ptr child) -> caf::behavior {
              send_later(child, child, 100ms, 0);
              return {[=](std::int32_t) {
                ++*ticks;
                send_later(child, child, 100ms, 0);
              }};
            });
          },
          [self, kept = std::make_shared<std::vector<caf::response_promise>>()](std::int32_t) {
            return kept->emplace_back(self->make_response_promise());
          }};
}

TEST_CASE("own actors: they pause, crash and restart with their node") {
  std::array<int, 3> ticks{}, starts{};
  test_cluster cluster({.on_start = [&](caf::actor_system& system, const node_handle&, replica_id id) {
    ++starts.at(id.value);
    return system.spawn(ticking_parent, &ticks.at(id.value));
  }});
  cluster.run_for(1s);
  CHECK(ticks == std::array{9, 9, 9});

  const auto gateway = cluster.gateway<caf::actor>(first);
  const auto taken = ask_from_client(cluster, gateway, 1);
  cluster.run_for(1ms);
  cluster.pause(first);
  cluster.isolate({second}); // which does not concern the actors
  const auto queued = ask_from_client(cluster, gateway, 2);
  cluster.run_for(1s);
  CHECK(ticks == std::array{9, 19, 19});
  cluster.resume(first);
  cluster.run_for(1ms);
  CHECK(ticks[0] == 10);

  cluster.pause(first);
  const auto unread = ask_from_client(cluster, gateway, 3);
  cluster.run_for(1s);
  CHECK(*taken + *queued + *unread == "");
  cluster.crash(first);
  const auto late = ask_from_client(cluster, gateway, 4);
  cluster.run_for(1ms);
  CHECK(*taken + *queued + *unread + *late == "failedfailedfailedfailed");
  cluster.run_for(1s);
  CHECK(ticks[0] == 10);

  cluster.start(first);
  CHECK(cluster.gateway<caf::actor>(first) != gateway);
  cluster.run_for(1s);
  CHECK(ticks[0] == 19);
  CHECK(starts == std::array{2, 1, 1});
  CHECK(cluster.verify().empty());
}

/// It never gives up its handles, and says farewell.
class clinging final : public caf::event_based_actor {
 public:
  clinging(caf::actor_config& config, std::shared_ptr<int> token)
      : event_based_actor(config), token_(std::move(token)) {}
  caf::behavior make_behavior() override {
    return {[this](const caf::actor& other) { friends_.push_back(other); },
            [this](std::int32_t) { return promises_.emplace_back(make_response_promise()); }};
  }
  void on_exit() override {
    for (const auto& other : friends_)
      tell(other, "farewell");
  }

 private:
  std::shared_ptr<int> token_;
  std::vector<caf::actor> friends_;
  std::vector<caf::response_promise> promises_;
};

TEST_CASE("own actors: a crash sends nothing but its notices, and cycles of handles are freed") {
  const auto token = std::make_shared<int>();
  caf::actor outliving;
  std::string seen;
  {
    test_cluster cluster({.on_start = [&](caf::actor_system& system, const node_handle&) {
      return system.spawn<clinging>(token);
    }});
    const auto one = cluster.gateway<caf::actor>(first), other = cluster.gateway<caf::actor>(second);
    outliving = cluster.actor_system().spawn([&](self_ptr self) -> caf::behavior {
      self->attach_functor([&](const caf::error&) { seen += "linked exit"; });
      self->link_to(one);
      return {[&](const std::string& text) { seen += text; }};
    });
    const auto unlinked = cluster.actor_system().spawn(
        [&](self_ptr) -> caf::behavior { return {[&](const std::string& text) { seen += text; }}; });
    for (const auto& known : {one, other, outliving, unlinked}) {
      tell(one, known);
      tell(other, known);
    }
    ask_from_client(cluster, other, 1);
    cluster.run_for(1s);
    cluster.crash(first);
    cluster.run_for(1s);
    CHECK(seen == "linked exit");
    CHECK(cluster.verify().empty());
  }
  CHECK(token.use_count() == 1);
  tell(outliving, "anybody there?");
}

TEST_CASE("own actors: the handle has all calls of a real one") {
  const test::temp_directory files;
  typed_cluster<counter> cluster;
  cluster.elect();
  const auto node = cluster.gateway<typed_admin_handle<counter>>(second);
  std::map<std::string, reply> replies;
  const auto call = [&](const std::string& name, auto... message) {
    cluster.actor_system().spawn([&](self_ptr self) {
      request(self, node.actor, 30s, message...).then([&replies, name](reply& result) {
        replies[name] = result;
      });
    });
    cluster.run_for(2s);
    REQUIRE(replies.contains(name));
    return replies[name];
  };
  const auto written = call("write", encode_command<counter>(add{3}));
  CHECK(written.mid == cluster.requests().back().mid);
  CHECK(written.index == cluster.state(second).last_write);
  const auto stale = call("stale", encode_command<counter>(total{}), freshness::stale);
  CHECK(decode_reply<counter, total>(encode_command<counter>(total{}), stale) == 3);
  CHECK(stale.index >= written.index);
  CHECK(call("stale write", encode_command<counter>(add{}), freshness::stale).outcome == outcome::no_effect);
  CHECK(call("empty", command{}).outcome == outcome::no_effect);
  CHECK(call("no function", node_call::with_state{}).outcome == outcome::no_effect);
  CHECK(call("snapshot", node_call::snapshot{}).outcome == outcome::ok);
  CHECK(call("backup", node_call::backup{files / "backup"}).outcome == outcome::ok);
  CHECK(cluster.load_backup(files / "backup")->sum == 3);
  CHECK(call("same backup", node_call::backup{files / "backup"}).outcome == outcome::no_effect);

  std::vector<std::string> leaders;
  bool do_all_agree = false;
  cluster.actor_system().spawn([&](self_ptr self) {
    request(self, node.actor, 30s, node_call::compare_states{}).then([&](state_comparison& result) {
      do_all_agree = result.all_agree();
    });
  });
  tell(node.actor,
       node_call::watch_status{cluster.actor_system().spawn([&] -> status_listener::behavior_type {
         return {[&](const node_status& status) { leaders.push_back(status.leader); }};
       })});
  const auto next = cluster.elect() == first ? "0001" : "0000";
  CHECK(call("transfer", node_call::transfer_leadership{next}).outcome == outcome::ok);
  CHECK(leaders.back() == next);
  CHECK(do_all_agree);
  CHECK(call("removal", node_call::remove_member{"0002"}).outcome == outcome::ok);
  CHECK(cluster.verify().empty());
}

caf::behavior thrower(self_ptr) {
  return {[](std::int32_t) { throw std::runtime_error("no \x1b luck"); }};
}
caf::behavior echo(self_ptr self) {
  return {[=](std::int32_t number) { send(self, self, number); }};
}
caf::behavior insatiable(self_ptr self, const typed_handle<counter>& node) {
  return {[=](std::int32_t) { ask(self, node, total{}).then([=](const auto&) { send(self, self, 0); }); }};
}

TEST_CASE("own actors: a mistake ends the run with the actor's name") {
  typed_cluster<counter> cluster({.replicas = 1});
  cluster.elect();
  auto& system = cluster.actor_system();
  SUBCASE("an exception") {
    tell(system.spawn(thrower), 1);
    const auto violation = first_violation(cluster);
    CHECK(violation.starts_with("actors do not throw: thrower#"));
    CHECK(violation.ends_with(R"( of C000: no \x1b luck)"));
  }
  SUBCASE("an exception that the actor handles is none") {
    tell(system.spawn([](self_ptr self) {
      self->set_exception_handler([](std::exception_ptr&) -> caf::error { return caf::sec::runtime_error; });
      return thrower(self);
    }),
         1);
    CHECK(first_violation(cluster) == "");
  }
  SUBCASE("endless messages") {
    tell(system.spawn(echo), 7);
    const auto violation = first_violation(cluster);
    CHECK(violation.starts_with("no livelock"));
    CHECK(violation.c_str() == Contains("keeps sending 7 to echo#"));
  }
  SUBCASE("endless requests") {
    tell(system.spawn(insatiable, cluster.gateway<typed_handle<counter>>(first)), 0);
    cluster.run_for(1s);
    REQUIRE(!cluster.violations().empty());
    CHECK(cluster.violations().front().c_str() == Contains("insatiable#"));
  }
  SUBCASE("a failure of its own") {
    system.spawn([](self_ptr) { fail("paid once", "twice"); });
    CHECK(first_violation(cluster).starts_with("paid once: twice (says actor#"));
    CHECK_THROWS_AS(fail("paid once", "twice"), usage_error);
  }
  SUBCASE("a detached actor") {
    system.spawn([](self_ptr self) { self->spawn<caf::detached>([](self_ptr) {}); });
    CHECK(first_violation(cluster).ends_with("has spawned a blocking or detached actor"));
  }
  SUBCASE("a lazy actor is none") {
    caf::actor lazy;
    system.spawn([&](self_ptr self) { lazy = self->spawn<caf::lazy_init>(thrower); });
    CHECK(first_violation(cluster) == "");
    tell(lazy, 1);
    CHECK(first_violation(cluster).starts_with("actors do not throw: thrower#"));
  }
  SUBCASE("a request of a scoped actor") {
    const caf::scoped_actor blocking(system);
    CHECK(!ask(blocking, cluster.gateway<typed_handle<counter>>(first), total{}).get());
    CHECK(first_violation(cluster).c_str() == Contains("caf::scoped_actor"));
  }
  SUBCASE("a thread") {
    const auto target = system.spawn(thrower);
    cluster.run_for(1s);
    std::jthread([&] { tell(target, 1); }).join();
    CHECK(first_violation(cluster).c_str() == Contains("another thread"));
  }
  SUBCASE("a gateway of another type") { CHECK_THROWS_AS(cluster.gateway<caf::actor>(first), usage_error); }
}

TEST_CASE("own actors: an exception of on_start is a violation, and course replicas have none") {
  const auto refuse = [](caf::actor_system&, const node_handle&) { throw std::runtime_error("no port"); };
  test_cluster cluster({.replicas = 1, .on_start = refuse});
  CHECK(first_violation(cluster) == "actors do not throw: on_start of 0000: no port");
  CHECK_THROWS_AS(test_cluster({.wire = wire_format::course_json, .on_start = refuse}), usage_error);
}

caf::behavior greeter(self_ptr self) {
  return {[=](const greeting& hello) { send(self, hello.reply_to, 2); }, [](std::int64_t) {}};
}

std::string traced_run(const std::string& file) {
  {
    typed_cluster<counter> cluster({.seed = 5, .trace_file = file, .on_start = spawn_adder});
    cluster.elect();
    ask_from_client(cluster, cluster.gateway<caf::actor>(second), 41);
    cluster.run_for(1s);
    tell(cluster.actor_system().spawn(greeter), greeting{"a\nb", cluster.gateway<caf::actor>(first)});
    cluster.run_for(1s);
  }
  return test::file_contents(file);
}

TEST_CASE("own actors: a trace has their messages and causes, and is the same beside other clusters") {
  const test::temp_directory files, other_files;
  std::string beside;
  std::jthread other([&] { beside = traced_run(other_files / "run.jsonl"); });
  const auto trace = traced_run(files / "run.jsonl");
  other.join();
  CHECK((trace == beside));
  CHECK(trace.contains(R"("type":"greeting","text":"greeting{text: \"a\\nb\", reply_to: actor#)"));

  const auto field = [](std::string_view line, const std::string& name) {
    const auto at = line.find('"' + name + "\":");
    const auto rest = at == line.npos ? "" : line.substr(at + name.size() + 3);
    return std::string(rest.substr(0, rest.find_first_of(",}#")));
  };
  std::map<std::string, std::string> records;
  std::string last;
  std::istringstream lines(trace);
  for (std::string line; std::getline(lines, line);) {
    records[field(line, "id")] = line;
    if (field(line, "kind") == R"("response")" && field(line, "replica") == R"("C000")")
      last = line;
  }
  std::vector<std::string> path;
  for (; !last.empty(); last = field(last, "cause").empty() ? "" : records.at(field(last, "cause")))
    if (field(last, "event") == R"("actor")")
      path.push_back(field(last, "kind") + field(last, "to") + field(last, "type"));
  REQUIRE(path.size() >= 2);
  CHECK(path[0] == R"("response""actor"value")");
  CHECK(path[1] == R"("response""adder"reply")");
  CHECK(std::ranges::contains(path, R"("request""node_handle"add")"));
  CHECK(std::ranges::contains(path, R"("request""adder"value")"));
}

TEST_CASE("own actors: a trace shows a late response, and the request behind a crash's error") {
  const test::temp_directory files;
  {
    typed_cluster<counter> cluster({.trace_file = files / "run.jsonl", .on_start = spawn_adder});
    const auto gateway = cluster.gateway<caf::actor>(first);
    cluster.elect();
    const auto impatient = cluster.actor_system().spawn([&](self_ptr self) -> caf::behavior {
      request(self, gateway, 1us, 1).then([](std::int64_t) {}, [](caf::error&) {});
      return {[](std::int32_t) {}};
    });
    cluster.run_for(1s);
    cluster.pause(first);
    ask_from_client(cluster, gateway, 2);
    cluster.run_for(1s);
    cluster.crash(first);
    cluster.run_for(1s);
  }
  std::vector<std::string> late, errors;
  std::istringstream lines(test::file_contents(files / "run.jsonl"));
  for (std::string line; std::getline(lines, line);)
    if (line.contains(R"("kind":"late")"))
      late.push_back(line);
    else if (line.contains(R"("from":"crash")"))
      errors.push_back(line);
  CHECK(late.size() == 1);
  REQUIRE(errors.size() == 1);
  CHECK(errors[0].contains(R"("cause":)"));
}

} // namespace own_actors::scheduler_test
