#include "test/bench/in_process_cluster.hpp"

#include "actors/log_store/memory_storage.hpp"
#include "actors/network/json/codec.hpp"
#include "actors/replica.hpp"
#include "actors/runtime/loop_scheduler.hpp"
#include "test/bench/statistics.hpp"

#include <fmt/format.h>

#include <thread>
#include <utility>

namespace troupe::bench {

namespace {

constexpr std::uint16_t first_client = 0xC000;

std::string digits(std::size_t number, std::size_t count) {
  std::string text(count, '0');
  for (; count > 0; number /= 10)
    text[--count] = static_cast<char>('0' + number % 10);
  return text;
}

std::size_t number_of(std::string_view digits) {
  std::size_t number = 0;
  for (const char c : digits)
    number = 10 * number + static_cast<std::size_t>(c - '0');
  return number;
}

std::string key_of(std::size_t number, std::size_t keys) { return digits(number * 7'919 % keys, 5); }

} // namespace

constexpr std::size_t mid_digits = 10;

/// A replica with its own event loop, and inbound queues in place of a socket.
class in_process_cluster::member : peer_link, client_port {
 public:
  member(impl& owner, replica_id self, const cluster_config& config);

  void post(raft::received message) { from_peers_.push_back(std::move(message)); }
  void post(client_request request) { from_clients_.push_back(std::move(request)); }
  void poll();

  const raft::core& core() const { return replica_->core(); }
  replica_id id() const { return self_; }

 private:
  void send(replica_id to, peer_message message) override;
  void send_reply(client_reply reply) override;

  impl& owner_;
  replica_id self_;
  std::vector<raft::received> from_peers_;
  std::vector<client_request> from_clients_;
  actors::memory_storage storage_;
  actors::loop_system system_{actors::time_source::real};
  std::optional<actors::replica> replica_;
};

class in_process_cluster::impl {
 public:
  explicit impl(const cluster_config& config) : config_(config) {
    for (std::size_t i = 0; i < config.replicas; ++i)
      ids_.push_back({static_cast<std::uint16_t>(i)});
    for (const auto id : ids_)
      members_.push_back(std::make_unique<member>(*this, id, config));
    elect();
    for (std::size_t i = 0; i < config.clients; ++i)
      clients_.push_back(to_string(replica_id{static_cast<std::uint16_t>(first_client + i)}));
  }

  void send_request(std::size_t client, std::size_t number, bool is_put) {
    const auto key = key_of(number, config_.keys);
    members_[leader_.value]->post(client_request{{clients_[client], digits(number, mid_digits)},
                                                 is_put ? command{"SET", key, value_} : command{"GET", key}});
  }

  void poll() {
    for (const auto& node : members_)
      node->poll();
    if (!failure_.empty())
      throw bench_failed(failure_);
  }

  /// Broadcasts if `to` is `no_replica`.
  void deliver(replica_id from, replica_id to, const peer_message& message) {
    for (const auto& node : members_)
      if (node->id() == to || (to == no_replica && node->id() != from)) {
        ++messages;
        node->post({from, message});
      }
  }
  void on_reply(replica_id from, const request_id& id) {
    if (from != leader_)
      return fail("the leader changed");
    if (on_completed)
      on_completed(parse_replica_id(id.client)->value - std::size_t{first_client}, number_of(id.mid));
  }
  /// Defers the error to poll(): an exception thrown here would only terminate the calling actor.
  void fail(std::string reason) { failure_ = std::move(reason); }

  const std::vector<replica_id>& ids() const { return ids_; }

  completion_callback on_completed;
  std::uint64_t messages = 0;

 private:
  bool has_ready_leader() {
    for (const auto& node : members_) {
      const auto* leader = node->core().as_leader();
      if (!leader || node->core().commit_index() < leader->term_start)
        continue;
      leader_ = node->id();
      return true;
    }
    return false;
  }

  void elect() {
    const auto start = std::chrono::steady_clock::now();
    while (!has_ready_leader()) {
      if (seconds_since(start) > 30)
        throw bench_failed("no leader was elected");
      poll();
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }

  cluster_config config_;
  std::string value_ = std::string(config_.value_bytes, 'v');
  std::vector<replica_id> ids_;
  std::vector<std::unique_ptr<member>> members_;
  replica_id leader_;
  std::vector<std::string> clients_;
  std::string failure_;
};

in_process_cluster::member::member(impl& owner, replica_id self, const cluster_config& config)
    : owner_(owner), self_(self) {
  actors::replica_setup setup{.self = self,
                              .members = {owner.ids(), {}},
                              .transports = {*this, *this},
                              .disk = &storage_,
                              .host = {},
                              .raft = json::fit_to_transport({}, {}),
                              .router = {.snapshot_after_bytes = config.snapshot_after_bytes}};
  setup.raft.seed = self.value + 1u;
  setup.raft.startup_delay = {}; // all replicas start together
  setup.host.log = [](actors::log_level, const std::string&) {};
  setup.host.fatal = [](const std::string& reason) {
    fmt::print(stderr, "bench_throughput: fatal replica error: {}\n", reason);
    std::_Exit(1);
  };
  replica_.emplace(system_.system(), std::move(setup));
}

void in_process_cluster::member::poll() {
  system_.scheduler().fire_due_timers();
  for (auto& message : std::exchange(from_peers_, {}))
    replica_->receive(std::move(message));
  if (!from_clients_.empty())
    replica_->receive(std::exchange(from_clients_, {}));
  system_.scheduler().run_jobs();
}

void in_process_cluster::member::send(replica_id to, peer_message message) {
  owner_.deliver(self_, to, message);
}

void in_process_cluster::member::send_reply(client_reply reply) {
  if (const auto* ok = std::get_if<client_ok>(&reply))
    owner_.on_reply(self_, ok->id);
  else
    owner_.fail("a request failed");
}

in_process_cluster::in_process_cluster(const cluster_config& config)
    : impl_(std::make_unique<impl>(config)) {}
in_process_cluster::~in_process_cluster() = default;
void in_process_cluster::on_completed(completion_callback callback) {
  impl_->on_completed = std::move(callback);
}
void in_process_cluster::put(std::size_t client, std::size_t number) {
  impl_->send_request(client, number, true);
}
void in_process_cluster::get(std::size_t client, std::size_t number) {
  impl_->send_request(client, number, false);
}
void in_process_cluster::poll() { impl_->poll(); }
std::uint64_t in_process_cluster::messages() const { return impl_->messages; }

} // namespace troupe::bench
