// The actors of an application use real nodes. These tests are a program of their own, because TSan cannot
// follow ordinary actors of the packaged CAF.

#include "actors/node/caf_fields.hpp"
#include "actors/node/typed_handle.hpp"
#include "test/node/node_fixture.hpp"
#include "test/support/typed_shop.hpp"

#include <caf/actor_system_config.hpp>
#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>
#include <caf/event_based_actor.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/typed_event_based_actor.hpp>

namespace troupe::test::caf_handle_test {

/// Its own `inspect` takes precedence over its list of fields.
struct with_inspect {
  std::int32_t number = 0;
  TROUPE_FIELDS("with_inspect", number);
};
template <class Inspector>
auto inspect(Inspector& inspector, with_inspect& value) {
  return inspect_as(inspector, "with_inspect", value.number, [&](std::int32_t wire) {
    value.number = wire;
    return true;
  });
}

struct actor_fixture {
  template <class Handle, class... Message>
  auto request(const Handle& to, Message... message) {
    const std::chrono::milliseconds timeout(hang_timeout_ms / 2);
#if __has_include(<caf/anon_mail.hpp>)
    return self->mail(std::move(message)...).request(to, timeout);
#else
    return self->request(to, timeout, std::move(message)...);
#endif
  }
  template <class Result, class Pending>
  static Result await(Pending pending) {
    Result result;
    std::move(pending).receive([&](const Result& answer) { result = answer; },
                               [](const caf::error&) { FAIL_CHECK("CAF has given the request up"); });
    return result;
  }
  template <class Result = reply, class Handle, class... Message>
  Result ask(const Handle& to, Message... message) {
    return await<Result>(request(to, std::move(message)...));
  }

  caf::actor_system_config config;
  caf::actor_system system{config};
  caf::scoped_actor self{system};
};

/// The statuses that a listener has been sent.
struct status_log {
  status_listener spawn_listener(caf::actor_system& system) {
    const auto listen = [](status_listener::pointer, status_log* log) -> status_listener::behavior_type {
      return {[log](const node_status& status) {
        const std::lock_guard lock(log->mutex);
        log->all.push_back(status);
      }};
    };
    return system.spawn(listen, this); // see docs/installing.md#caf-versions for why it has an argument
  }
  bool ends_with(const std::function<bool(const node_status&)>& condition) {
    return eventually([&] {
      const std::lock_guard lock(mutex);
      return !all.empty() && condition(all.back());
    });
  }

  std::mutex mutex;
  std::vector<node_status> all;
};

TEST_CASE_FIXTURE(node_fixture, "an admin handle offers every call, at the leader and at a follower") {
  for (const std::size_t offset : {0U, 1U}) {
    actor_fixture app;
    const auto at = (start_all() + offset) % size;
    const auto handle = spawn_admin_handle(app.system, *nodes.at(at));
    CHECK(app.ask(node_handle(handle), command{"SET", "k", name_of(at)}).outcome == outcome::ok);
    CHECK(app.ask(handle, command{"GET", "k"}, freshness::stale).value == name_of(at));
    CHECK(app.ask(handle, command{"DEL", "k"}, freshness::stale).outcome == outcome::no_effect);
    CHECK(app.ask<node_status>(handle, node_call::status{}).members.size() == size);
    CHECK(app.ask<node_metrics>(handle, node_call::metrics{}).writes.ok > 0);
    log_index seen;
    CHECK(app.ask(handle, node_call::with_state{[&](const state_machine&, log_index index) { seen = index; }})
              .outcome == outcome::ok);
    CHECK(seen > log_index{});
    const auto file = directory / fmt::format("backup-{}", offset);
    CHECK(app.ask(handle, node_call::backup{file}).outcome == outcome::ok);
    CHECK(load_backup(file, "test", make_state).state->read({"GET", "k"}, {}) == name_of(at));
    CHECK(app.ask(handle, node_call::backup{file}).outcome == outcome::no_effect);
    CHECK(app.ask(handle, node_call::snapshot{}).outcome == outcome::ok);
    CHECK(eventually([&] { return nodes.at(at)->status().snapshot_index >= seen.value; }));
    CHECK(app.ask<state_comparison>(handle, node_call::compare_states{}).all_agree());
    const auto next = (leader() + 1) % size;
    CHECK(app.ask(handle, node_call::transfer_leadership{name_of(next)}).outcome == outcome::ok);
    CHECK(leader() == next);
    CHECK(app.ask(handle, node_call::remove_member{"x"}).outcome == outcome::no_effect);
    CHECK(app.ask(handle, node_call::with_state{}).outcome == outcome::no_effect);
  }
}

TEST_CASE_FIXTURE(node_fixture, "a listener gets each change of the status, up to the node's end") {
  status_log statuses;
  actor_fixture app;
  const auto handle = spawn_admin_handle(app.system, start(0));
  app.request(handle, node_call::watch_status{statuses.spawn_listener(app.system)})
      .receive([] {}, [](const caf::error&) { FAIL_CHECK("the handle has not taken the listener"); });
  CHECK(statuses.ends_with([](const node_status& status) { return status.phase == node_phase::founding; }));
  start_all();
  CHECK(statuses.ends_with([](const node_status& status) { return status.phase == node_phase::ready; }));
  CHECK(app.ask(handle, node_call::remove_member{"c"}).outcome == outcome::ok);
  CHECK(statuses.ends_with([](const node_status& status) { return status.members.size() == 2; }));
  nodes.at(0).reset();
  CHECK(statuses.ends_with([](const node_status& status) { return status.phase == node_phase::stopped; }));
  CHECK(app.ask(handle, command{"GET", "k"}).outcome == outcome::no_effect);
  CHECK_FALSE(app.ask<state_comparison>(handle, node_call::compare_states{}).problem.empty());
}

TEST_CASE_FIXTURE(node_fixture, "a handle that ends answers its pending requests, and its system may end") {
  for (const auto reason : {caf::exit_reason::user_shutdown, caf::exit_reason::kill}) {
    {
      actor_fixture app;
      const auto handle = spawn_admin_handle(app.system, start(0)); // it has no quorum
      auto write = app.request(handle, command{"SET", "k", "v"});
      auto comparison = app.request(handle, node_call::compare_states{});
      app.ask<node_status>(handle, node_call::status{}); // so it has taken those two
      caf::anon_send_exit(handle, reason);
      CHECK(text_of(app.await<reply>(std::move(write))) ==
            "unknown: the handle has ended before the node has answered");
      CHECK_FALSE(app.await<state_comparison>(std::move(comparison)).problem.empty());
    }
    nodes.at(0).reset(); // answers them again
  }
}

TEST_CASE_FIXTURE(node_fixture, "the function of a request that its handle has given up never runs") {
  actor_fixture app;
  const auto handle = spawn_admin_handle(app.system, start(0));
  std::atomic<bool> has_run = false;
  auto call =
      app.request(handle, node_call::with_state{[&](const state_machine&, log_index) { has_run = true; }});
  app.ask<node_status>(handle, node_call::status{});
  caf::anon_send_exit(handle, caf::exit_reason::user_shutdown);
  CHECK(app.await<reply>(std::move(call)).outcome == outcome::unknown);
  start_all();
  CHECK(execute(0, {"GET", "k"}) == ""); // reads are executed in order
  CHECK_FALSE(has_run);
}

TEST_CASE_FIXTURE(node_fixture, "a pending request keeps its handle alive") {
  actor_fixture app;
  auto write = app.request(spawn_handle(app.system, start(0)), command{"SET", "k", "v"});
  start_all();
  CHECK(app.await<reply>(std::move(write)).outcome == outcome::ok);
}

TEST_CASE_FIXTURE(node_fixture, "actors ask typed commands, and an error of CAF is a failure") {
  using namespace shop_v1;
  make_state = {};
  typed_node<shop> node(options_of(0, 1));
  actor_fixture app;
  const auto handle = spawn_admin_handle(app.system, node);
  CHECK(ask(app.self, handle, stock{"tea", 2}).get());
  CHECK(ask(app.self, handle, look{"tea"}, freshness::stale).get().value().count == 2);

  std::promise<std::string> shown;
  const auto client = [](caf::event_based_actor* self, const typed_handle<shop>& store,
                         std::promise<std::string>* out) {
    ask(self, store, buy{"tea"}).await([=, once = std::make_unique<int>()](const result_of<shop, buy>&) {
      ask(self, store, buy{"jam"}).then([=](const auto& result) { out->set_value(show(result)); });
    });
  };
  app.system.spawn(client, typed_handle<shop>(handle), &shown);
  CHECK(shown.get_future().get() == "error(sold_out)");

  const typed_node<shop> without_quorum(options_of(1));
  const auto waiting = spawn_handle(app.system, without_quorum);
  CHECK(ask(app.self, waiting, buy{"tea"}, std::chrono::milliseconds(1)).get().error().outcome ==
        outcome::unknown);
  CHECK(ask(app.self, waiting, look{"tea"}, std::chrono::milliseconds(1)).get().error().outcome ==
        outcome::no_effect);
}

TEST_CASE_FIXTURE(actor_fixture, "CAF serializes any command and reply, and refuses an unknown outcome") {
  const auto copy = [this](const auto& original, auto& result) {
#if __has_include(<caf/anon_mail.hpp>)
    caf::byte_buffer bytes;
    return caf::binary_serializer(system, bytes).apply(original) &&
           caf::binary_deserializer(system, bytes).apply(result);
#else
    std::vector<char> bytes;
    return !caf::binary_serializer(system, bytes)(original) &&
           !caf::binary_deserializer(system, bytes)(result);
#endif
  };
  const std::string binary("a\0\xFF\n", 4);
  for (const auto& original : {command{}, command{"SET", "", binary}}) {
    command result{"old"};
    CHECK(copy(original, result));
    CHECK(result == original);
  }
  reply result;
  CHECK(copy(reply{outcome::no_effect, binary, "m-1", 7}, result));
  CHECK(result.mid == "m-1");
  CHECK(result.index == 7);
  CHECK(node_fixture::text_of(result) == "no_effect: " + binary);
  CHECK_FALSE(copy(reply{static_cast<outcome>(3), ""}, result));

  shop_v1::stock without_inspect{"tea", 2};
  CHECK(caf::deep_to_string(without_inspect) == R"(stock{item: "tea", count: 2})");
  CHECK_FALSE(copy(without_inspect, without_inspect));
  with_inspect own{5}, copied;
  CHECK(copy(own, copied));
  CHECK(copied.number == 5);
}

} // namespace troupe::test::caf_handle_test
