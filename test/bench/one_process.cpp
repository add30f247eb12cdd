#include "test/bench/one_process.hpp"

#include "actors/log_store/memory_storage.hpp"
#include "actors/network/json/codec.hpp"
#include "actors/replica.hpp"
#include "actors/runtime/loop.hpp"
#include "test/bench/figures.hpp"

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
  std::size_t n = 0;
  for (const char c : digits)
    n = 10 * n + static_cast<std::size_t>(c - '0');
  return n;
}

std::string key_of(std::size_t number, std::size_t keys) { return digits(number * 7'919 % keys, 5); }

} // namespace

constexpr std::size_t mid_digits = 10;

/// A replica with its own event loop, and inbound queues in place of a socket.
class replicas::member : peer_link, client_port {
 public:
  member(crew& all, replica_id self, const setting& s);

  void post(raft::received m) { from_peers_.push_back(std::move(m)); }
  void post(client_request r) { from_clients_.push_back(std::move(r)); }
  void turn();

  const raft::core& core() const { return replica_->core(); }
  replica_id id() const { return self_; }

 private:
  void send(replica_id to, peer_message m) override;
  void answer(client_reply r) override;

  crew& all_;
  replica_id self_;
  std::vector<raft::received> from_peers_;
  std::vector<client_request> from_clients_;
  actors::memory_storage storage_;
  actors::loop_system system_{actors::time_source::real};
  std::optional<actors::replica> replica_;
};

class replicas::crew {
 public:
  explicit crew(const setting& s) : setting_(s) {
    for (std::size_t i = 0; i < s.replicas; ++i)
      ids_.push_back({static_cast<std::uint16_t>(i)});
    for (const auto id : ids_)
      members_.push_back(std::make_unique<member>(*this, id, s));
    elect();
    for (std::size_t i = 0; i < s.clients; ++i)
      clients_.push_back(to_string(replica_id{static_cast<std::uint16_t>(first_client + i)}));
  }

  void ask(std::size_t client, std::size_t number, bool put) {
    const auto key = key_of(number, setting_.keys);
    members_[leader_.value]->post(client_request{{clients_[client], digits(number, mid_digits)},
                                                 put ? command{"SET", key, value_} : command{"GET", key}});
  }

  void turn() {
    for (const auto& m : members_)
      m->turn();
    if (!failure_.empty())
      throw bench_failed(failure_);
  }

  /// Broadcasts if `to` is `no_replica`.
  void carry(replica_id from, replica_id to, const peer_message& what) {
    for (const auto& m : members_)
      if (m->id() == to || (to == nobody && m->id() != from)) {
        ++messages;
        m->post({from, what});
      }
  }
  void answered(replica_id by, const request_id& id) {
    if (by != leader_)
      return fail("the leader changed");
    if (on_served)
      on_served(parse_replica_id(id.client)->value - std::size_t{first_client}, number_of(id.mid));
  }
  /// Defers the error to poll(): an exception thrown here would only terminate the calling actor.
  void fail(std::string why) { failure_ = std::move(why); }

  const std::vector<replica_id>& ids() const { return ids_; }

  served on_served;
  std::uint64_t messages = 0;

 private:
  bool is_settled() {
    for (const auto& m : members_) {
      const auto* l = m->core().as_leader();
      if (!l || m->core().commit_index() < l->term_start)
        continue;
      leader_ = m->id();
      return true;
    }
    return false;
  }

  void elect() {
    const auto begun = std::chrono::steady_clock::now();
    while (!is_settled()) {
      if (seconds_since(begun) > 30)
        throw bench_failed("no leader was elected");
      turn();
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }

  setting setting_;
  std::string value_ = std::string(setting_.value_bytes, 'v');
  std::vector<replica_id> ids_;
  std::vector<std::unique_ptr<member>> members_;
  replica_id leader_;
  std::vector<std::string> clients_;
  std::string failure_;
};

replicas::member::member(crew& all, replica_id self, const setting& s) : all_(all), self_(self) {
  actors::replica_setup setup{.self = self,
                              .members = {all.ids(), {}},
                              .outside = {*this, *this},
                              .disk = &storage_,
                              .host = {},
                              .raft = wire::fit({}, {}),
                              .router = {.snapshot_after_bytes = s.snapshot_after_bytes}};
  setup.raft.seed = self.value + 1u;
  setup.raft.start_quiet = {}; // all replicas start together
  setup.host.log = [](actors::log_level, const std::string&) {};
  setup.host.stop = [](const std::string& why) {
    fmt::print(stderr, "bench_throughput: fatal replica error: {}\n", why);
    std::_Exit(1);
  };
  replica_.emplace(system_.system(), std::move(setup));
}

void replicas::member::turn() {
  system_.scheduler().catch_up();
  for (auto& m : std::exchange(from_peers_, {}))
    replica_->receive(std::move(m));
  if (!from_clients_.empty())
    replica_->receive(std::exchange(from_clients_, {}));
  system_.scheduler().run_jobs();
}

void replicas::member::send(replica_id to, peer_message m) { all_.carry(self_, to, m); }

void replicas::member::answer(client_reply r) {
  if (const auto* ok = std::get_if<client_ok>(&r))
    all_.answered(self_, ok->id);
  else
    all_.fail("a request failed");
}

replicas::replicas(const setting& s) : crew_(std::make_unique<crew>(s)) {}
replicas::~replicas() = default;
void replicas::on_served(served s) { crew_->on_served = std::move(s); }
void replicas::put(std::size_t client, std::size_t number) { crew_->ask(client, number, true); }
void replicas::get(std::size_t client, std::size_t number) { crew_->ask(client, number, false); }
void replicas::turn() { crew_->turn(); }
std::uint64_t replicas::messages() const { return crew_->messages; }

} // namespace troupe::bench
