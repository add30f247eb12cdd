#include "testkit/cluster/simulation/simulation.hpp"

#include "actors/rollback_witness.hpp"
#include "protocol/quote.hpp"
#include "protocol/validation.hpp"
#include "testkit/cluster/api/members.hpp"

#include <algorithm>

namespace troupe::testkit {

namespace {

// RNG stream ids. The course simulator uses the lowest ones.
constexpr std::uint64_t scheduler_rng_stream = 101;
constexpr std::uint64_t replica_rng_stream = 102;

/// Checks the options, and fills in the default of `members`.
simulation_options completed(simulation_options options) {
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
  if (options.members)
    if (const auto valid = validate_members(*options.members); !valid)
      throw_usage_error("option members", valid.error());
  if (!options.members)
    options.members.emplace().voters = first_replicas(options.replicas);
  return options;
}

} // namespace

simulation::simulation(simulation_options options, simulated_program& program)
    : options_(completed(std::move(options))), program_(program),
      trace_([this] { return now(); }, options_.recorder), seed_rng_(options_.seed, replica_rng_stream),
      checks_(*options_.members, options_.committed, options_.raft, check_lookups(), reporter()),
      network_(options_.replicas, options_.network, options_.seed),
      loop_({options_.seed, scheduler_rng_stream}, loop_callbacks()) {
  if (!options_.trace_file.empty())
    trace_.open(options_.trace_file, options_.seed, options_.replicas);
  if (trace_.recorder())
    network_.on_change([this] {
      const auto name_of = std::bind_front(&simulation::traced_name, this);
      trace_.condition("partition", network_.describe_cuts(name_of));
      trace_.condition("link quality", network_.describe_qualities(name_of));
    });
  for (std::size_t i = 0; i < options_.replicas; ++i) {
    auto& host = create_machine({static_cast<std::uint16_t>(i)});
    if (i < options_.clock_rates.size())
      host.clock.set_rate(options_.clock_rates[i], now());
    if (i < options_.clock_offsets.size())
      host.clock.jump(options_.clock_offsets[i], now());
    if (i < options_.stored.size())
      host.storage.durable.apply(as_write(options_.stored[i]));
    host.create_disk();
  }
}

event_loop::callbacks simulation::loop_callbacks() {
  const auto on_idle = [this] {
    for (const auto& host : machines_)
      if (auto* const process = host->process())
        process->on_idle();
  };
  const auto stop_actors = [this] {
    for (const auto& host : machines_)
      if (auto* const group = host->actors()) {
        group->stop();
        host->defer_crash();
      }
  };
  return {on_idle, reporter(), stop_actors};
} // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the result owns its functions

raft_checks::lookups simulation::check_lookups() const {
  const auto storage_of = [this](replica_id member) {
    const auto* const host = machine_of(member);
    return host ? &host->storage.durable : nullptr;
  };
  const auto lease_expiry = [this](replica_id member) {
    const auto* const host = machine_of(member);
    const auto expiry = host && host->actors() ? host->process()->lease_until() : std::nullopt;
    return expiry ? host->clock.from_local(*expiry) : instant{duration::min()};
  };
  return {storage_of, lease_expiry};
}

void simulation::tear_down() {
  trace_.close();
  // What the user's functions refer to may be gone already.
  on_message_ = nullptr;
  on_log_ = nullptr;
  on_step_ = nullptr;
  on_status_ = nullptr;
  for (const auto& host : machines_)
    if (const auto* const group = host->actors())
      loop_.cancel_countdowns(*group);
  for (const auto& host : machines_)
    host->crash();
}

// ---- machines

machine& simulation::create_machine(replica_id member) {
  const auto id = ids_.emplace_back(replica_id{static_cast<std::uint16_t>(ids_.size())});
  auto& host = *machines_.emplace_back(std::make_unique<machine>(*this, id, member));
  host.storage.latency = options_.storage_latency;
  return host;
}

machine& simulation::add_machine(call_name call) {
  loop_.check_may_run(call);
  check_range("the number of nodes", ids_.size() + 1, 1, 21, call);
  auto& host = create_machine(no_replica);
  host.create_disk();
  network_.add_replica();
  return host;
}

machine& simulation::controlled(replica_id id, call_name call) {
  loop_.check_may_control(call);
  return at(id, call);
}

raft::options simulation::next_raft_options() {
  auto next = options_.raft;
  next.seed = seed_rng_.below(UINT64_MAX);
  return next;
}

// ---- leadership and membership

void simulation::try_transfer_leadership(replica_id from, replica_id to) {
  const auto transferee = at(to).member;
  if (auto* const group = controlled(from).actors()) {
    group->transfer_leadership(transferee);
    loop_.run_until_idle();
  }
}

void simulation::try_reconfigure(replica_id target, raft::configuration new_members) {
  check_members(new_members);
  if (const auto* const group = controlled(target).actors()) {
    actors::tell(group->consensus().raft, raft::reconfigure{std::move(new_members)});
    loop_.run_until_idle();
  }
}

void simulation::reconfigure(replica_id target, raft::configuration new_members) {
  check_members(new_members);
  require_acceptance(target, [&] { try_reconfigure(target, std::move(new_members)); });
}

void simulation::require_acceptance(replica_id id, const std::function<void()>& request, call_name call) {
  auto& host = controlled(id, call);
  loop_.run_until_idle(); // earlier inputs may be rejected too
  host.running_actors(call);
  if (host.is_suspended(node_thread::raft))
    throw_usage_error(call, fmt::format("{} is paused or stalled", to_string(id)));
  host.last_rejection.reset();
  request();
  if (host.last_rejection)
    throw_usage_error(call, fmt::format("{} refuses: {}", to_string(id), *host.last_rejection));
}

void simulation::check_members(const raft::configuration& config, call_name call) const {
  for (const auto* const list : {&config.voters, &config.learners})
    for (const auto member : *list)
      if (!machine_of(member)) {
        check_replica(member, ids_.size(), call);
        throw_usage_error(call,
                          fmt::format("no node has the id {} any more; see member_of", to_string(member)));
      }
}

bool simulation::secure_witnesses(replica_id id, cluster::stored_position copy) {
  at(id).storage.files();
  const std::string name(actors::peer_positions::type_name);
  const auto is_witness = [&](const auto& other) {
    return other->id == id ||
           std::ranges::any_of(
               disk::slot_file::read<actors::peer_positions>(*other->storage.disk, name).peers,
               [&](const auto& peer) { return peer.id == member_of(id) && !copy.reaches(peer.synced); });
  };
  if (!std::ranges::all_of(machines_, is_witness))
    return false;
  for (const auto& host : machines_)
    host->storage.disk->write_back(name);
  return true;
}

// ---- inspection

const machine* simulation::machine_of(replica_id member) const {
  const auto found = std::ranges::find(machines_, member, &machine::member);
  return found == machines_.end() || member == no_replica ? nullptr : found->get();
}

replica_id simulation::node_of(replica_id member) const {
  const auto* const host = machine_of(member);
  return host ? host->id : no_replica;
}

/// Null for `no_replica`, and unless the node is running.
const raft::core* simulation::core_of(replica_id id) const {
  const auto* const group = id == no_replica ? nullptr : at(id).actors();
  return group ? &group->core() : nullptr;
}

std::optional<replica_id> simulation::leader() const {
  std::optional<replica_id> found;
  for (const auto id : ids_)
    if (const auto* const core = core_of(id);
        core && core->role() == raft::role_kind::leader && (!found || core->term() > core_of(*found)->term()))
      found = id;
  return found;
}

std::optional<replica_id> simulation::established_leader() const {
  const auto leader_id = leader();
  const auto* const core = core_of(leader_id.value_or(no_replica));
  if (!core || core->commit_index() < core->as_leader()->term_start)
    return std::nullopt;
  const auto& voters = core->active_configuration().voters;
  const auto followers = std::ranges::count_if(voters, [&](replica_id voter) {
    const auto* const follower = core_of(node_of(voter));
    return follower && follower->known_leader() == member_of(*leader_id);
  });
  return static_cast<std::size_t>(followers) > voters.size() / 2 ? leader_id : std::nullopt;
}

bool simulation::have_converged(const std::vector<replica_id>& nodes) const {
  return std::ranges::all_of(nodes, [&](replica_id id) {
    const auto* const core = core_of(id);
    return core && core->commit_index() == core_of(nodes.front())->commit_index() &&
           core->commit_index() == core->log().last_index();
  });
}

bool simulation::has_quorum_without(const std::set<replica_id>& faulty) const {
  const auto is_healthy = [&](replica_id voter) {
    return core_of(node_of(voter)) && !faulty.contains(node_of(voter));
  };
  const auto has_majority = [&](replica_id id) {
    if (!checks_.invariants.has_observed(member_of(id)))
      return true;
    const auto& voters = checks_.invariants.members_of(member_of(id)).voters;
    return static_cast<std::size_t>(std::ranges::count_if(voters, is_healthy)) > voters.size() / 2;
  };
  // Founding a cluster takes all of its members, so one must be running already.
  return std::ranges::any_of(ids_, [this](replica_id id) { return core_of(id) != nullptr; }) &&
         std::ranges::all_of(ids_, has_majority) && program_.serves_without(faulty);
}

// ---- verification and tracing

void simulation::add_violation(std::string violation) {
  constexpr std::size_t max_violations = 100;         // later ones are mostly consequences of the first
  violation = printable(violation, violation.size()); // it may quote an exception
  trace_.violations({violation});
  if (violations_.size() < max_violations)
    violations_.push_back(std::move(violation));
}

void simulation::compare_replicas(bool with_states) {
  std::vector<raft_checks::replica_state> replicas;
  for (const auto& host : machines_)
    if (const auto* const group = host->actors()) // one that is held may not have applied all entries
      replicas.push_back({group->core(), with_states && !host->is_router_held()
                                             ? std::optional(host->checksum())
                                             : std::nullopt});
  checks_.compare(replicas);
}

std::string simulation::describe_run() const {
  return fmt::format("cluster with seed {}; {}", options_.seed, describe_trace(options_.trace_file));
}

void simulation::trace_frame(replica_id from, replica_id to, std::string_view type, std::size_t bytes,
                             std::string_view status, instant arrival) {
  if (auto* const recorder = trace_.recorder())
    recorder->record_event({traced_name(from), traced_name(to), status, type, "", bytes, "", arrival}, now());
}

} // namespace troupe::testkit
