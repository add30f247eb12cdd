// Repeatedly sends SIGKILL to one or all of three durable replicas under load. TROUPE_CYCLES sets the number
// of kills (default: 5).

#include "actors/json/simulator_codec.hpp"
#include "app/sim/child_process.hpp"
#include "app/sim/udp_socket.hpp"
#include "protocol/random_source.hpp"
#include "testkit/check/history/linearizable.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <poll.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <thread>

using namespace troupe;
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
    std::string name = (std::filesystem::temp_directory_path() / "troupe-kill-loop-XXXXXX").string();
    REQUIRE(::mkdtemp(name.data()) != nullptr);
    directory_ = name;
    for (std::uint16_t i = 0; i < 3; ++i)
      start({i});
    for (std::uint16_t i = 0; i < 8; ++i)
      clients_[{static_cast<std::uint16_t>(0xC000 + i)}] = {};
  }
  ~kill_loop() {
    replicas_.clear();
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
  }
  kill_loop(const kill_loop&) = delete;
  kill_loop& operator=(const kill_loop&) = delete;

  void run() {
    next_kill_ = 500;
    last_reply_at_ = now_ns();
    while (killed_ < cycles_ || has_pending()) {
      send_requests();
      receive_messages();
      kill_and_restart();
      REQUIRE_MESSAGE(now_ns() - last_reply_at_ < max_outage_ns, "the cluster stopped replying");
    }
  }

  const history::operations& operations() const { return operations_; }
  std::size_t killed() const { return killed_; }

 private:
  struct replica_state {
    std::unique_ptr<sim::child_process> process; ///< null while the replica is down
    std::int64_t restart_at = 0;
    std::uint16_t port = 0; ///< 0 until its hello arrives
  };
  struct client {
    std::optional<history::operation> pending;
    std::int64_t sent_at = 0;
  };

  void start(replica_id id) {
    std::vector<std::string> args{TROUPE_REPLICA,
                                  "--log-level",
                                  "error",
                                  "--data",
                                  (directory_ / to_string(id)).string(),
                                  std::to_string(socket_.port()),
                                  to_string(id)};
    for (std::uint16_t peer = 0; peer < 3; ++peer)
      if (peer != id.value)
        args.push_back(to_string(replica_id{peer}));
    replicas_[id] = {std::make_unique<sim::child_process>(args, watchdog_), 0, 0};
  }

  bool has_pending() const {
    return std::any_of(clients_.begin(), clients_.end(),
                       [](const auto& state) { return state.second.pending.has_value(); });
  }

  /// Picks a replica for a request; `no_replica` if all are down.
  replica_id pick_replica(bool prefer_leader) {
    if (prefer_leader && leader_ != no_replica && replicas_.at(leader_).port != 0)
      return leader_;
    std::vector<replica_id> alive;
    for (const auto& [id, replica] : replicas_)
      if (replica.port != 0)
        alive.push_back(id);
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
    socket_.send(replicas_.at(to).port, json::write_request(header, cmd));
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

  void receive_messages() {
    pollfd ready{socket_.descriptor(), POLLIN, 0};
    ::poll(&ready, 1, 1);
    while (const auto datagram = socket_.receive()) {
      std::string error;
      const auto envelope = json::parse_envelope(datagram->bytes, error);
      REQUIRE_MESSAGE(envelope, error);
      const auto from = replicas_.find(envelope->src);
      REQUIRE(from != replicas_.end());
      if (!from->second.process) // sent before it was killed
        continue;
      from->second.port = datagram->port;
      if (const auto state = clients_.find(envelope->dst); state != clients_.end())
        on_reply(state->first, state->second, *envelope);
      else
        for (auto& [id, replica] : replicas_)
          if (id != envelope->src && (envelope->dst == id || envelope->dst == no_replica) &&
              replica.port != 0 && envelope->kind != json::message_kind::hello)
            socket_.send(replica.port, datagram->bytes);
    }
  }

  void on_reply(replica_id id, client& state, const json::envelope& envelope) {
    leader_ = replicas_.contains(envelope.leader) ? envelope.leader : no_replica;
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
    bool all_up = true;
    for (auto& [id, replica] : replicas_) {
      if (!replica.process && now_ns() > replica.restart_at)
        start(id);
      all_up = all_up && replica.process;
      if (const auto exited = replica.process ? replica.process->exit_description() : std::nullopt) {
        const auto name = to_string(id);
        FAIL(name << ": " << *exited);
      }
    }
    if (!all_up || operations_.size() < next_kill_ || killed_ == cycles_)
      return;
    ++killed_;
    const bool kill_all = rng_.bernoulli(0.3);
    const replica_id victim{static_cast<std::uint16_t>(rng_.below(3))};
    for (auto& [id, replica] : replicas_)
      if (kill_all || id == victim)
        replica.process->signal(SIGKILL);
    for (auto& [id, replica] : replicas_)
      if (kill_all || id == victim)
        replica = {nullptr, now_ns() + static_cast<std::int64_t>(rng_.below(150)) * ns_per_ms, 0};
    next_kill_ = operations_.size() + 100 + rng_.below(2'000);
  }

  sim::watchdog watchdog_;
  sim::udp_socket socket_;
  random_source rng_;
  std::filesystem::path directory_;
  std::map<replica_id, replica_state> replicas_;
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
