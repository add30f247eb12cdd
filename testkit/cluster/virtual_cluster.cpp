#include "testkit/cluster/virtual_cluster.hpp"

#include "testkit/check/history/from_command.hpp"

#include "actors/network/json/json_transport.hpp"
#include "actors/network/json/socket_reader.hpp"
#include "protocol/invariant.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <stdexcept>
#include <utility>

namespace troupe::testkit {

namespace {

// RNG stream ids. The course simulator uses the lowest ones.
constexpr std::uint64_t scheduler_rng_stream = 101;
constexpr std::uint64_t replica_rng_stream = 102;

constexpr std::size_t max_replicas = 21;
/// Linux's default receive buffer size (net.core.rmem_default).
constexpr std::size_t socket_buffer_bytes = 212'992;

raft::configuration all_voters(std::size_t replicas) {
  raft::configuration all;
  for (std::size_t i = 0; i < replicas; ++i)
    all.voters.push_back({static_cast<std::uint16_t>(i)});
  return all;
}

} // namespace

// ---- process components

/// The course's JSON transport. Passes each message to the checkers before encoding it, and drops all output
/// after a crash.
class virtual_cluster::replica_transport : json::transport, public datagram_transport {
 public:
  replica_transport(virtual_cluster& cluster, replica_id id)
      : cluster_(cluster), id_(id),
        json_(json::codec(cluster.directory_of(id), cluster.options_.transport), *this,
              [this](const std::string& text) { cluster_.emit_log(id_, actors::log_level::warning, text); }) {
  }

  void send(replica_id to, peer_message message) override {
    if (open)
      cluster_.check_message(cluster_.find(id_), to, message);
    json_.send(to, std::move(message));
  }
  void send_reply(client_reply reply) override {
    if (open)
      cluster_.checkers_.requests.on_reply(cluster_.view_of(cluster_.find(id_), cluster_.core(id_)), reply);
    json_.send_reply(std::move(reply));
  }
  inbound_message decode(std::string_view bytes) override {
    auto message = json_.decode(bytes);
    if (open)
      cluster_.checkers_.requests.on_receive(id_, message);
    return message;
  }
  void send_hello() override { json_.send_hello(); }
  void set_leader(replica_id leader) override { json_.set_leader(leader); }

  bool open = true;

 private:
  bool needs_hello() const override { return cluster_.options_.needs_hello; }
  void send(std::string_view message) override {
    if (open && cluster_.on_send_)
      cluster_.on_send_(id_, message);
  }

  virtual_cluster& cluster_;
  replica_id id_;
  json::json_transport json_;
};

/// The volatile part of a replica's storage. Writes that are unsynced at a crash may or may not survive.
class virtual_cluster::replica_storage : public actors::storage {
 public:
  replica_storage(virtual_cluster& cluster, node_state& node) : cluster_(cluster), node_(node) {}

  raft::stored_state load() override {
    return node_.disk ? cluster_.open_disk(node_, log_) : node_.storage.load();
  }
  void apply(raft::storage_write write) override {
    if (!open)
      return;
    if (log_)
      log_->apply(write);
    node_.unsynced.push_back(std::move(write));
  }
  std::optional<actors::sync_result> sync(sync_callback on_done) override {
    on_done_ = std::move(on_done);
    if (open && node_.fault == node_state::write_fault::next_fails) {
      node_.fault = node_state::write_fault::has_failed;
      return actors::sync_result{"No space left on device"};
    }
    try {
      if (open && log_)
        log_->write_batch(log_->take_batch());
    } catch (const disk::disk_error& error) {
      return actors::sync_result{error.what()};
    }
    if (!open || (node_.disk && node_.disk->is_interrupted()))
      return std::nullopt; // the process has crashed, so the sync never completes
    for (auto& write : std::exchange(node_.unsynced, {}))
      node_.storage.apply(std::move(write));
    if (has_pending_snapshot())
      cluster_.schedule_snapshot_write(node_);
    return actors::sync_result{};
  }

  bool has_pending_snapshot() const { return open && log_ && log_->has_pending_snapshot(); }
  void write_snapshot_chunk() {
    try {
      log_->write_snapshot_step();
    } catch (const disk::disk_error& error) {
      on_done_({error.what()});
    }
  }
  bool open = true;

 private:
  virtual_cluster& cluster_;
  node_state& node_;
  std::optional<disk::disk_log> log_;
  sync_callback on_done_; ///< from the latest sync
};

/// One incarnation of a replica.
struct virtual_cluster::replica_process {
  replica_process(virtual_cluster& cluster, node_state& node)
      : transport(cluster, node.id), storage(cluster, node) {
    replica.emplace(cluster.system_->system(), cluster.make_setup(node, *this));
  }
  replica_transport transport;
  replica_storage storage;
  std::optional<actors::replica> replica;
};

virtual_cluster::virtual_cluster(virtual_cluster_options options)
    : options_(std::move(options)), scheduler_rng_(options_.seed, scheduler_rng_stream),
      seed_rng_(options_.seed, replica_rng_stream),
      raft_checker_(options_.members.value_or(all_voters(options_.replicas)), options_.committed),
      checkers_(make_checkers()),
      system_(std::make_unique<actors::loop_system>(actors::time_source::virtual_time)),
      nodes_(options_.replicas) {
  if (options_.replicas == 0 || options_.replicas > max_replicas)
    throw std::invalid_argument(fmt::format("a cluster must have 1 to {} replicas", max_replicas));
  if (options_.stored.size() > nodes_.size() || options_.clock_rates.size() > nodes_.size() ||
      options_.clock_offsets.size() > nodes_.size())
    throw std::invalid_argument("more logs or clocks than replicas");
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    auto& node = nodes_[i];
    node.id = {static_cast<std::uint16_t>(i)};
    ids_.push_back(node.id);
    node.storage_latency = options_.storage_latency;
    if (i < options_.clock_rates.size())
      node.clock.set_rate(options_.clock_rates[i], now());
    if (i < options_.clock_offsets.size())
      node.clock.jump(options_.clock_offsets[i], now());
    if (i < options_.stored.size()) {
      const auto& state = options_.stored[i];
      node.storage.apply({state.hard_state, state.snapshot, std::nullopt, state.entries, state.commit});
    }
  }
  for (auto& node : nodes_)
    create_disk(node);
}

virtual_cluster::~virtual_cluster() {
  for (auto id : ids_)
    crash(id);
}

json::directory virtual_cluster::directory_of(replica_id self) const {
  std::vector<std::string> peers;
  for (auto id : ids_)
    if (id != self)
      peers.push_back(to_string(id));
  return {to_string(self), peers};
}

actors::replica_setup virtual_cluster::make_setup(node_state& node, replica_process& proc) {
  auto raft = json::fit_to_transport(options_.raft, options_.transport);
  raft.seed = seed_rng_.below(UINT64_MAX);
  const auto id = node.id;
  actors::host host{
      [this, id](actors::log_level level, const std::string& text) { emit_log(id, level, text); },
      [this, id, &proc](const std::string& reason) {
        const auto& stopped = find(id);
        if (stopped.disk ? !stopped.disk->has_failed() : stopped.fault != node_state::write_fault::has_failed)
          add_violation(fmt::format("no unexpected shutdown: {}: {}", to_string(id), reason));
        proc.transport.open = proc.storage.open = false;
        defer_crash(id);
      },
      &node.clock, options_.recorder, id};
  return {.self = id,
          .members = options_.members.value_or(raft::configuration{ids_, {}}),
          .transports = proc.transport,
          .disk = &proc.storage,
          .host = std::move(host),
          .raft = std::move(raft),
          .router = options_.router,
          .after_step = [this, &node](const raft::core& core,
                                      const raft::effects& effects) { after_step(node, core, effects); },
          .make_state = options_.make_state};
}

void virtual_cluster::after_step(node_state& node, const raft::core& core, const raft::effects& effects) {
  ++steps_;
  check_step(node, core, effects);
  if (effects.input_error && on_rejection_)
    on_rejection_(node.id, *effects.input_error);
  if (node.clock_jumped && effects.next_deadline != never)
    schedule_at(node.clock.from_local(effects.next_deadline), [this, &node] { tick_raft(node); });
  if (!effects.write.empty())
    schedule_flush(node);
}

void virtual_cluster::emit_log(replica_id id, actors::log_level level, const std::string& text) {
  if (on_log_)
    on_log_(id, level, text);
}

// ---- processes

void virtual_cluster::start(replica_id id) {
  auto& node = find(id);
  if (node.process)
    return;
  ++node.incarnation;
  node.snapshot_write_scheduled = false;
  try {
    node.process = std::make_unique<replica_process>(*this, node);
    if (node.disk && node.disk->is_interrupted())
      node.process->transport.open = node.process->storage.open = false;
  } catch (const disk::disk_error& error) {
    trace_event("refuse", id, error.what());
    if (node.disk->has_failed())
      return node.disk->lose_power();
    if (const auto restore = std::exchange(node.restore_bit, nullptr)) {
      restore();
      return start(id);
    }
    node.storage = {}; // avoids follow-up violations about the lost data
    return add_violation(fmt::format("restart succeeds: {}: {}", to_string(id), error.what()));
  } catch (const invariant_violation& violation) {
    return add_violation(fmt::format("restart succeeds: {}: {}", to_string(id), violation.what()));
  }
  node.flush_scheduled = false;
  check_start(node);
  node.restore_bit = nullptr; // any flipped bit was in obsolete data
  trace_event("start", id);
  suspend_storage(node);
  run_until_idle();
}

void virtual_cluster::start_all() {
  for (auto id : ids_)
    start(id);
}

void virtual_cluster::crash(replica_id id) {
  auto& node = find(id);
  if (!node.process)
    return;
  trace_event("crash", id);
  node.process->transport.open = node.process->storage.open = false;
  countdowns_ -= node.countdowns.size();
  node.countdowns.clear();
  node.process->replica->stop();
  node.paused = false;
  system_->scheduler().resume(node.process->replica->actors());
  run_until_idle();
  node.process.reset();
  node.disk ? node.disk->lose_power() : node.unsynced.clear();
  node.fault = node_state::write_fault::none;
  node.socket_buffer.clear();
  node.buffered_bytes = 0;
  checkers_.leases.on_crash(id);
}

/// Crashes a replica from inside one of its actors, which cannot destroy the process. Output stops
/// immediately. The deferred crash is skipped if the replica has restarted in the meantime.
void virtual_cluster::defer_crash(replica_id id) {
  if (auto& proc = find(id).process)
    proc->transport.open = proc->storage.open = false;
  schedule_at(now(), [this, id, scheduled_incarnation = find(id).incarnation] {
    if (find(id).incarnation == scheduled_incarnation)
      crash(id);
  });
}

void virtual_cluster::wipe(replica_id id) {
  auto& node = find(id);
  require(node.process == nullptr, "cannot wipe {} while it is running", to_string(id));
  node.storage = {};
  node.unsynced.clear();
  create_disk(node);
}

void virtual_cluster::pause(replica_id id) {
  auto& node = find(id);
  if (!node.process || std::exchange(node.paused, true))
    return;
  trace_event("pause", id);
  system_->scheduler().pause(node.process->replica->actors());
}

void virtual_cluster::resume(replica_id id) {
  auto& node = find(id);
  if (!std::exchange(node.paused, false))
    return;
  trace_event("resume", id);
  system_->scheduler().resume(node.process->replica->actors());
  run_until_idle(); // a resumed process handles its timers before it reads its socket
  while (node.process && !node.paused && !node.socket_buffer.empty()) {
    for (std::size_t i = 0; i < network::socket_reader::max_batch_size && !node.socket_buffer.empty(); ++i) {
      const trace::context_scope arrival(node.socket_buffer.front().second);
      node.process->replica->receive(std::move(node.socket_buffer.front().first));
      node.socket_buffer.pop_front();
    }
    run_until_idle();
  }
  node.buffered_bytes = 0;
  suspend_storage(node);
}

void virtual_cluster::after_steps(replica_id id, std::size_t steps, std::function<void()> callback) {
  auto& node = find(id);
  if (!node.process)
    return;
  node.countdowns.push_back({std::max<std::size_t>(steps, 1), std::move(callback)});
  ++countdowns_;
}

// ---- storage. Latency is simulated by suspending the log store actor.

namespace {

caf::actor log_store_of(const actors::replica& replica) {
  return caf::actor_cast<caf::actor>(replica.handles().log_store);
}

} // namespace

void virtual_cluster::set_storage_latency(replica_id id, duration latency) {
  auto& node = find(id);
  if (std::exchange(node.storage_latency, latency) > latency)
    flush_storage(node); // pending writes must not keep the old, higher latency
  suspend_storage(node);
  schedule_flush(node);
}

void virtual_cluster::suspend_storage(node_state& node) {
  if (node.process && !node.paused && node.storage_latency > duration::zero())
    system_->scheduler().pause({log_store_of(*node.process->replica)});
}

void virtual_cluster::schedule_flush(node_state& node) {
  if (node.storage_latency == duration::zero() || std::exchange(node.flush_scheduled, true))
    return;
  schedule_at(now() + node.storage_latency, [this, &node, scheduled_incarnation = node.incarnation] {
    if (node.incarnation == scheduled_incarnation)
      flush_storage(node);
  });
}

/// Completes all pending writes as one batch.
void virtual_cluster::flush_storage(node_state& node) {
  node.flush_scheduled = false;
  if (!node.process || node.paused) // `resume` completes the writes of a paused replica
    return;
  system_->scheduler().resume({log_store_of(*node.process->replica)});
  run_until_idle();
  suspend_storage(node);
}

/// Simulates the disk thread, which writes snapshot chunks while it is idle.
void virtual_cluster::schedule_snapshot_write(node_state& node) {
  constexpr duration chunk_latency = std::chrono::milliseconds(10);
  if (std::exchange(node.snapshot_write_scheduled, true))
    return;
  schedule_at(now() + chunk_latency + node.storage_latency,
              [this, &node, scheduled_incarnation = node.incarnation] {
                if (node.incarnation != scheduled_incarnation || !node.process)
                  return;
                node.snapshot_write_scheduled = false;
                auto& storage = node.process->storage;
                if (!node.paused && storage.has_pending_snapshot())
                  storage.write_snapshot_chunk();
                if (node.disk->has_failed())
                  return flush_storage(node); // lets the log store handle the error
                if (storage.has_pending_snapshot())
                  schedule_snapshot_write(node);
              });
}

void virtual_cluster::transfer_leadership(replica_id from, replica_id to) {
  if (auto& node = find(from); node.process) {
    caf::anon_send(node.process->replica->handles().raft, actors::transfer_leadership{to});
    run_until_idle();
  }
}

void virtual_cluster::reconfigure(replica_id target, raft::configuration new_members) {
  if (auto& node = find(target); node.process) {
    caf::anon_send(node.process->replica->handles().raft, actors::reconfigure{std::move(new_members)});
    run_until_idle();
  }
}

void virtual_cluster::set_clock_rate(replica_id id, std::int64_t rate) {
  find(id).clock.set_rate(rate, now());
}

void virtual_cluster::advance_clock(replica_id id, duration amount) {
  auto& node = find(id);
  node.clock.jump(amount, now());
  node.clock_jumped = true;
  tick_raft(node);
  run_until_idle();
}

void virtual_cluster::tick_raft(node_state& node) {
  if (node.process)
    caf::anon_send(node.process->replica->handles().raft, actors::raft_tick{never});
}

// ---- message delivery

void virtual_cluster::deliver(replica_id to, std::string bytes, instant when) {
  schedule_at(when, [this, to, bytes = std::move(bytes)]() mutable {
    auto& node = find(to);
    if (!node.process)
      return trace_drop(to, bytes, "dead");
    if (!node.paused)
      return node.process->replica->receive(std::move(bytes));
    if (node.buffered_bytes + bytes.size() > socket_buffer_bytes)
      return trace_drop(to, bytes, "full");
    node.buffered_bytes += bytes.size();
    node.socket_buffer.emplace_back(std::move(bytes), trace::current);
  });
}

/// Breaks a livelock: actors that never become idle would keep virtual time from advancing.
void virtual_cluster::stop_on_livelock() {
  add_violation(fmt::format("no livelock: stopping all replicas after {} actor steps without time advancing",
                            jobs_this_instant_));
  for (auto& node : nodes_) {
    if (!node.process)
      continue;
    node.process->replica->stop();
    defer_crash(node.id);
  }
}

// ---- inspection

const actors::replica* virtual_cluster::find_replica(const node_state& node) const {
  return node.process && node.process->replica ? &*node.process->replica : nullptr;
}

const actors::replica& virtual_cluster::running_replica(replica_id id) const {
  const auto& node = find(id);
  require(node.process != nullptr, "{} is not running", to_string(id));
  return *node.process->replica;
}

std::string virtual_cluster::value(replica_id id, std::string_view key) const {
  return std::string(history::bulk_payload(state(id).read({"GET", key}, {})).value_or(""));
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

void virtual_cluster::trace_event(std::string_view event, replica_id id, std::string_view text) {
  if (options_.recorder)
    options_.recorder->record_event(event, id == no_replica ? std::string() : to_string(id), text, now());
}

/// Records a message that was dropped at its destination.
void virtual_cluster::trace_drop(replica_id to, std::string_view bytes, std::string_view reason) {
  if (!options_.recorder)
    return;
  options_.recorder->record_event({trace::peek_member(bytes, "src"), to_string(to), reason,
                                   trace::peek_member(bytes, "type"), trace::peek_member(bytes, "MID"),
                                   bytes.size()},
                                  now());
}

} // namespace troupe::testkit
