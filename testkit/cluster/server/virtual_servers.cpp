#include "testkit/cluster/server/virtual_servers.hpp"

#include "actors/log_store/memory_storage.hpp"
#include "actors/network/redis/connection.hpp"
#include "actors/runtime/loop_scheduler.hpp"
#include "actors/server.hpp"
#include "protocol/validation.hpp"
#include "store/commands.hpp"
#include "store/keyspace.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace troupe::testkit {

namespace {

constexpr std::uint64_t link_rng_stream = 302;

std::uint64_t parse_number(std::string_view text) {
  std::uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return value;
}

} // namespace

/// In-memory storage with sync latency.
class virtual_servers::simulated_disk : public actors::storage {
 public:
  explicit simulated_disk(duration sync_latency) : sync_latency_(sync_latency) {}

  void set_latency(duration latency) { sync_latency_ = latency; }

  raft::stored_state load() override { return durable_.load(); }
  void apply(raft::storage_write write) override { unsynced_.push_back(std::move(write)); }
  std::optional<actors::sync_result> sync(sync_callback on_done) override {
    syncing_ = unsynced_.size();
    on_done_ = std::move(on_done);
    return std::nullopt;
  }

  /// The completion time of the pending sync, or `never`.
  instant busy_until(instant now) {
    if (!on_done_)
      return never;
    if (done_at_ == never)
      done_at_ = now + sync_latency_;
    return done_at_;
  }
  void complete_sync() {
    done_at_ = never;
    for (std::size_t n = 0; n < syncing_; ++n)
      durable_.apply(unsynced_[n]);
    unsynced_.erase(unsynced_.begin(), unsynced_.begin() + static_cast<std::ptrdiff_t>(syncing_));
    std::exchange(on_done_, nullptr)({});
  }
  void lose_power(std::size_t surviving_entries) {
    for (auto write = unsynced_.begin(); write != unsynced_.end() && surviving_entries > 0; ++write) {
      if (write->entries.size() > surviving_entries) {
        write->entries.resize(surviving_entries);
        write->commit = {}; // the commit index is written last
      }
      surviving_entries -= write->entries.size();
      durable_.apply(*write);
    }
    unsynced_.clear();
    on_done_ = nullptr;
    done_at_ = never;
  }

 private:
  duration sync_latency_;
  actors::memory_storage durable_;
  std::vector<raft::storage_write> unsynced_;
  std::size_t syncing_ = 0; ///< length of the prefix of unsynced_ that the pending sync covers
  sync_callback on_done_;   ///< empty if no sync is pending
  instant done_at_ = never;
};

/// A message between nodes.
struct virtual_servers::packet {
  replica_id from, to;
  std::uint64_t incarnation; ///< the receiver's, at send time: connections do not survive a restart
  std::variant<peer_message, cluster::message> payload;
};

/// One incarnation of a node.
class virtual_servers::server : private client_port, private cluster::cluster_link, private redis::backend {
 public:
  server(virtual_servers& owner, replica_id id, simulated_disk& disk)
      : owner_(owner), id_(id), disk_(disk),
        session_(fmt::format("{}.{}/", id.value, owner.incarnations_[id])),
        redis_state_(redis::settings{.max_memory = owner.setup_.max_memory}, store::all_commands(),
                     static_cast<redis::backend&>(*this),
                     std::chrono::milliseconds(owner.wall_clock(id).ms)) {
    loop().advance_to(owner.now_);
    actors::server_setup options{.self = {id, owner.names_.at(id), {}},
                                 .initial_members = owner.initial_members(),
                                 .session = session_,
                                 .transports = {static_cast<cluster::cluster_link&>(*this), *this},
                                 .disk = &disk,
                                 .host = {},
                                 .make_state = [version = owner.versions_.at(id)] {
                                   return std::make_unique<store::keyspace>(store::string_mode::bytes,
                                                                            version);
                                 }};
    options.raft.seed = owner.setup_.seed + owner.start_count_;
    options.router.max_client_reply_batch_bytes = owner.setup_.max_client_reply_batch_bytes;
    options.router.snapshots.snapshot_after_bytes = owner.setup_.snapshot_after_bytes;
    options.after_step = [&owner](const raft::core& core, const raft::effects& effects) {
      if (auto violation = owner.raft_checker_.observe(core, effects))
        owner.violations_.push_back(std::move(*violation));
    };
    options.host.log = [&owner](actors::log_level level, const std::string& text) {
      if (level == actors::log_level::warning)
        owner.warning_log_ += text + '\n';
    };
    options.host.fatal = [&owner, id](const std::string& reason) {
      if (reason.find("removed") != reason.npos)
        owner.stopping_.insert(id);
      else
        owner.violations_.push_back("no unexpected shutdown: " + reason);
    };
    options.host.wall_clock = [&owner, id] { return owner.wall_clock(id); };
    options.host.recorder = owner.setup_.recorder;
    trace_event("start");
    server_ = std::make_unique<actors::server>(loop_.system(), loop_.system(), std::move(options));
    static_cast<store::keyspace&>(server_->state()).set_observer(redis_state_);
    owner.raft_checker_.on_start(server_->core());
  }
  ~server() override { trace_event("crash"); }

  actors::loop_scheduler& loop() { return loop_.scheduler(); }
  const actors::server& actors() const { return *server_; }

  void connect(client_number client_id) {
    const auto connection =
        std::make_shared<redis::connection>(redis_state_, "127.0.0.1:50000", "127.0.0.1:6379");
    clients_.emplace(client_id, connection);
    by_redis_id_.emplace(connection->id(), connection);
  }
  redis::connection& client(client_number client_id) { return *clients_.at(client_id); }

  void update_time() {
    redis_state_.update_time(std::chrono::duration_cast<redis::unix_micros>(owner_.now_.since_start) +
                             redis_state_.started());
  }
  std::uint64_t used_memory() override {
    return static_cast<const store::keyspace&>(server_->state()).used_bytes();
  }

  store::key_info peek_key(int database, std::string_view key) override {
    return static_cast<const store::keyspace&>(server_->state())
        .peek(static_cast<std::size_t>(database), key);
  }

  instant next_event() {
    const auto next = std::min(loop().next_timer(), disk_.busy_until(owner_.now_));
    const auto client_deadline = redis_state_.next_event();
    return client_deadline == redis::unix_micros::max()
               ? next
               : std::min(next, instant{client_deadline - redis_state_.started()});
  }
  /// Processes everything that is due at the current time.
  void run_until_idle() {
    loop().advance_to(owner_.now_);
    update_time();
    if (disk_.busy_until(owner_.now_) <= owner_.now_)
      disk_.complete_sync();
    do {
      if (!inbox_.empty())
        server_->receive(std::exchange(inbox_, {}));
      loop().run_jobs();
      redis_state_.run_deferred();
    } while (!inbox_.empty());
  }
  /// Like the real peer transport, responds to a removed node with a removed_notice.
  void receive(packet message) {
    const auto& router = server_->router();
    const auto peers = router.contacts();
    const bool is_peer =
        std::any_of(peers.begin(), peers.end(), [&](const auto& peer) { return peer.id == message.from; });
    if (!is_peer && router.cluster().was_removed(message.from))
      return owner_.transmit(
          {id_, message.from, 0, cluster::removed_notice{"it was removed from its cluster"}});
    if (auto* raft_message = std::get_if<peer_message>(&message.payload))
      server_->receive(raft::received{message.from, std::move(*raft_message)});
    else
      server_->receive(message.from, std::move(std::get<cluster::message>(message.payload)));
  }

 private:
  void submit(redis::connection& from, redis::request incoming) override {
    client_request request{{session_ + std::to_string(from.id()), std::to_string(incoming.ticket)},
                           std::move(incoming.command)};
    owner_.observation_index_.emplace(request.id, owner_.observations_.size());
    owner_.observations_.push_back(
        {.id = request.id, .command = request.command, .call_time = ++owner_.logical_clock_, .reply = {}});
    inbox_.push_back(std::move(request));
  }
  void start_trace(redis::connection& from, std::uint64_t ticket, std::chrono::seconds) override {
    from.on_reply(ticket, "-ERR tracing is controlled by the test\r\n");
  }
  void wake(redis::connection&) override {}
  std::optional<redis::unix_micros> cluster_time() override {
    return server_->router().unix_time(owner_.now_);
  }
  redis::node_stats get_stats() override { return {}; }
  redis::cluster_status get_cluster_status() override {
    redis::cluster_status status;
    status.last_id = to_string(server_->router().cluster().last_id());
    return status;
  }

  void send_reply(client_reply reply) override {
    const auto id = std::visit([](const auto& alternative) { return alternative.id; }, reply);
    std::string text;
    if (auto* ok = std::get_if<client_ok>(&reply)) {
      auto& observation = owner_.observations_[owner_.observation_index_.at(id)];
      observation.return_time = ++owner_.logical_clock_;
      observation.reply = text = ok->result;
    } else {
      text = fmt::format("-{}\r\n", std::get<client_fail>(reply).reason);
      owner_.observations_[owner_.observation_index_.at(id)].has_no_effect = text.starts_with("-CLUSTERDOWN");
    }
    const auto found = by_redis_id_.find(parse_number(std::string_view(id.client).substr(session_.size())));
    if (found != by_redis_id_.end())
      found->second->on_reply(parse_number(id.mid), std::move(text));
  }

  void send(replica_id to, peer_message message) override {
    if (const auto error = validate_message(message); !error.empty())
      owner_.violations_.push_back(fmt::format("peer messages pass validation: {}", error));
    owner_.transmit({id_, to, 0, std::move(message)});
  }
  void send(replica_id to, cluster::message message) override {
    owner_.transmit({id_, to, 0, std::move(message)});
  }
  void set_peers(const std::vector<cluster::peer_info>&) override {}

  void trace_event(std::string_view event) {
    if (owner_.setup_.recorder)
      owner_.setup_.recorder->record_event(event, to_string(id_), "", owner_.now_);
  }

  virtual_servers& owner_;
  replica_id id_;
  simulated_disk& disk_;
  std::string session_;
  redis::server_state redis_state_;
  std::map<client_number, std::shared_ptr<redis::connection>> clients_;
  std::map<std::uint64_t, std::shared_ptr<redis::connection>> by_redis_id_; ///< by Redis client id
  std::vector<client_request> inbox_;
  actors::loop_system loop_{actors::time_source::virtual_time};
  std::unique_ptr<actors::server> server_;
};

// ---- processes

virtual_servers::virtual_servers(setup options)
    : setup_(options), rng_(options.seed, link_rng_stream), now_(actors::virtual_epoch),
      raft_checker_({initial_members(), {}}) {
  for (const auto id : initial_members()) {
    names_.emplace(id, fmt::format("server-{}", id.value));
    versions_.emplace(id, options.version);
    disks_.emplace(id, std::make_unique<simulated_disk>(options.sync_latency));
  }
}

virtual_servers::~virtual_servers() = default;

std::vector<replica_id> virtual_servers::initial_members() const {
  std::vector<replica_id> all;
  for (std::uint16_t n = 1; n <= setup_.servers; ++n)
    all.push_back({n});
  return all;
}

std::vector<replica_id> virtual_servers::running() const {
  std::vector<replica_id> all;
  for (const auto& node : servers_)
    all.push_back(node.first);
  return all;
}

bool virtual_servers::is_running(replica_id id) const { return servers_.contains(id); }

bool virtual_servers::has_full_membership(std::size_t members) const {
  return servers_.size() == members && std::all_of(servers_.begin(), servers_.end(), [=](const auto& node) {
           const auto& router = node.second->actors().router();
           const auto& all = router.cluster().members();
           return all.size() == members && std::all_of(all.begin(), all.end(), [&](const auto& member) {
                    return !member.name.empty() && router.configuration().is_voter(member.id);
                  });
         });
}

const cluster::state_checksum& virtual_servers::last_checksum(replica_id id) const {
  return servers_.at(id)->actors().router().last_checksum();
}

void virtual_servers::start() {
  for (const auto& [id, disk] : disks_)
    if (!is_running(id))
      start(id);
}

void virtual_servers::add(replica_id id, std::string name) {
  names_.emplace(id, std::move(name));
  set_version(id);
  disks_.emplace(id, std::make_unique<simulated_disk>(setup_.sync_latency));
  start(id);
}

void virtual_servers::destroy(replica_id id) {
  kill(id);
  disks_.erase(id);
}

void virtual_servers::start(replica_id id) {
  ++start_count_;
  ++incarnations_[id];
  servers_.emplace(id, std::make_unique<server>(*this, id, *disks_.at(id)));
  run_until_idle();
}

void virtual_servers::kill(replica_id id, std::size_t surviving_entries) {
  disks_.at(id)->lose_power(surviving_entries);
  servers_.erase(id);
  std::erase_if(clients_, [=](const auto& entry) { return entry.second == id; });
}

void virtual_servers::set_sync_latency(replica_id id, duration latency) {
  disks_.at(id)->set_latency(latency);
}

// ---- peer messages

void virtual_servers::transmit(packet message) {
  if (cuts_.contains({message.from, message.to}) || !is_running(message.to))
    return;
  message.incarnation = incarnations_[message.to];
  auto& last = last_arrival_[{message.from, message.to}];
  const auto latency = rng_.below(static_cast<std::uint64_t>(setup_.max_network_latency.count()));
  last = std::max(last, now_ + duration(static_cast<std::int64_t>(latency)));
  in_flight_.emplace(last, std::move(message));
}

void virtual_servers::deliver() {
  while (!in_flight_.empty() && in_flight_.begin()->first <= now_) {
    auto message = std::move(in_flight_.extract(in_flight_.begin()).mapped());
    const bool is_lost = cuts_.contains({message.from, message.to}) || !is_running(message.to) ||
                         message.incarnation != incarnations_[message.to];
    if (auto* const receiver = is_lost ? nullptr : servers_.at(message.to).get())
      receiver->receive(std::move(message));
  }
}

// ---- clients

virtual_servers::client_number virtual_servers::connect(replica_id to) {
  clients_.emplace(++last_client_, to);
  servers_.at(to)->connect(last_client_);
  return last_client_;
}

void virtual_servers::send(client_number client_id, std::string_view bytes) {
  auto& node = server_of(client_id);
  node.update_time();
  node.client(client_id).receive(bytes);
  run_until_idle();
}

std::string virtual_servers::read(client_number client_id) {
  std::string output, chunk;
  auto& client = server_of(client_id).client(client_id);
  do { // the final, empty call marks the previous chunk as sent
    client.next_output(chunk);
    output += chunk;
  } while (!chunk.empty());
  run_until_idle();
  return output;
}

bool virtual_servers::wants_input(client_number client_id) const {
  return server_of(client_id).client(client_id).wants_input();
}
std::size_t virtual_servers::client_memory(client_number client_id) const {
  return server_of(client_id).client(client_id).memory_usage();
}
bool virtual_servers::is_over_maxmemory(client_number client_id) const {
  constexpr std::uint64_t empty_store_bytes = 64;
  const auto used_bytes = std::max<std::uint64_t>(server_of(client_id).used_memory(), empty_store_bytes);
  return setup_.max_memory > 0 && used_bytes > setup_.max_memory;
}

// ---- time

void virtual_servers::run_until_idle() {
  deliver();
  for (const auto& [id, node] : servers_)
    node->run_until_idle();
  for (const auto id : std::exchange(stopping_, {})) {
    destroy(id);
    removed_.push_back(id);
  }
}

void virtual_servers::run_for(duration interval) {
  const auto end = now_ + interval;
  while (now_ < end) {
    auto next = end;
    for (const auto& [id, node] : servers_)
      next = std::min(next, node->next_event());
    if (!in_flight_.empty())
      next = std::min(next, in_flight_.begin()->first);
    ++wakeups_;
    now_ = std::max(now_ + duration(1), next);
    run_until_idle();
  }
}

// ---- verification

std::optional<replica_id> virtual_servers::majority_leader() const {
  std::map<replica_id, std::size_t> followed_by;
  for (const auto& [id, node] : servers_)
    if (const auto leader = node->actors().router().soft_state().leader;
        leader != no_replica && ++followed_by[leader] > names_.size() / 2 && is_running(leader))
      return leader;
  return std::nullopt;
}

std::vector<std::string> virtual_servers::verify() const {
  auto violations = violations_;
  cluster::cluster_state state(std::make_unique<store::keyspace>(), initial_members());
  const auto& log = raft_checker_.committed();
  for (auto& violation : replay::check(observations_, log, state))
    violations.push_back(std::move(violation));
  std::map<log_index, std::uint64_t> checksums;
  for (const auto& [id, node] : servers_) {
    const auto& router = node->actors().router();
    const auto checksum = router.cluster().checksum();
    if (checksums.emplace(router.applied(), checksum).first->second != checksum)
      violations.push_back(
          fmt::format("state machine safety: checksums differ at index {}", router.applied().value));
  }
  return violations;
}

} // namespace troupe::testkit
