#include "testkit/cluster/virtual_cluster.hpp"

#include "testkit/check/history/from_command.hpp"

#include "actors/network/json/intake.hpp"
#include "actors/network/json/json_edge.hpp"
#include "protocol/invariant.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <stdexcept>
#include <utility>

namespace troupe {

namespace {

// RNG stream ids. The course simulator uses the lowest ones.
constexpr std::uint64_t for_order = 101;
constexpr std::uint64_t for_replicas = 102;

constexpr std::size_t most_replicas = 21;
/// Linux's default receive buffer size (net.core.rmem_default).
constexpr std::size_t socket_buffer_bytes = 212'992;

raft::configuration all_of(std::size_t replicas) {
  raft::configuration all;
  for (std::size_t i = 0; i < replicas; ++i)
    all.voters.push_back({static_cast<std::uint16_t>(i)});
  return all;
}

} // namespace

// ---- process components

/// The course's JSON transport. Passes each message to the checkers before encoding it, and drops all output
/// after a crash.
class virtual_cluster::replica_edge : wire::transport, public bytes_edge {
 public:
  replica_edge(virtual_cluster& cluster, replica_id id)
      : cluster_(cluster), id_(id),
        json_(wire::codec(cluster.directory_of(id), cluster.setup_.transport), *this,
              [this](const std::string& text) { cluster_.hear(id_, actors::log_level::warning, text); }) {}

  void send(replica_id to, peer_message m) override {
    if (open)
      cluster_.judge_message(cluster_.find(id_), to, m);
    json_.send(to, std::move(m));
  }
  void answer(client_reply r) override {
    if (open)
      cluster_.judges_.requests.answered(cluster_.view_of(cluster_.find(id_), cluster_.core(id_)), r);
    json_.answer(std::move(r));
  }
  heard understand(std::string_view bytes) override {
    auto message = json_.understand(bytes);
    if (open)
      cluster_.judges_.requests.arrived(id_, message);
    return message;
  }
  void greet() override { json_.greet(); }
  void note_leader(replica_id leader) override { json_.note_leader(leader); }

  bool open = true;

 private:
  bool needs_greeting() const override { return cluster_.setup_.needs_greeting; }
  void send(std::string_view message) override {
    if (open && cluster_.on_send_)
      cluster_.on_send_(id_, message);
  }

  virtual_cluster& cluster_;
  replica_id id_;
  wire::json_edge json_;
};

/// The volatile part of a replica's storage. Writes that are unsynced at a crash may or may not survive.
class virtual_cluster::replica_storage : public actors::storage {
 public:
  replica_storage(virtual_cluster& cluster, member& m) : cluster_(cluster), member_(m) {}

  raft::stored_state load() override {
    return member_.disk ? cluster_.open_disk(member_, log_) : member_.storage.load();
  }
  void apply(raft::storage_write w) override {
    if (!open)
      return;
    if (log_)
      log_->apply(w);
    member_.unsynced.push_back(std::move(w));
  }
  std::optional<actors::sync_end> sync(sync_hook when_done) override {
    when_done_ = std::move(when_done);
    if (open && member_.fault == member::write_fault::next_fails) {
      member_.fault = member::write_fault::has_failed;
      return actors::sync_end{"No space left on device"};
    }
    try {
      if (open && log_)
        log_->store(log_->take_batch());
    } catch (const disk::disk_error& error) {
      return actors::sync_end{error.what()};
    }
    if (!open || (member_.disk && member_.disk->is_interrupted()))
      return std::nullopt; // the process has crashed, so the sync never completes
    for (auto& w : std::exchange(member_.unsynced, {}))
      member_.storage.apply(std::move(w));
    if (has_draft())
      cluster_.write_draft_later(member_);
    return actors::sync_end{};
  }

  bool has_draft() const { return open && log_ && log_->has_draft(); }
  void write_draft() {
    try {
      log_->write_draft();
    } catch (const disk::disk_error& error) {
      when_done_({error.what()});
    }
  }
  bool open = true;

 private:
  virtual_cluster& cluster_;
  member& member_;
  std::optional<disk::disk_log> log_;
  sync_hook when_done_; ///< from the latest sync
};

/// One incarnation of a replica.
struct virtual_cluster::life {
  life(virtual_cluster& cluster, member& m) : edge(cluster, m.id), storage(cluster, m) {
    replica.emplace(cluster.system_->system(), cluster.make_setup(m, *this));
  }
  replica_edge edge;
  replica_storage storage;
  std::optional<actors::replica> replica;
};

virtual_cluster::virtual_cluster(virtual_cluster_setup setup)
    : setup_(std::move(setup)), order_(setup_.seed, for_order), seeds_(setup_.seed, for_replicas),
      observer_(setup_.members.value_or(all_of(setup_.replicas)), setup_.committed), judges_(make_judges()),
      system_(std::make_unique<actors::loop_system>(actors::time_source::virtual_time)),
      members_(setup_.replicas) {
  if (setup_.replicas == 0 || setup_.replicas > most_replicas)
    throw std::invalid_argument(fmt::format("a cluster must have 1 to {} replicas", most_replicas));
  if (setup_.stored.size() > members_.size() || setup_.clock_rates.size() > members_.size() ||
      setup_.clock_offsets.size() > members_.size())
    throw std::invalid_argument("more logs or clocks than replicas");
  for (std::size_t i = 0; i < members_.size(); ++i) {
    auto& m = members_[i];
    m.id = {static_cast<std::uint16_t>(i)};
    ids_.push_back(m.id);
    m.storage_takes = setup_.storage_takes;
    if (i < setup_.clock_rates.size())
      m.clock.set_rate(setup_.clock_rates[i], now());
    if (i < setup_.clock_offsets.size())
      m.clock.jump(setup_.clock_offsets[i], now());
    if (i < setup_.stored.size()) {
      const auto& s = setup_.stored[i];
      m.storage.apply({s.hard_state, s.snapshot, std::nullopt, s.entries, s.commit});
    }
  }
  for (auto& m : members_)
    give_disk(m);
}

virtual_cluster::~virtual_cluster() {
  for (auto id : ids_)
    crash(id);
}

wire::directory virtual_cluster::directory_of(replica_id self) const {
  std::vector<std::string> peers;
  for (auto id : ids_)
    if (id != self)
      peers.push_back(to_string(id));
  return {to_string(self), peers};
}

actors::replica_setup virtual_cluster::make_setup(member& m, life& l) {
  auto raft = wire::fit(setup_.raft, setup_.transport);
  raft.seed = seeds_.below(UINT64_MAX);
  const auto id = m.id;
  actors::host host{[this, id](actors::log_level level, const std::string& text) { hear(id, level, text); },
                    [this, id, &l](const std::string& why) {
                      const auto& ended = find(id);
                      if (ended.disk ? !ended.disk->has_failed()
                                     : ended.fault != member::write_fault::has_failed)
                        violate(fmt::format("no unexpected shutdown: {}: {}", to_string(id), why));
                      l.edge.open = l.storage.open = false;
                      crash_soon(id);
                    },
                    &m.clock, setup_.recorder, id};
  return {.self = id,
          .members = setup_.members.value_or(raft::configuration{ids_, {}}),
          .outside = l.edge,
          .disk = &l.storage,
          .host = std::move(host),
          .raft = std::move(raft),
          .router = setup_.router,
          .after_step = [this, &m](const raft::core& c, const raft::effects& e) { after_step(m, c, e); },
          .make_state = setup_.make_state};
}

void virtual_cluster::after_step(member& m, const raft::core& c, const raft::effects& e) {
  ++steps_;
  judge_step(m, c, e);
  if (e.refused_input && on_refusal_)
    on_refusal_(m.id, *e.refused_input);
  if (m.clock_jumped && e.next_deadline != never)
    at(m.clock.when_shown(e.next_deadline), [this, &m] { wake(m); });
  if (!e.write.empty())
    store_later(m);
}

void virtual_cluster::hear(replica_id who, actors::log_level level, const std::string& text) {
  if (on_log_)
    on_log_(who, level, text);
}

// ---- processes

void virtual_cluster::start(replica_id id) {
  auto& m = find(id);
  if (m.life)
    return;
  ++m.lives;
  m.drafting = false;
  try {
    m.life = std::make_unique<life>(*this, m);
    if (m.disk && m.disk->is_interrupted())
      m.life->edge.open = m.life->storage.open = false;
  } catch (const disk::disk_error& error) {
    note("refuse", id, error.what());
    if (m.disk->has_failed())
      return m.disk->lose_power();
    if (const auto mend = std::exchange(m.mend_bit, nullptr)) {
      mend();
      return start(id);
    }
    m.storage = {}; // avoids follow-up violations about the lost data
    return violate(fmt::format("restart succeeds: {}: {}", to_string(id), error.what()));
  } catch (const broken_invariant& broken) {
    return violate(fmt::format("restart succeeds: {}: {}", to_string(id), broken.what()));
  }
  m.storing = false;
  judge_start(m);
  m.mend_bit = nullptr; // any flipped bit was in obsolete data
  note("start", id);
  hold_storage(m);
  settle();
}

void virtual_cluster::start_all() {
  for (auto id : ids_)
    start(id);
}

void virtual_cluster::crash(replica_id id) {
  auto& m = find(id);
  if (!m.life)
    return;
  note("crash", id);
  m.life->edge.open = m.life->storage.open = false;
  countdowns_ -= m.countdowns.size();
  m.countdowns.clear();
  m.life->replica->stop();
  m.paused = false;
  system_->scheduler().release(m.life->replica->actors());
  settle();
  m.life.reset();
  m.disk ? m.disk->lose_power() : m.unsynced.clear();
  m.fault = member::write_fault::none;
  m.buffer.clear();
  m.buffered_bytes = 0;
  judges_.leases.ended(id);
}

/// Crashes a replica from inside one of its actors, which cannot destroy the process. Output stops
/// immediately. The deferred crash is skipped if the replica has restarted in the meantime.
void virtual_cluster::crash_soon(replica_id id) {
  if (auto& now_alive = find(id).life)
    now_alive->edge.open = now_alive->storage.open = false;
  at(now(), [this, id, life = find(id).lives] {
    if (find(id).lives == life)
      crash(id);
  });
}

void virtual_cluster::wipe(replica_id id) {
  auto& m = find(id);
  require(m.life == nullptr, "cannot wipe {} while it is running", to_string(id));
  m.storage = {};
  m.unsynced.clear();
  give_disk(m);
}

void virtual_cluster::pause(replica_id id) {
  auto& m = find(id);
  if (!m.life || std::exchange(m.paused, true))
    return;
  note("pause", id);
  system_->scheduler().hold(m.life->replica->actors());
}

void virtual_cluster::resume(replica_id id) {
  auto& m = find(id);
  if (!std::exchange(m.paused, false))
    return;
  note("resume", id);
  system_->scheduler().release(m.life->replica->actors());
  settle(); // a resumed process handles its timers before it reads its socket
  while (m.life && !m.paused && !m.buffer.empty()) {
    for (std::size_t i = 0; i < net::intake::messages_per_turn && !m.buffer.empty(); ++i) {
      const trace::within arrival(m.buffer.front().second);
      m.life->replica->receive(std::move(m.buffer.front().first));
      m.buffer.pop_front();
    }
    settle();
  }
  m.buffered_bytes = 0;
  hold_storage(m);
}

void virtual_cluster::after_steps(replica_id id, std::size_t steps, std::function<void()> what) {
  auto& m = find(id);
  if (!m.life)
    return;
  m.countdowns.push_back({std::max<std::size_t>(steps, 1), std::move(what)});
  ++countdowns_;
}

// ---- storage. Latency is simulated by suspending the log store actor.

namespace {

caf::actor log_store_of(const actors::replica& r) { return caf::actor_cast<caf::actor>(r.rooms().log_store); }

} // namespace

void virtual_cluster::set_storage_delay(replica_id id, duration d) {
  auto& m = find(id);
  if (std::exchange(m.storage_takes, d) > d)
    store(m); // pending writes must not keep the old, higher latency
  hold_storage(m);
  store_later(m);
}

void virtual_cluster::hold_storage(member& m) {
  if (m.life && !m.paused && m.storage_takes > duration::zero())
    system_->scheduler().hold({log_store_of(*m.life->replica)});
}

void virtual_cluster::store_later(member& m) {
  if (m.storage_takes == duration::zero() || std::exchange(m.storing, true))
    return;
  at(now() + m.storage_takes, [this, &m, life = m.lives] {
    if (m.lives == life)
      store(m);
  });
}

/// Completes all pending writes as one batch.
void virtual_cluster::store(member& m) {
  m.storing = false;
  if (!m.life || m.paused) // `resume` completes the writes of a paused replica
    return;
  system_->scheduler().release({log_store_of(*m.life->replica)});
  settle();
  hold_storage(m);
}

/// Simulates the disk thread, which writes snapshot chunks while it is idle.
void virtual_cluster::write_draft_later(member& m) {
  constexpr duration piece_takes = std::chrono::milliseconds(10);
  if (std::exchange(m.drafting, true))
    return;
  at(now() + piece_takes + m.storage_takes, [this, &m, life = m.lives] {
    if (m.lives != life || !m.life)
      return;
    m.drafting = false;
    auto& storage = m.life->storage;
    if (!m.paused && storage.has_draft())
      storage.write_draft();
    if (m.disk->has_failed())
      return store(m); // lets the log store handle the error
    if (storage.has_draft())
      write_draft_later(m);
  });
}

void virtual_cluster::transfer(replica_id from, replica_id to) {
  if (auto& m = find(from); m.life) {
    caf::anon_send(m.life->replica->rooms().raft, actors::hand_over{to});
    settle();
  }
}

void virtual_cluster::reconfigure(replica_id at, raft::configuration to) {
  if (auto& m = find(at); m.life) {
    caf::anon_send(m.life->replica->rooms().raft, actors::reconfigure{std::move(to)});
    settle();
  }
}

void virtual_cluster::set_clock_rate(replica_id id, std::int64_t rate) {
  find(id).clock.set_rate(rate, now());
}

void virtual_cluster::advance_clock(replica_id id, duration d) {
  auto& m = find(id);
  m.clock.jump(d, now());
  m.clock_jumped = true;
  wake(m);
  settle();
}

void virtual_cluster::wake(member& m) {
  if (m.life)
    caf::anon_send(m.life->replica->rooms().raft, actors::wake{never});
}

// ---- message delivery

void virtual_cluster::deliver(replica_id to, std::string bytes, instant when) {
  at(when, [this, to, bytes = std::move(bytes)]() mutable {
    auto& m = find(to);
    if (!m.life)
      return note_lost(to, bytes, "dead");
    if (!m.paused)
      return m.life->replica->receive(std::move(bytes));
    if (m.buffered_bytes + bytes.size() > socket_buffer_bytes)
      return note_lost(to, bytes, "full");
    m.buffered_bytes += bytes.size();
    m.buffer.emplace_back(std::move(bytes), trace::current);
  });
}

/// Breaks a livelock: actors that never become idle would keep virtual time from advancing.
void virtual_cluster::stop_all() {
  violate(fmt::format("no livelock: stopping all replicas after {} actor steps without time advancing",
                      jobs_in_moment_));
  for (auto& m : members_) {
    if (!m.life)
      continue;
    m.life->replica->stop();
    crash_soon(m.id);
  }
}

// ---- inspection

const actors::replica* virtual_cluster::find_replica(const member& m) const {
  return m.life && m.life->replica ? &*m.life->replica : nullptr;
}

const actors::replica& virtual_cluster::life_of(replica_id id) const {
  const auto& m = find(id);
  require(m.life != nullptr, "{} is not running", to_string(id));
  return *m.life->replica;
}

std::string virtual_cluster::value(replica_id id, std::string_view key) const {
  return std::string(history::text_in(state(id).read({"GET", key}, {})).value_or(""));
}

std::optional<replica_id> virtual_cluster::leader() const {
  std::optional<replica_id> found;
  for (auto id : ids_)
    if (running(id) && core(id).role() == raft::role_kind::leader &&
        (!found || core(id).term() > core(*found).term()))
      found = id;
  return found;
}

// ---- tracing

void virtual_cluster::note(std::string_view event, replica_id who, std::string_view text) {
  if (setup_.recorder)
    setup_.recorder->note(event, who == nobody ? std::string() : to_string(who), text, now());
}

/// Records a message that was dropped at its destination.
void virtual_cluster::note_lost(replica_id to, std::string_view bytes, std::string_view fate) {
  if (!setup_.recorder)
    return;
  setup_.recorder->note({trace::glance(bytes, "src"), to_string(to), fate, trace::glance(bytes, "type"),
                         trace::glance(bytes, "MID"), bytes.size()},
                        now());
}

} // namespace troupe
