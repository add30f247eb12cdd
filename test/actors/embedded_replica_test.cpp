// Replicas in an actor system that outlives them, on real time: how they end after a failure.

#include "actors/disk/memory_storage.hpp"
#include "test/support/json_setup.hpp"

#include <caf/actor_registry.hpp>
#include <doctest/doctest.h>

#include <array>
#include <condition_variable>
#include <latch>
#include <map>
#include <mutex>
#include <stdexcept>

namespace troupe::test::embedded_replica_test {

using namespace std::chrono_literals;

namespace {

constexpr auto hang_timeout = 30s;

/// Replies with nothing. While `is_broken`, it throws instead.
struct fragile_machine : small_state_machine<fragile_machine> {
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command&, const apply_context&) override {
    if (*is_broken)
      throw std::runtime_error("broken");
    return "";
  }
  void save(std::string&) const {}
  void load(snapshot_parser&) {}
  const std::atomic<bool>* is_broken = nullptr;
};

/// Three replicas that pass their messages directly, and whose `host.fatal` returns.
struct application {
  struct member : json::transport {
    void send(std::string_view message) override {
      owner->all_started.wait();
      if (is_link_broken)
        throw std::runtime_error("broken");
      const auto to = field_of(message, "dst");
      if (field_of(message, "type") == "ok")
        owner->update([&] { owner->answered_by[field_of(message, "MID")] = this; });
      for (auto& peer : owner->members)
        if (&peer != this && (to == peer.id || to == "FFFF"))
          peer.replica->receive(std::string(message));
    }
    bool needs_hello() const override { return false; }

    application* owner = nullptr;
    std::string id;
    std::atomic<bool> is_state_broken = false;
    std::atomic<bool> is_link_broken = false;
    actors::memory_storage disk;
    std::optional<json_setup> endpoint;
    std::optional<actors::replica> replica;
  };

  application() {
    for (std::uint16_t id = 0; auto& next : members) {
      next.owner = this;
      next.id = to_string(replica_id{id++});
      next.replica.emplace(threads.system(), setup_of(next));
    }
    all_started.count_down();
  }
  ~application() { stop(); }

  actors::replica_setup setup_of(member& node) {
    std::vector<std::string> peers{"0000", "0001", "0002"};
    std::erase(peers, node.id);
    auto setup =
        node.endpoint.emplace(node.id, peers, node)
            .setup(
                node.disk,
                {.fatal = [this](const std::string& reason) { update([&] { errors.push_back(reason); }); }},
                {.election_timeout_min = 100ms,
                 .election_timeout_max = 300ms,
                 .heartbeat_interval = 20ms,
                 .startup_delay = 0ms,
                 .lease = 0ms});
    setup.make_state = [&node] {
      auto made = std::make_unique<fragile_machine>();
      made->is_broken = &node.is_state_broken;
      return made;
    };
    return setup;
  }

  void stop() {
    for (auto& next : members)
      next.replica->stop();
    threads.system().await_all_actors_done();
  }

  void update(const std::function<void()>& change) {
    const std::lock_guard lock(mutex);
    change();
    changed.notify_all();
  }

  /// Repeats `attempt` until the condition holds.
  void await(
      const std::function<bool()>& condition, const std::function<void()>& attempt = [] {}) {
    const auto deadline = std::chrono::steady_clock::now() + hang_timeout;
    for (std::unique_lock lock(mutex); !changed.wait_for(lock, 20ms, condition); attempt())
      REQUIRE(std::chrono::steady_clock::now() < deadline);
  }

  /// Sends a write to one replica after another, and returns the one that has executed it.
  member& write(const std::string& mid) {
    std::size_t attempts = 0;
    await([&] { return answered_by.contains(mid); },
          [&] {
            auto& next = members.at(attempts++ % members.size());
            next.replica->receive(put_message(next.id, mid, "k", "v"));
          });
    const std::lock_guard lock(mutex);
    return *answered_by.at(mid);
  }

  /// Lets `fault` hit the leader. Requires that the others go on, and that its four actors end. Returns the
  /// only fatal error.
  std::string error_after(const std::function<void(member&)>& fault) {
    auto& leader = write("before");
    const auto& registry = threads.system().registry();
    const auto running = registry.running();
    fault(leader);
    write("meanwhile");
    await([&] { return registry.running() == running - 4; });
    CHECK(&write("after") != &leader);
    stop();
    const std::lock_guard lock(mutex);
    REQUIRE(errors.size() == 1);
    return errors.front();
  }

  std::mutex mutex; ///< guards `answered_by` and `errors`
  std::condition_variable changed;
  std::map<std::string, member*> answered_by; ///< by MID
  std::vector<std::string> errors;
  std::latch all_started{1};
  actors::threaded_system threads{2};
  std::array<member, 3> members;
};

} // namespace

TEST_CASE("embedded replicas: an exception stops all four actors, and another replica leads") {
  CHECK(application().error_after([](auto& leader) { leader.is_state_broken = true; }) == "router: broken");
  CHECK(application().error_after([](auto& leader) { leader.is_link_broken = true; }) == "network: broken");
}

TEST_CASE("embedded replicas: the exit of any actor stops the others, and is reported") {
  using enum actors::actor_kind;
  for (const auto kind : {network, router, raft, log_store})
    for (const auto reason : {caf::exit_reason::kill, caf::exit_reason::user_shutdown}) {
      const auto error = application().error_after(
          [&](auto& leader) { caf::anon_send_exit(leader.replica->actor(kind), reason); });
      CHECK_MESSAGE(error.find(reason == caf::exit_reason::kill ? "kill" : "user_shutdown") != error.npos,
                    error);
    }
}

} // namespace troupe::test::embedded_replica_test
