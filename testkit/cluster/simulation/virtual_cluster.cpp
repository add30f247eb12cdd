#include "testkit/cluster/simulation/virtual_cluster.hpp"

#include "protocol/invariant.hpp"
#include "protocol/validation.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <stdexcept>
#include <utility>

namespace troupe::testkit {

namespace {

// RNG stream ids. The course simulator uses the lowest ones.
constexpr std::uint64_t scheduler_rng_stream = 101;
constexpr std::uint64_t replica_rng_stream = 102;

void check_options(const virtual_cluster_options& options) {
  check_cluster_size(options.replicas);
  for (const auto& [name, size] : {std::pair{"option stored", options.stored.size()},
                                   {"option clock_rates", options.clock_rates.size()},
                                   {"option clock_offsets", options.clock_offsets.size()}})
    check_range("the number of elements", size, 0, options.replicas, name);
  for (const auto rate : options.clock_rates)
    check_clock_rate(rate, "option clock_rates");
  for (const auto offset : options.clock_offsets)
    check_duration("an offset", offset, {}, max_clock_error, "option clock_offsets");
  check_duration("the latency", options.storage_latency, {}, max_delay, "option storage_latency");
  check_raft_options(options.raft);
  check_usage(!options.recorder || options.trace_file.empty(), "recorder is set too", "option trace_file");
  if (const auto error = options.members ? validate_members(*options.members) : ""; !error.empty())
    throw_usage_error("option members", error);
}

/// Checks the options, and fills in the default of `members`.
virtual_cluster_options completed(virtual_cluster_options options) {
  check_options(options);
  if (options.members)
    return options;
  auto& voters = options.members.emplace().voters;
  for (std::size_t i = 0; i < options.replicas; ++i)
    voters.push_back({static_cast<std::uint16_t>(i)});
  return options;
}

std::vector<caf::actor> actors_on(const actors::actor_group& node, node_thread thread) {
  using enum actors::actor_kind;
  if (thread == node_thread::router && node.actor(applier)) // it has the state machine of a node
    return {node.actor(applier)};
  if (thread != node_thread::raft)
    return {node.actor(thread == node_thread::router ? router : network)};
  std::vector<caf::actor> group{node.actor(raft), node.actor(log_store)};
  if (node.actor(peer_network))
    group.push_back(node.actor(peer_network));
  return group;
}

} // namespace

virtual_cluster::virtual_cluster(virtual_cluster_options options)
    : options_(completed(std::move(options))), scheduler_rng_(options_.seed, scheduler_rng_stream),
      seed_rng_(options_.seed, replica_rng_stream), raft_checker_(*options_.members, options_.committed),
      checkers_(make_checkers()), nodes_(options_.replicas) {
  if (!options_.trace_file.empty())
    options_.recorder =
        &trace_file_.emplace(options_.trace_file, options_.seed, options_.replicas, now()).recorder();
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

virtual_node& virtual_cluster::add_machine(call_name call) {
  check_may_run(call);
  check_range("the number of nodes", nodes_.size() + 1, 1, 21, call);
  auto& node = nodes_.emplace_back();
  node.id = ids_.emplace_back(replica_id{static_cast<std::uint16_t>(ids_.size())});
  node.member = no_replica;
  node.storage.latency = options_.storage_latency;
  create_disk(node);
  return node;
}

void virtual_cluster::tear_down() {
  if (trace_file_ && trace_file_->recorder().recording() != 0) // this may be the second call
    trace_file_->recorder().end(now());
  // What the user's functions refer to may be gone already.
  on_message_ = nullptr;
  on_log_ = nullptr;
  on_step_ = nullptr;
  for (auto& node : nodes_)
    countdowns_ -= std::exchange(node.countdowns, {}).size();
  for (auto id : ids_)
    crash(id);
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
            if (has_storage_failed)
              trace_fault(node.id, reason);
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
  call_hook(on_log_, id, level, text);
}

// ---- processes

void virtual_cluster::start(replica_id id) {
  check_may_run();
  auto& node = find(id);
  if (node.process || !try_start(node) || !node.actors())
    return;
  on_actors_started(node);
  run_until_idle();
}

void virtual_cluster::on_actors_started(virtual_node& node) {
  node.storage.flush_scheduled = false;
  node.storage.undo_damage = nullptr; // any damage was in obsolete data
  check_start(node);
  trace_start(node);
  suspend_storage(node);
}

bool virtual_cluster::try_start(virtual_node& node) {
  ++node.incarnation;
  node.is_alive = true;
  std::string reason;
  try {
    const caller_scope scope(*this, caller::actor);
    node.process = make_process(node);
    return true;
  } catch (const disk::disk_error& error) {
    trace_event("refuse", node, error.what());
    reason = error.what();
  } catch (const invariant_violation& violation) {
    add_violation(fmt::format("restart succeeds: {}: {}", to_string(node.id), violation.what()));
    return node.is_alive = false;
  } catch (...) { // from the user's `make_state`
    node.is_alive = false;
    logs_.erase(node.id);
    throw;
  }
  node.is_alive = false;
  if (auto& disk = *node.storage.disk; disk.has_failed() || disk.is_interrupted()) {
    disk.end_process();
    return false;
  }
  if (const auto undo = std::exchange(node.storage.undo_damage, nullptr)) {
    undo();
    return try_start(node);
  }
  if (on_refused_start(node, reason))
    return false;
  node.storage.durable = {}; // avoids follow-up violations about the lost data
  add_violation(fmt::format("restart succeeds: {}: {}", to_string(node.id), reason));
  return false;
}

void virtual_cluster::start_all() {
  check_may_run();
  for (auto id : ids_)
    start(id);
}

/// Lets the actors exit. This repeats if a callback of `after_steps` has suspended one of them meanwhile.
void virtual_cluster::stop_actors(virtual_node& node) {
  const auto actors = node.actors()->actors();
  node.actors()->stop();
  do {
    node.paused = false;
    node.stalled.clear();
    countdowns_ -= std::exchange(node.countdowns, {}).size();
    continue_router(node); // its stack must unwind before the process is destroyed
    scheduler_.resume(actors);
    run_until_idle();
  } while (scheduler_.is_any_paused(actors) || !node.countdowns.empty());
}

void virtual_cluster::crash(replica_id id) {
  auto& node = controlled_node(id);
  if (!node.process)
    return;
  trace_event("crash", node);
  node.is_alive = false;
  if (node.actors()) {
    logs_.at(id)->abort_sync();
    stop_actors(node);
  }
  node.process.reset();
  logs_.erase(id);
  node.storage.disk ? node.storage.disk->end_process() : node.storage.unsynced.clear();
  node.storage.fault = node_storage::write_fault::none;
  checkers_.leases.on_crash(node.member);
  trace_conditions(node);
}

replica_id virtual_cluster::crash_leader() {
  check_may_control();
  const auto leader_id = leader();
  check_usage(leader_id.has_value(), "there is no leader; call elect first");
  crash(*leader_id);
  return *leader_id;
}

void virtual_cluster::shut_down(replica_id id) {
  if (auto& node = controlled_node(id); delays_log_store(node))
    flush_storage(node);
  if (running(id))
    logs_.at(id)->close();
  if (running(id) && find(id).is_alive)
    find(id).process->on_shut_down();
  crash(id);
}

void virtual_cluster::defer_crash(replica_id id) {
  find(id).is_alive = false;
  schedule_for(id, now(), [this, id] { crash(id); });
}

void virtual_cluster::pause(replica_id id) {
  auto& node = controlled_node(id);
  const auto& actors = running_node(id);
  if (std::exchange(node.paused, true))
    return;
  trace_event("pause", node);
  scheduler_.pause(actors.actors());
}

void virtual_cluster::resume(replica_id id) {
  auto& node = controlled_node(id);
  if (!node.paused && node.stalled.empty())
    return;
  if (std::exchange(node.paused, false))
    trace_event("resume", node);
  node.stalled.clear();
  resume_actors(node);
}

void virtual_cluster::stall(replica_id id, node_thread thread) {
  const auto& actors = running_node(id);
  check_usage(thread >= node_thread::clients && thread <= node_thread::raft, "there is no such thread");
  if (controlled_node(id).stalled.insert(thread).second)
    scheduler_.pause(actors_on(actors, thread));
  trace_conditions(find(id));
}

void virtual_cluster::end_stall(replica_id id, node_thread thread) {
  if (auto& node = controlled_node(id); node.stalled.erase(thread) > 0 && !node.paused)
    resume_actors(node);
}

void virtual_cluster::resume_actors(virtual_node& node) {
  trace_conditions(node);
  scheduler_.resume(node.actors()->actors());
  for (const auto thread : node.stalled)
    scheduler_.pause(actors_on(*node.actors(), thread));
  run_until_idle(); // a resumed process handles its timers before it reads its sockets
  if (node.process)
    node.process->read_queued_input();
  suspend_storage(node);
}

void virtual_cluster::after_steps(replica_id id, std::size_t steps, std::function<void()> callback) {
  running_node(id);
  check_usage(steps > 0, "steps must be at least 1");
  check_usage(callback != nullptr, "the callback is empty");
  find(id).countdowns.push_back({steps, std::move(callback)});
  ++countdowns_;
}

// ---- leadership and membership

void virtual_cluster::transfer_leadership(replica_id from, replica_id to) {
  check_usage(find(to).member != no_replica, "the target has not joined the cluster");
  if (from != to || leader() != to)
    require_acceptance(from, [&] { try_transfer_leadership(from, to); });
}

void virtual_cluster::reconfigure(replica_id target, raft::configuration new_members) {
  check_members(new_members);
  require_acceptance(target, [&] { try_reconfigure(target, std::move(new_members)); });
}

/// Makes a request to a node's Raft core, and throws with its reason if the core rejects that.
void virtual_cluster::require_acceptance(replica_id id, const std::function<void()>& request,
                                         call_name call) {
  auto& node = controlled_node(id, call);
  run_until_idle(); // earlier inputs may be rejected too
  running_node(id, call);
  if (node.is_suspended(node_thread::raft))
    throw_usage_error(call, fmt::format("{} is paused or stalled", to_string(id)));
  node.last_rejection.reset();
  request();
  if (node.last_rejection)
    throw_usage_error(call, fmt::format("{} refuses: {}", to_string(id), *node.last_rejection));
}

void virtual_cluster::try_transfer_leadership(replica_id from, replica_id to) {
  const auto transferee = find(to).member;
  if (auto* const actors = controlled_node(from).actors()) {
    actors->transfer_leadership(transferee);
    run_until_idle();
  }
}

void virtual_cluster::try_reconfigure(replica_id target, raft::configuration new_members) {
  check_members(new_members);
  if (const auto* const actors = controlled_node(target).actors()) {
    actors::tell(actors->consensus().raft, raft::reconfigure{std::move(new_members)});
    run_until_idle();
  }
}

// ---- clocks

void virtual_cluster::set_clock_rate(replica_id id, std::int64_t rate) {
  check_clock_rate(rate);
  find(id).clock.set_rate(rate, now());
  if (recorder())
    trace_condition("clock rate of " + traced_name(id),
                    rate == 1'000'000 ? "" : fmt::format("{:g} %", static_cast<double>(rate) / 1e4));
}

void virtual_cluster::set_clock_skew(replica_id id, std::chrono::milliseconds skew) {
  check_duration("the skew", skew, -max_clock_error, max_clock_error);
  find(id).wall_clock_skew = skew;
  trace_conditions(find(id));
}

void virtual_cluster::advance_clock(replica_id id, duration amount) {
  auto& node = controlled_node(id);
  check_duration("the amount", amount, {}, max_clock_error - node.clock.to_local(now()).since_start);
  trace_fault(id, fmt::format("its clock jumps by {:.3f} s", in_seconds(amount)));
  node.clock.jump(amount, now());
  node.clock_jumped = true;
  tick_raft(node);
  run_until_idle();
}

/// Every tick leads to another call of this function, so duplicates would accumulate for ever.
void virtual_cluster::schedule_tick(virtual_node& node, instant when) {
  if (std::exchange(node.next_tick, when) != when || when <= now())
    schedule_at(when, [this, &node] { tick_raft(node); });
}

void virtual_cluster::tick_raft(virtual_node& node) {
  if (const auto* const actors = node.actors())
    actors::tell(actors->consensus().raft, actors::raft_tick{never});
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

std::uint64_t virtual_cluster::checksum(replica_id id) const {
  running_node(id);
  check_usage(!is_router_busy(id),
              "the router is in the middle of a script, or of a call of the state machine");
  const caller_scope scope(*this, caller::actor);
  return find(id).process->checksum();
}

const raft::configuration& virtual_cluster::members(replica_id id) const {
  if (!raft_checker_.has_observed(find(id).member))
    throw_usage_error("members", fmt::format("{} has not run as a member yet", to_string(id)));
  return raft_checker_.members_of(member_of(id));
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

bool virtual_cluster::have_converged(const std::vector<replica_id>& nodes) const {
  return std::ranges::all_of(nodes, [&](replica_id id) {
    return running(id) && core(id).commit_index() == core(nodes.front()).commit_index() &&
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
