// Repeatedly sends SIGKILL to one or all of three durable replicas under load. TROUPE_CYCLES sets the number
// of kills (default: 5).

#include "protocol/random_source.hpp"
#include "test/support/replica_processes.hpp"
#include "test/support/temp_directory.hpp"
#include "testkit/check/history/linearizable.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <chrono>
#include <cstdlib>
#include <map>

namespace troupe::test::kill_loop_test {

using namespace std::chrono_literals;

namespace {

std::int64_t now_ns() { return std::chrono::steady_clock::now().time_since_epoch().count(); }

constexpr std::int64_t ns_per_ms = 1'000'000;
constexpr std::int64_t retry_timeout_ns = 300 * ns_per_ms;
/// Far longer than any recovery takes.
constexpr std::int64_t max_outage_ns = 30'000 * ns_per_ms;

class kill_loop {
 public:
  kill_loop(std::size_t cycles, std::uint64_t seed) : rng_(seed, 1), cycles_(cycles) {
    for (std::uint16_t i = 0; i < 8; ++i)
      clients_[{static_cast<std::uint16_t>(0xC000 + i)}] = {};
  }

  void run() {
    next_kill_ = 500;
    last_reply_at_ = now_ns();
    while (killed_ < cycles_ || has_pending()) {
      send_requests();
      replicas_.poll(1, [this](const json::envelope& reply) { on_reply(reply); });
      replicas_.require_no_exit();
      kill_and_restart();
      REQUIRE_MESSAGE(now_ns() - last_reply_at_ < max_outage_ns, "the cluster stopped replying");
    }
  }

  const history::operations& operations() const { return operations_; }
  std::size_t killed() const { return killed_; }

 private:
  struct client {
    std::optional<history::operation> pending;
    std::int64_t sent_at = 0;
  };

  bool has_pending() const {
    return std::any_of(clients_.begin(), clients_.end(),
                       [](const auto& state) { return state.second.pending.has_value(); });
  }

  /// Picks a replica for a request; `no_replica` if all are down.
  replica_id pick_replica(bool prefer_leader) {
    const auto alive = replicas_.connected();
    if (prefer_leader && std::ranges::count(alive, leader_) > 0)
      return leader_;
    return alive.empty() ? no_replica : rng_.pick(alive);
  }

  void send(replica_id client_id, const history::operation& operation, replica_id to) {
    if (to == no_replica)
      return;
    clients_[client_id].sent_at = now_ns();
    const json::request_header header{client_id, to, no_replica, operation.id};
    const auto cmd = operation.kind == history::operation_kind::put
                         ? command{"SET", operation.key, operation.value}
                         : command{"GET", operation.key};
    replicas_.send_request(header, cmd);
  }

  void send_requests() {
    for (auto& [id, state] : clients_) {
      if (state.pending) {
        if (now_ns() - state.sent_at > retry_timeout_ns)
          send(id, *state.pending, pick_replica(rng_.bernoulli(0.5)));
        continue;
      }
      if (killed_ == cycles_ || rng_.bernoulli(0.5))
        continue;
      history::operation operation;
      operation.client = to_string(id);
      operation.id = fmt::format("M{}", ++request_count_);
      operation.key = fmt::format("k{}", rng_.below(4));
      if (rng_.bernoulli(0.5)) {
        operation.kind = history::operation_kind::put;
        operation.value = operation.id;
      }
      operation.call_time = now_ns();
      state.pending = operation;
      send(id, operation, pick_replica(true));
    }
  }

  void on_reply(const json::envelope& envelope) {
    const auto id = envelope.dst;
    auto& state = clients_.at(id);
    leader_ = envelope.leader;
    if (!state.pending || envelope.mid != state.pending->id)
      return;
    CHECK(envelope.kind != json::message_kind::fail);
    if (envelope.kind == json::message_kind::redirect)
      return leader_ != envelope.src ? send(id, *state.pending, pick_replica(true)) : void();
    last_reply_at_ = now_ns();
    state.pending->return_time = last_reply_at_;
    state.pending->completion = history::completion::ok;
    if (state.pending->kind == history::operation_kind::get)
      state.pending->result = envelope.value.value_or("");
    operations_.push_back(*std::exchange(state.pending, std::nullopt));
  }

  /// Restarts replicas whose downtime is over, and kills replicas when the next kill is due.
  void kill_and_restart() {
    for (auto at = restarts_.begin(); at != restarts_.end() && at->first < now_ns(); at = restarts_.erase(at))
      replicas_.start(at->second);
    if (!restarts_.empty() || operations_.size() < next_kill_ || killed_ == cycles_)
      return;
    ++killed_;
    std::vector<replica_id> victims{{0}, {1}, {2}};
    if (!rng_.bernoulli(0.3))
      victims = {rng_.pick(victims)};
    replicas_.kill(victims);
    for (const auto id : victims)
      restarts_.emplace(now_ns() + static_cast<std::int64_t>(rng_.below(150)) * ns_per_ms, id);
    next_kill_ = operations_.size() + 100 + rng_.below(2'000);
  }

  sim::watchdog watchdog_;
  temp_directory directory_;
  replica_processes replicas_{{.executable = TROUPE_REPLICA, .data = directory_.path()}, watchdog_};
  std::multimap<std::int64_t, replica_id> restarts_; ///< of the replicas that are down, by time
  random_source rng_;
  std::map<replica_id, client> clients_;
  replica_id leader_ = no_replica;
  std::size_t cycles_;
  std::size_t killed_ = 0;
  std::size_t request_count_ = 0;
  std::size_t next_kill_ = 0; ///< in completed requests
  std::int64_t last_reply_at_ = 0;
  history::operations operations_;
};

} // namespace

TEST_CASE("acknowledged writes survive killing one or all durable replicas") {
  const char* from_env = std::getenv("TROUPE_CYCLES");
  const std::size_t cycles = from_env ? std::strtoul(from_env, nullptr, 10) : 5;
  kill_loop loop(cycles, 1);
  loop.run();
  CHECK(loop.killed() == cycles);
  history::check_limits limits;
  limits.time = std::chrono::minutes(2);
  const auto result = history::check(loop.operations(), limits);
  CHECK_MESSAGE(result.verdict == history::verdict::linearizable,
                (result.counterexample ? result.counterexample->message : result.unknown_reason));
  MESSAGE(cycles << " kills, " << loop.operations().size() << " requests completed");
}

} // namespace troupe::test::kill_loop_test
