// Replicas in an application's actor system, on real time, with the default clock and limits.

#include "actors/disk/memory_storage.hpp"
#include "actors/replica.hpp"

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

/// ECHO returns its argument, and any other command the log time. While `is_broken`, it throws instead.
struct echo_machine : small_state_machine<echo_machine> {
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command& cmd, const apply_context& ctx) override {
    if (*is_broken)
      throw std::runtime_error("broken");
    return cmd[0] == "ECHO" ? std::string(cmd[1]) : std::to_string(ctx.time.ms);
  }
  void save(std::string&) const {}
  void load(snapshot_parser&) {}
  const std::atomic<bool>* is_broken = nullptr;
};

/// Three replicas that pass their messages directly, and whose `host.fatal` returns.
struct application {
  struct member : replica_transport {
    void send(replica_id to, peer_message message) override {
      owner->all_started.wait();
      if (is_link_broken)
        throw std::runtime_error("broken");
      for (auto& peer : owner->members)
        if (&peer != this && (to == peer.id || to == no_replica))
          peer.replica->receive(raft::received{id, message});
    }
    void send_reply(client_reply reply) override {
      if (const auto* const ok = std::get_if<client_ok>(&reply))
        owner->update([&] { owner->answers[ok->id.mid] = {this, ok->result}; });
    }
    application* owner = nullptr;
    replica_id id;
    std::atomic<bool> is_state_broken = false;
    std::atomic<bool> is_link_broken = false;
    actors::memory_storage disk;
    std::optional<actors::replica> replica;
  };
  struct answer {
    member* from = nullptr;
    std::optional<std::string> result;
  };

  application() {
    for (std::uint16_t id = 0; auto& next : members) {
      next.owner = this;
      next.id = {id++};
      next.replica.emplace(threads.system(), setup_of(next));
    }
    all_started.count_down();
  }
  ~application() { stop(); }

  actors::replica_setup setup_of(member& node) {
    return {
        .self = node.id,
        .members = {.voters = {{0}, {1}, {2}}, .learners = {}},
        .transport = node,
        .disk = &node.disk,
        .host = {.fatal = [this](const std::string& reason) { update([&] { errors.push_back(reason); }); }},
        .raft = {.election_timeout_min = 100ms,
                 .election_timeout_max = 300ms,
                 .heartbeat_interval = 20ms,
                 .startup_delay = 0ms,
                 .lease = 0ms},
        .make_state = [&node] {
          auto made = std::make_unique<echo_machine>();
          made->is_broken = &node.is_state_broken;
          return made;
        }};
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

  /// Sends the request to one replica after another, until one has executed it.
  answer execute(const std::string& mid, const command& cmd) {
    update([&] { answers.erase(mid); });
    std::size_t attempts = 0;
    await([&] { return answers.contains(mid); },
          [&] {
            members.at(attempts++ % members.size())
                .replica->receive(std::vector<client_request>{{{"client", mid}, cmd}});
          });
    const std::lock_guard lock(mutex);
    return answers.at(mid);
  }

  /// Lets `fault` hit the leader. Requires that the others go on, and that its four actors end. Returns the
  /// only fatal error.
  std::string error_after(const std::function<void(member&)>& fault) {
    auto& leader = *execute("before", {"TIME"}).from;
    const auto& registry = threads.system().registry();
    const auto running = registry.running();
    fault(leader);
    execute("meanwhile", {"TIME"});
    await([&] { return registry.running() == running - 4; });
    CHECK(execute("after", {"TIME"}).from != &leader);
    stop();
    const std::lock_guard lock(mutex);
    REQUIRE(errors.size() == 1);
    return errors.front();
  }

  std::mutex mutex; ///< guards `answers` and `errors`
  std::condition_variable changed;
  std::map<std::string, answer> answers; ///< by MID
  std::vector<std::string> errors;
  std::latch all_started{1};
  actors::threaded_system threads{2};
  std::array<member, 3> members;
};

} // namespace

TEST_CASE_FIXTURE(application, "embedded replicas: log time starts at the wall clock, and advances") {
  const auto first = std::stoll(execute("1", {"TIME"}).result.value());
  CHECK(std::chrono::abs(std::chrono::system_clock::now().time_since_epoch() -
                         std::chrono::milliseconds(first)) < hang_timeout);
  CHECK(std::stoll(execute("2", {"TIME"}).result.value()) > first);
}

TEST_CASE_FIXTURE(application,
                  "embedded replicas: a large command is accepted, and its retry gets the reply") {
  for (const std::size_t bytes : {2'000U, 100'000U}) {
    const std::string text(bytes, 'x');
    for (int attempt = 0; attempt < 2; ++attempt)
      CHECK((execute(std::to_string(bytes), {"ECHO", text}).result == text));
  }
}

TEST_CASE_FIXTURE(application, "embedded replicas: an empty command is refused") {
  CHECK_THROWS_AS(members[0].replica->receive(std::vector<client_request>(1)), std::invalid_argument);
}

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
