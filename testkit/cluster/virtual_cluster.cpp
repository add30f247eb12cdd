#include "testkit/cluster/virtual_cluster.hpp"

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

virtual_cluster_options with_members(virtual_cluster_options options) {
  if (options.members)
    return options;
  auto& voters = options.members.emplace().voters;
  for (std::size_t i = 0; i < options.replicas; ++i)
    voters.push_back({static_cast<std::uint16_t>(i)});
  return options;
}

std::vector<caf::actor> actors_on(const actors::node& node, node_thread thread) {
  using enum actors::actor_kind;
  if (thread != node_thread::raft)
    return {node.actor(thread == node_thread::router ? router : network)};
  std::vector<caf::actor> group{node.actor(raft), node.actor(log_store)};
  if (node.actor(peer_network))
    group.push_back(node.actor(peer_network));
  return group;
}

} // namespace

virtual_cluster::virtual_cluster(virtual_cluster_options options)
    : options_(with_members(std::move(options))), scheduler_rng_(options_.seed, scheduler_rng_stream),
      seed_rng_(options_.seed, replica_rng_stream), raft_checker_(*options_.members, options_.committed),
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
    node.id = node.member = {static_cast<std::uint16_t>(i)};
    ids_.push_back(node.id);
    node.storage.latency = options_.storage_latency;
    if (i < options_.clock_rates.size())
      node.clock.set_rate(options_.clock_rates[i], now());
    if (i < options_.clock_offsets.size())
      node.clock.jump(options_.clock_offsets[i], now());
    if (i < options_.stored.size()) {
      const auto& state = options_.stored[i];
      node.storage.durable.apply(
          {state.hard_state, state.snapshot, std::nullopt, state.entries, state.commit});
    }
  }
  for (auto& node : nodes_)
    create_disk(node);
}

// ---- services for processes

actors::host virtual_cluster::make_host(virtual_node& node) {
  return {
      .log = [this, &node](actors::log_level level,
                           const std::string& text) { emit_log(node.id, level, text); },
      .fatal =
          [this, &node](const std::string& reason) {
            const auto& storage = node.storage;
            const bool has_storage_failed = storage.disk
                                                ? storage.disk->has_failed()
                                                : storage.fault == node_storage::write_fault::has_failed;
            const bool is_power_lost = storage.disk && storage.disk->is_interrupted();
            if (!on_fatal(node, reason) && !has_storage_failed && !is_power_lost)
              add_violation(fmt::format("no unexpected shutdown: {}: {}", to_string(node.id), reason));
            defer_crash(node.id);
          },
      .clock = &node.clock,
      .recorder = options_.recorder,
      .self = node.member,
      .wall_clock = [this, &node] { return wall_time{true_wall_time().ms + node.wall_clock_skew.count()}; }};
}

raft::options virtual_cluster::next_raft_options() {
  auto options = options_.raft;
  options.seed = seed_rng_.below(UINT64_MAX);
  return options;
}

void virtual_cluster::emit_log(replica_id id, actors::log_level level, const std::string& text) {
  if (on_log_)
    on_log_(id, level, text);
}

void virtual_cluster::trace_event(std::string_view event, const virtual_node& node, std::string_view text) {
  if (options_.recorder)
    options_.recorder->record_event(event, to_string(node.member == no_replica ? node.id : node.member), text,
                                    now());
}

// ---- processes

void virtual_cluster::start(replica_id id) {
  auto& node = find(id);
  if (node.process || !try_start(node) || !node.actors())
    return;
  node.storage.flush_scheduled = false;
  node.storage.undo_damage = nullptr; // any damage was in obsolete data
  check_start(node);
  trace_event("start", node);
  suspend_storage(node);
  run_until_idle();
}

bool virtual_cluster::try_start(virtual_node& node) {
  ++node.incarnation;
  node.is_alive = true;
  std::string reason;
  try {
    node.process = make_process(node);
    return true;
  } catch (const disk::disk_error& error) {
    trace_event("refuse", node, error.what());
    reason = error.what();
  } catch (const invariant_violation& violation) {
    add_violation(fmt::format("restart succeeds: {}: {}", to_string(node.id), violation.what()));
    return node.is_alive = false;
  }
  node.is_alive = false;
  if (auto& disk = *node.storage.disk; disk.has_failed() || disk.is_interrupted()) {
    disk.lose_power();
    return false;
  }
  if (const auto undo = std::exchange(node.storage.undo_damage, nullptr)) {
    undo();
    return try_start(node);
  }
  node.storage.durable = {}; // avoids follow-up violations about the lost data
  add_violation(fmt::format("restart succeeds: {}: {}", to_string(node.id), reason));
  return false;
}

void virtual_cluster::start_all() {
  for (auto id : ids_)
    start(id);
}

void virtual_cluster::crash(replica_id id) {
  auto& node = find(id);
  if (!node.process)
    return;
  trace_event("crash", node);
  node.is_alive = node.paused = false;
  node.stalled.clear();
  countdowns_ -= std::exchange(node.countdowns, {}).size();
  if (auto* const actors = node.actors()) {
    logs_.at(id)->abort_sync();
    actors->stop();
    continue_router(node); // its stack must unwind before the process is destroyed
    system_->scheduler().resume(actors->actors());
    run_until_idle();
  }
  node.process.reset();
  logs_.erase(id);
  node.storage.disk ? node.storage.disk->lose_power() : node.storage.unsynced.clear();
  node.storage.fault = node_storage::write_fault::none;
  checkers_.leases.on_crash(node.member);
}

void virtual_cluster::crash_all() {
  for (auto id : ids_)
    crash(id);
}

replica_id virtual_cluster::crash_leader() {
  const auto leader_id = leader();
  if (leader_id)
    crash(*leader_id);
  return leader_id.value_or(no_replica);
}

void virtual_cluster::shut_down(replica_id id) {
  if (running(id))
    logs_.at(id)->close();
  crash(id);
}

void virtual_cluster::defer_crash(replica_id id) {
  find(id).is_alive = false;
  schedule_for(id, now(), [this, id] { crash(id); });
}

void virtual_cluster::pause(replica_id id) {
  auto& node = find(id);
  if (!node.actors() || std::exchange(node.paused, true))
    return;
  trace_event("pause", node);
  system_->scheduler().pause(node.actors()->actors());
}

void virtual_cluster::resume(replica_id id) {
  auto& node = find(id);
  if (!node.paused && node.stalled.empty())
    return;
  if (std::exchange(node.paused, false))
    trace_event("resume", node);
  node.stalled.clear();
  resume_actors(node);
}

void virtual_cluster::stall(replica_id id, node_thread thread) {
  if (auto& node = find(id); node.actors() && node.stalled.insert(thread).second)
    system_->scheduler().pause(actors_on(*node.actors(), thread));
}

void virtual_cluster::end_stall(replica_id id, node_thread thread) {
  if (auto& node = find(id); node.stalled.erase(thread) > 0 && !node.paused)
    resume_actors(node);
}

void virtual_cluster::resume_actors(virtual_node& node) {
  system_->scheduler().resume(node.actors()->actors());
  for (const auto thread : node.stalled)
    system_->scheduler().pause(actors_on(*node.actors(), thread));
  run_until_idle(); // a resumed process handles its timers before it reads its sockets
  if (node.process)
    node.process->read_queued_input();
  suspend_storage(node);
}

void virtual_cluster::after_steps(replica_id id, std::size_t steps, std::function<void()> callback) {
  auto& node = find(id);
  if (!node.actors())
    return;
  node.countdowns.push_back({std::max<std::size_t>(steps, 1), std::move(callback)});
  ++countdowns_;
}

void virtual_cluster::transfer_leadership(replica_id from, replica_id to) {
  if (auto* const actors = find(from).actors()) {
    actors->transfer_leadership(member_of(to));
    run_until_idle();
  }
}

void virtual_cluster::reconfigure(replica_id target, raft::configuration new_members) {
  if (const auto* const actors = find(target).actors()) {
    caf::anon_send(actors->consensus().raft, actors::reconfigure{std::move(new_members)});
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

void virtual_cluster::tick_raft(virtual_node& node) {
  if (const auto* const actors = node.actors())
    caf::anon_send(actors->consensus().raft, actors::raft_tick{never});
}

/// Breaks a livelock: actors that never become idle would keep virtual time from advancing.
void virtual_cluster::stop_on_livelock() {
  add_violation(fmt::format("no livelock: stopping all replicas after {} actor steps without time advancing",
                            jobs_this_instant_));
  for (auto& node : nodes_) {
    if (!node.actors())
      continue;
    node.actors()->stop();
    defer_crash(node.id);
  }
}

// ---- inspection

actors::node& virtual_cluster::running_node(replica_id id) const {
  require(running(id), "{} is not running", to_string(id));
  return *find(id).actors();
}

replica_id virtual_cluster::node_of(replica_id member) const {
  const auto found = std::ranges::find(nodes_, member, &virtual_node::member);
  return found == nodes_.end() || member == no_replica ? no_replica : found->id;
}

std::optional<replica_id> virtual_cluster::leader() const {
  std::optional<replica_id> found;
  for (auto id : ids_)
    if (running(id) && core(id).role() == raft::role_kind::leader &&
        (!found || core(id).term() > core(*found).term()))
      found = id;
  return found;
}

std::optional<replica_id> virtual_cluster::established_leader() const {
  const auto leader_id = leader();
  if (!leader_id || core(*leader_id).commit_index() < core(*leader_id).as_leader()->term_start)
    return std::nullopt;
  const auto& voters = core(*leader_id).active_configuration().voters;
  const auto followers = std::ranges::count_if(voters, [&](replica_id voter) {
    const auto id = node_of(voter);
    return id != no_replica && running(id) && core(id).known_leader() == member_of(*leader_id);
  });
  return static_cast<std::size_t>(followers) > voters.size() / 2 ? leader_id : std::nullopt;
}

bool virtual_cluster::has_converged() const {
  return std::ranges::all_of(ids_, [this](replica_id id) {
    return running(id) && core(id).commit_index() == core(ids_.front()).commit_index() &&
           core(id).commit_index() == core(id).log().last_index();
  });
}

bool virtual_cluster::has_quorum_without(const std::set<replica_id>& faulty) const {
  const auto is_healthy = [&](replica_id voter) {
    const auto id = node_of(voter);
    return id != no_replica && running(id) && !faulty.contains(id);
  };
  if (std::ranges::none_of(ids_, [this](replica_id id) { return running(id); }))
    return false; // founding a cluster takes all of its members
  return std::ranges::all_of(ids_, [&](replica_id id) {
    if (!raft_checker_.has_observed(member_of(id)))
      return true;
    const auto& voters = members(id).voters;
    return static_cast<std::size_t>(std::ranges::count_if(voters, is_healthy)) > voters.size() / 2;
  });
}

} // namespace troupe::testkit
