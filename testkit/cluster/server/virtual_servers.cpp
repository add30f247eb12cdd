#include "testkit/cluster/server/virtual_servers.hpp"

#include "actors/log_store/memory_storage.hpp"
#include "actors/network/redis/connection.hpp"
#include "actors/runtime/loop.hpp"
#include "actors/server.hpp"
#include "protocol/contradiction.hpp"
#include "store/commands.hpp"
#include "store/keyspace.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace troupe {

namespace {

constexpr std::uint64_t for_links = 302;

std::uint64_t number_in(std::string_view text) {
  std::uint64_t n = 0;
  std::from_chars(text.data(), text.data() + text.size(), n);
  return n;
}

} // namespace

/// In-memory storage with sync latency.
class virtual_servers::slow_disk : public actors::storage {
 public:
  explicit slow_disk(duration sync_takes) : sync_takes_(sync_takes) {}

  void set_latency(duration latency) { sync_takes_ = latency; }

  raft::stored_state load() override { return kept_.load(); }
  void apply(raft::storage_write w) override { unsynced_.push_back(std::move(w)); }
  std::optional<actors::sync_end> sync(sync_hook when_done) override {
    syncing_ = unsynced_.size();
    when_done_ = std::move(when_done);
    return std::nullopt;
  }

  /// The completion time of the pending sync, or `never`.
  instant busy_until(instant now) {
    if (!when_done_)
      return never;
    if (done_at_ == never)
      done_at_ = now + sync_takes_;
    return done_at_;
  }
  void finish() {
    done_at_ = never;
    for (std::size_t n = 0; n < syncing_; ++n)
      kept_.apply(unsynced_[n]);
    unsynced_.erase(unsynced_.begin(), unsynced_.begin() + static_cast<std::ptrdiff_t>(syncing_));
    std::exchange(when_done_, nullptr)({});
  }
  void lose_power(std::size_t survivors) {
    for (auto w = unsynced_.begin(); w != unsynced_.end() && survivors > 0; ++w) {
      if (w->entries.size() > survivors) {
        w->entries.resize(survivors);
        w->commit = {}; // the commit index is written last
      }
      survivors -= w->entries.size();
      kept_.apply(*w);
    }
    unsynced_.clear();
    when_done_ = nullptr;
    done_at_ = never;
  }

 private:
  duration sync_takes_;
  actors::memory_storage kept_;
  std::vector<raft::storage_write> unsynced_;
  std::size_t syncing_ = 0; ///< length of the prefix of unsynced_ that the pending sync covers
  sync_hook when_done_;     ///< empty if no sync is pending
  instant done_at_ = never;
};

/// A message between nodes.
struct virtual_servers::parcel {
  replica_id from, to;
  std::uint64_t life; ///< the receiver's, at send time: connections do not survive a restart
  std::variant<peer_message, nodes::message> content;
};

/// One incarnation of a node.
class virtual_servers::server : private client_port, private nodes::server_link, private redis::surroundings {
 public:
  server(virtual_servers& all, replica_id id, slow_disk& disk)
      : all_(all), id_(id), disk_(disk), session_(fmt::format("{}.{}/", id.value, all.lives_of_[id])),
        protocol_(redis::settings{.max_memory = all.setup_.max_memory}, kv::all_commands(),
                  static_cast<redis::surroundings&>(*this),
                  std::chrono::milliseconds(all.wall_clock(id).ms)) {
    loop().advance_to(all.now_);
    actors::server_setup s{.self = {id, all.names_.at(id), {}},
                           .founders = all.founders(),
                           .session = session_,
                           .outside = {static_cast<nodes::server_link&>(*this), *this},
                           .disk = &disk,
                           .host = {},
                           .make_state = [known = all.programs_.at(id)] {
                             return std::make_unique<kv::keyspace>(kv::contents::bytes, known);
                           }};
    s.raft.seed = all.setup_.seed + all.lives_;
    s.router.answered_at_once_bytes = all.setup_.answered_at_once_bytes;
    s.router.saving.snapshot_after_bytes = all.setup_.snapshot_after_bytes;
    s.after_step = [&all](const raft::core& core, const raft::effects& effects) {
      if (auto broken = all.observer_.observe(core, effects))
        all.violations_.push_back(std::move(*broken));
    };
    s.host.log = [&all](actors::log_level level, const std::string& text) {
      if (level == actors::log_level::warning)
        all.warning_log_ += text + '\n';
    };
    s.host.stop = [&all, id](const std::string& why) {
      if (why.find("removed") != why.npos)
        all.ending_.insert(id);
      else
        all.violations_.push_back("no unexpected shutdown: " + why);
    };
    s.host.calendar = [&all, id] { return all.wall_clock(id); };
    s.host.recorder = all.setup_.recorder;
    note("start");
    server_ = std::make_unique<actors::server>(loop_.system(), loop_.system(), std::move(s));
    static_cast<kv::keyspace&>(server_->state()).tell(protocol_);
    all.observer_.started(server_->core());
  }
  ~server() override { note("crash"); }

  actors::loop& loop() { return loop_.scheduler(); }
  const actors::server& actors() const { return *server_; }

  void connect(client_number c) {
    const auto made = std::make_shared<redis::connection>(protocol_, "127.0.0.1:50000", "127.0.0.1:6379");
    clients_.emplace(c, made);
    by_number_.emplace(made->number(), made);
  }
  redis::connection& client(client_number c) { return *clients_.at(c); }

  void tell_time() {
    protocol_.time_is(std::chrono::duration_cast<redis::time_of_day>(all_.now_.since_start) +
                      protocol_.started());
  }
  std::uint64_t used_memory() override {
    return static_cast<const kv::keyspace&>(server_->state()).used_bytes();
  }

  kv::holding held_by(int database, std::string_view key) override {
    return static_cast<const kv::keyspace&>(server_->state())
        .held_by(static_cast<std::size_t>(database), key);
  }

  instant next_event() {
    const auto next = std::min(loop().next_timer(), disk_.busy_until(all_.now_));
    const auto of_clients = protocol_.next_event();
    return of_clients == redis::time_of_day::max()
               ? next
               : std::min(next, instant{of_clients - protocol_.started()});
  }
  /// Processes everything that is due at the current time.
  void settle() {
    loop().advance_to(all_.now_);
    tell_time();
    if (disk_.busy_until(all_.now_) <= all_.now_)
      disk_.finish();
    do {
      if (!arrived_.empty())
        server_->receive(std::exchange(arrived_, {}));
      loop().run_jobs();
      protocol_.run_deferred();
    } while (!arrived_.empty());
  }
  /// Like the real peer transport, responds to a removed node with a removed_notice.
  void receive(parcel p) {
    const auto& router = server_->router();
    const auto known = router.contacts();
    const bool is_known =
        std::any_of(known.begin(), known.end(), [&](const auto& c) { return c.id == p.from; });
    if (!is_known && router.cluster().was_removed(p.from))
      return all_.post({id_, p.from, 0, nodes::dismissal{"it was removed from its cluster"}});
    if (auto* said = std::get_if<peer_message>(&p.content))
      server_->receive(raft::received{p.from, std::move(*said)});
    else
      server_->receive(p.from, std::move(std::get<nodes::message>(p.content)));
  }

 private:
  void submit(redis::connection& from, redis::request r) override {
    client_request request{{session_ + std::to_string(from.number()), std::to_string(r.ticket)},
                           std::move(r.command)};
    all_.places_.emplace(request.id, all_.seen_.size());
    all_.seen_.push_back(
        {.id = request.id, .command = request.command, .called = ++all_.events_, .answer = {}});
    arrived_.push_back(std::move(request));
  }
  void record(redis::connection& from, std::uint64_t ticket, std::chrono::seconds) override {
    from.answer(ticket, "-ERR tracing is controlled by the test\r\n");
  }
  void wake(redis::connection&) override {}
  std::optional<redis::time_of_day> cluster_time() override { return server_->router().unix_time(all_.now_); }
  redis::facts describe() override { return {}; }
  redis::cluster_facts cluster() override {
    redis::cluster_facts f;
    f.last_id = to_string(server_->router().cluster().last_id());
    return f;
  }

  void answer(client_reply r) override {
    const auto id = std::visit([](const auto& what) { return what.id; }, r);
    std::string text;
    if (auto* ok = std::get_if<client_ok>(&r)) {
      auto& o = all_.seen_[all_.places_.at(id)];
      o.answered = ++all_.events_;
      o.answer = text = ok->answer;
    } else {
      text = fmt::format("-{}\r\n", std::get<client_fail>(r).reason);
      all_.seen_[all_.places_.at(id)].has_no_effect = text.starts_with("-CLUSTERDOWN");
    }
    const auto c = by_number_.find(number_in(std::string_view(id.client).substr(session_.size())));
    if (c != by_number_.end())
      c->second->answer(number_in(id.mid), std::move(text));
  }

  void send(replica_id to, peer_message m) override {
    if (const auto wrong = contradiction(m); !wrong.empty())
      all_.violations_.push_back(fmt::format("peer messages pass validation: {}", wrong));
    all_.post({id_, to, 0, std::move(m)});
  }
  void send(replica_id to, nodes::message m) override { all_.post({id_, to, 0, std::move(m)}); }
  void meet(const std::vector<nodes::contact>&) override {}

  void note(std::string_view event) {
    if (all_.setup_.recorder)
      all_.setup_.recorder->note(event, to_string(id_), "", all_.now_);
  }

  virtual_servers& all_;
  replica_id id_;
  slow_disk& disk_;
  std::string session_;
  redis::server protocol_;
  std::map<client_number, std::shared_ptr<redis::connection>> clients_;
  std::map<std::uint64_t, std::shared_ptr<redis::connection>> by_number_; ///< by Redis client id
  std::vector<client_request> arrived_;
  actors::loop_system loop_{actors::time_source::virtual_time};
  std::unique_ptr<actors::server> server_;
};

// ---- processes

virtual_servers::virtual_servers(setup s)
    : setup_(s), random_(s.seed, for_links), now_(actors::virtual_begin), observer_({founders(), {}}) {
  for (const auto id : founders()) {
    names_.emplace(id, fmt::format("server-{}", id.value));
    programs_.emplace(id, s.version);
    disks_.emplace(id, std::make_unique<slow_disk>(s.sync_takes));
  }
}

virtual_servers::~virtual_servers() = default;

std::vector<replica_id> virtual_servers::founders() const {
  std::vector<replica_id> all;
  for (std::uint16_t n = 1; n <= setup_.servers; ++n)
    all.push_back({n});
  return all;
}

std::vector<replica_id> virtual_servers::running() const {
  std::vector<replica_id> all;
  for (const auto& known : servers_)
    all.push_back(known.first);
  return all;
}

bool virtual_servers::runs(replica_id id) const { return servers_.contains(id); }

bool virtual_servers::is_complete(std::size_t members) const {
  return servers_.size() == members && std::all_of(servers_.begin(), servers_.end(), [=](const auto& s) {
           const auto& router = s.second->actors().router();
           const auto& all = router.cluster().members();
           return all.size() == members && std::all_of(all.begin(), all.end(), [&](const auto& m) {
                    return !m.name.empty() && router.configuration().is_voter(m.id);
                  });
         });
}

const nodes::state_digest& virtual_servers::compared(replica_id id) const {
  return servers_.at(id)->actors().router().compared();
}

void virtual_servers::start() {
  for (const auto& [id, disk] : disks_)
    if (!runs(id))
      start(id);
}

void virtual_servers::add(replica_id id, std::string name) {
  names_.emplace(id, std::move(name));
  update(id);
  disks_.emplace(id, std::make_unique<slow_disk>(setup_.sync_takes));
  start(id);
}

void virtual_servers::lose(replica_id id) {
  kill(id);
  disks_.erase(id);
}

void virtual_servers::start(replica_id id) {
  ++lives_;
  ++lives_of_[id];
  servers_.emplace(id, std::make_unique<server>(*this, id, *disks_.at(id)));
  settle();
}

void virtual_servers::kill(replica_id id, std::size_t survivors) {
  disks_.at(id)->lose_power(survivors);
  servers_.erase(id);
  std::erase_if(clients_, [=](const auto& c) { return c.second == id; });
}

void virtual_servers::set_sync_latency(replica_id id, duration latency) {
  disks_.at(id)->set_latency(latency);
}

// ---- peer messages

void virtual_servers::post(parcel p) {
  if (cuts_.contains({p.from, p.to}) || !runs(p.to))
    return;
  p.life = lives_of_[p.to];
  auto& last = last_arrival_[{p.from, p.to}];
  const auto takes = random_.below(static_cast<std::uint64_t>(setup_.longest_way.count()));
  last = std::max(last, now_ + duration(static_cast<std::int64_t>(takes)));
  on_their_way_.emplace(last, std::move(p));
}

void virtual_servers::deliver() {
  while (!on_their_way_.empty() && on_their_way_.begin()->first <= now_) {
    auto p = std::move(on_their_way_.extract(on_their_way_.begin()).mapped());
    const bool is_lost = cuts_.contains({p.from, p.to}) || !runs(p.to) || p.life != lives_of_[p.to];
    if (auto* const receiver = is_lost ? nullptr : servers_.at(p.to).get())
      receiver->receive(std::move(p));
  }
}

// ---- clients

virtual_servers::client_number virtual_servers::connect(replica_id to) {
  clients_.emplace(++last_client_, to);
  servers_.at(to)->connect(last_client_);
  return last_client_;
}

void virtual_servers::send(client_number c, std::string_view bytes) {
  auto& s = server_of(c);
  s.tell_time();
  s.client(c).receive(bytes);
  settle();
}

std::string virtual_servers::read(client_number c) {
  std::string all, some;
  auto& client = server_of(c).client(c);
  do { // the final, empty call marks the previous chunk as sent
    client.next_output(some);
    all += some;
  } while (!some.empty());
  settle();
  return all;
}

bool virtual_servers::wants_input(client_number c) const { return server_of(c).client(c).wants_input(); }
std::size_t virtual_servers::held_bytes(client_number c) const { return server_of(c).client(c).held_bytes(); }
bool virtual_servers::is_full(client_number c) const {
  return setup_.max_memory > 0 && server_of(c).used_memory() > setup_.max_memory;
}

// ---- time

void virtual_servers::settle() {
  deliver();
  for (const auto& [id, s] : servers_)
    s->settle();
  for (const auto id : std::exchange(ending_, {})) {
    lose(id);
    removed_.push_back(id);
  }
}

void virtual_servers::run_for(duration d) {
  const auto end = now_ + d;
  while (now_ < end) {
    auto next = end;
    for (const auto& [id, s] : servers_)
      next = std::min(next, s->next_event());
    if (!on_their_way_.empty())
      next = std::min(next, on_their_way_.begin()->first);
    ++wakeups_;
    now_ = std::max(now_ + duration(1), next);
    settle();
  }
}

// ---- verification

std::optional<replica_id> virtual_servers::leading() const {
  std::map<replica_id, std::size_t> followed_by;
  for (const auto& [id, s] : servers_)
    if (const auto leader = s->actors().router().standing().leader;
        leader != nobody && ++followed_by[leader] > names_.size() / 2 && runs(leader))
      return leader;
  return std::nullopt;
}

std::vector<std::string> virtual_servers::verify() const {
  auto all = violations_;
  nodes::cluster_state state(std::make_unique<kv::keyspace>(), founders());
  const auto& log = observer_.committed();
  for (auto& problem : replay::judge(seen_, log, state))
    all.push_back(std::move(problem));
  std::map<log_index, std::uint64_t> digests;
  for (const auto& [id, s] : servers_) {
    const auto& router = s->actors().router();
    const auto digest = router.cluster().digest();
    if (digests.emplace(router.applied(), digest).first->second != digest)
      all.push_back(
          fmt::format("state machine safety: checksums differ at index {}", router.applied().value));
  }
  return all;
}

} // namespace troupe
