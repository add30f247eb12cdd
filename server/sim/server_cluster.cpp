#include "server/sim/server_cluster.hpp"

#include "actors/disk/metadata_file.hpp"
#include "server/actors/server_router.hpp"
#include "server/disk/backup_manifest.hpp"
#include "server/sim/server_process.hpp"
#include "server/sim/wire.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit {

namespace {

constexpr std::uint64_t stream_rng_stream = 301;
constexpr std::uint64_t socket_rng_stream = 302;

/// Empty unless several nodes found the cluster.
std::vector<cluster::initial_member> founders_of(const server_settings& settings, const site& place,
                                                 std::size_t nodes) {
  std::vector<cluster::initial_member> founders;
  if (settings.origin == cluster_origin::founding)
    for (const auto& [name, address] : initial_cluster(place, listed_node_count(settings, nodes)))
      founders.push_back({{static_cast<std::uint16_t>(founders.size())}, name, address, settings.version});
  return founders;
}

/// What is committed before any node starts. Empty entries stand for those that a backup covers.
std::vector<raft::entry_ptr> first_entries(const server_cluster_options& options) {
  if (const auto founders = founders_of(options.server, options.site, options.replicas); !founders.empty())
    return cluster::founding_log(founders).entries;
  std::vector<raft::entry_ptr> entries;
  for (log_index index{1}; options.backup && index <= options.backup->header.index; ++index)
    entries.push_back(
        std::make_shared<const raft::entry>(raft::entry{options.backup->header.term, index, raft::no_op{}}));
  return entries;
}

void check_settings(const server_settings& server, std::size_t nodes) {
  using namespace std::chrono_literals;
  const call_name option = "option server";
  check_duration("timeouts.election", server.timeouts.election, 2ms, 1h, option);
  check_duration("timeouts.heartbeat", server.timeouts.heartbeat, 1ms, server.timeouts.election - 1ms,
                 option);
  check_duration("timeouts.request", server.timeouts.request, 1ms, max_delay, option);
  check_duration("founding_delay", server.founding_delay, {}, max_delay, option);
  if (server.checksum_interval != 0s)
    check_duration("checksum_interval", server.checksum_interval, 1ms, max_delay, option);
  check_duration("wall_clock_offset", server.wall_clock_offset, -max_virtual_time, max_virtual_time, option);
  check_duration("memory_faults.length", server.memory_faults.length, {}, max_virtual_time, option);
  check_duration("memory_faults.period", server.memory_faults.period, 1ns, max_virtual_time, option);
  check_range("version", server.version, 1, UINT32_MAX, option);
  check_range("listed_nodes", listed_node_count(server, nodes), 0, nodes, option);
  check_range("max_append_bytes", server.max_append_bytes, 1'024, SIZE_MAX, option);
  check_range("max_script_time_ms", server.max_script_time_ms, 0, max_delay / 1ms, option);
  check_range("busy_threshold_ms", server.busy_threshold_ms, 0, max_delay / 1ms, option);
  for (const auto& [name, bytes] : {std::pair{"snapshot_chunk_bytes", server.snapshot_chunk_bytes},
                                    {"response_window_bytes", server.response_window_bytes},
                                    {"commit_window_bytes", server.commit_window_bytes},
                                    {"slot_chunk_bytes", server.slot_chunk_bytes}})
    check_range(name, bytes, 1, 1 << 30, option);
  check_range("max_chunk_bytes", server.max_chunk_bytes, 1, SIZE_MAX, option);
  check_usage(server.origin >= cluster_origin::members && server.origin <= cluster_origin::restore,
              "there is no such origin", option);
  check_usage(server.topology <= resp::topology::sharded, "there is no such topology", option);
  check_usage(server.read_consistency <= store::read_consistency::lease, "there is no such read_consistency",
              option);
}

/// Checks the options, and returns those of the machines.
simulation_options machine_options(const server_cluster_options& options, bool checks_raft) {
  check_cluster_size(options.replicas);
  check_settings(options.server, options.replicas);
  check_quality(options.network, "option network");
  check_quality(options.client_network, "option client_network");
  check_usage(!options.backup || options.server.origin == cluster_origin::restore,
              "server.origin must be restore", "option backup");
  const bool starts_alone = options.server.origin != cluster_origin::members;
  const auto first_member = options.backup ? options.backup->header.member : replica_id{0};
  return {.replicas = options.replicas,
          .committed = first_entries(options),
          .members = starts_alone ? std::optional(raft::configuration{{first_member}, {}}) : std::nullopt,
          .seed = options.seed,
          .raft = router::server_raft_options(options.server.timeouts),
          .clock_rates = options.clock_rates,
          .clock_offsets = options.clock_offsets,
          .storage_latency = options.storage_latency,
          .durable = true,
          .recorder = options.recorder,
          .trace_file = options.recorder || !options.trace_file.empty()
                            ? options.trace_file
                            : create_trace_in_directory(options.seed),
          .syncs_in_background = true,
          .checks_raft = checks_raft,
          .network = {.can_hold = false, .rng_stream = stream_rng_stream}};
}

} // namespace

server_cluster::server_cluster(const server_cluster_options& options, bool checks_raft)
    : sim_(machine_options(options, checks_raft), *this), settings_(options.server),
      sockets_(sim_, streams_, {options.seed, socket_rng_stream}, options.site),
      peers_(sim_, streams_, options.site), send_to_shard_(options.send_to_shard),
      session_prefix_(options.backup ? "restored-" : options.site.prefix()) {
  if (settings_.scripts_take_time)
    sim_.loop().allow_suspension();
  network().set_quality(options.network);
  network().set_client_quality(options.client_network);
}

server_cluster::server_cluster(const server_cluster& original, std::uint64_t seed)
    : server_cluster(server_cluster_options{.replicas = original.ids().size(),
                                            .seed = seed,
                                            .server = original.settings(),
                                            .site = original.place()},
                     false) {
  machines_ = original.machines_;
  peers_.last_incarnation = seed; // far from those of the original, and of other copies
  for (const auto id : ids())
    sim_.at(id).change_member(original.member_of(id));
}

server_cluster::server_cluster(const server_cluster_options& options) : server_cluster(options, true) {
  for (const auto id : ids()) {
    machines_.push_back(
        {.name = place().name_of(id), .version = settings_.version, .volume = ++volume_count_});
    const bool is_first = id == ids().front();
    machines_.back().has_list = !(is_first && settings_.origin == cluster_origin::growth);
    if (is_first && options.backup) {
      sim_.at(id).member = options.backup->header.member;
      sim_.at(id).restore_disk(options.backup->files.copy());
      disk::mark_restored(*sim_.at(id).storage.disk);
      history_.begin_with(options.backup->header.index, options.backup->expected_state);
    } else if (is_first && settings_.origin == cluster_origin::restore) {
      disk::write_metadata(*sim_.at(id).storage.disk, disk::backup_manifest{.is_complete = true});
      disk::mark_restored(*sim_.at(id).storage.disk);
    } else if (settings_.origin != cluster_origin::members) {
      sim_.at(id).member = no_replica; // so that its id does not count as one that has lost data
      wipe(id);
    } else if (options.site.shard) { // a shard needs the unique name that founding would have given it
      disk::replace_file(*sim_.at(id).storage.disk, disk::identity_name,
                         disk::format_identity({id, initial_voters(), fmt::format("{:016x}", options.seed)}));
    }
  }
  start_all();
}

// ---- nodes

std::unique_ptr<simulated_process> server_cluster::make_process(machine& node) {
  return std::make_unique<server_process>(*this, node);
}

/// A removed node stops when it learns of its removal, or of a newer version that the others have adopted
/// since.
bool server_cluster::on_fatal(machine& node, const std::string& reason) {
  const auto has_removed_node = [&](replica_id id) {
    return running(id) && state(id).cluster().was_removed(node.member);
  };
  const bool is_about_removal = reason.contains("removed") || reason.contains("upgrade");
  // The nodes that know of the removal may be down, so the log is the evidence.
  const auto removes_node = [&](const raft::entry_ptr& entry) {
    const auto payload = entry ? cluster::decode_payload(*entry) : std::nullopt;
    const auto* const removal = payload ? std::get_if<cluster::remove_member>(&payload->operation) : nullptr;
    return removal && removal->name == name_of(node.id);
  };
  if (!is_about_removal ||
      !(std::ranges::any_of(ids(), has_removed_node) || std::ranges::any_of(sim_.committed(), removes_node)))
    return false;
  return machines_[node.id.value].was_removed = true;
}

void server_cluster::on_serving(machine& node, const disk::log_identity& identity) {
  if (identity.self != node.member) {
    node.change_member(identity.self);
    if (const auto founders = founders_of(settings_, place(), ids().size());
        identity.self.value < founders.size())
      node.storage.durable.apply(cluster::founding_log(founders));
  }
  if (!node.is_alive()) // a power loss has kept the identity from reaching the disk
    return;
  auto& self = machine_of(node.id);
  if (std::ranges::none_of(machines_, [](const installation& any) { return any.cluster_name.has_value(); }))
    volumes_.clear(); // an earlier founder has lost its disk before another one knew
  for (const auto& other : machines_)
    if (&other != &self && other.cluster_name && other.cluster_name != identity.cluster_name)
      add_violation(fmt::format("one cluster is founded: {} belongs to \"{}\", but {} to \"{}\"", self.name,
                                identity.cluster_name, other.name, *other.cluster_name));
  self.cluster_name = identity.cluster_name;
  if (volumes_.try_emplace(identity.self, self.volume).first->second != self.volume)
    add_violation(fmt::format("ids are never reused: {} has a new directory and the old id {}", self.name,
                              to_string(identity.self)));
}

void server_cluster::wipe_disk(machine& node) {
  auto& wiped = machine_of(node.id);
  wiped.cluster_name.reset();
  wiped.volume = ++volume_count_;
  wiped.was_removed = false;
  wiped.saved_users = nullptr;
  node.change_member(no_replica);
  node.wipe();
}

void server_cluster::unmount(replica_id id) {
  auto files = sim_.controlled(id).storage.disk->copy();
  check_usage(!unmounted_.contains(id), "the volume is already unmounted");
  read_stored_log(files, member_of(id));
  crash(id);
  auto& owner = machine_of(id);
  unmounted_.emplace(
      id, unmounted_volume{sim_.at(id).storage.disk->copy(), member_of(id), owner.volume, owner.saved_users});
  auto cluster_name = owner.cluster_name; // the cluster still exists
  wipe(id);
  owner.cluster_name = std::move(cluster_name);
}

void server_cluster::remount(replica_id id) {
  sim_.controlled(id);
  check_usage(unmounted_.contains(id), "the volume was not unmounted");
  crash(id);
  auto& stored = unmounted_.at(id);
  sim_.at(id).change_member(stored.member);
  sim_.at(id).restore_disk(std::move(stored.files));
  machine_of(id).volume = stored.volume;
  machine_of(id).saved_users = stored.saved_users;
  unmounted_.erase(id);
}

void server_cluster::copy_node(const server_cluster& original, replica_id id) {
  sim_.at(id).check_is_down();
  auto files = original.sim_.at(id).storage.disk->copy();
  read_stored_log(files, original.member_of(id));
  machine_of(id) = original.machine_of(id);
  sim_.at(id).change_member(original.member_of(id));
  sim_.at(id).restore_disk(std::move(files));
}

void server_cluster::grow() {
  sim_.loop().check_may_run();
  check_usage(!machines_.front().has_list,
              "only a cluster of cluster_origin::growth can grow, and only once");
  const auto first = ids().front();
  machines_.front().has_list = true;
  if (!sim_.is_alive(first))
    return;
  shut_down(first);
  start(first);
}

void server_cluster::set_memory_level(replica_id id, store::memory_level level) {
  check_usage(level <= store::memory_level::exhausted, "there is no such level");
  machine_of(id).memory.least_level = level;
}

void server_cluster::set_name(replica_id id, std::string name) {
  check_usage(cluster::is_valid_member_name(name), "a name has 1 to 255 characters and no spaces");
  machine_of(id).name = std::move(name);
}

void server_cluster::set_version(replica_id id, std::uint32_t version) {
  check_usage(version > 0, "versions begin at 1");
  machine_of(id).version = version;
}

void server_cluster::reset_peer_connections(replica_id id) {
  sim_.controlled(id);
  for (const auto other : ids()) {
    reset_peer_connection(id, other);
    reset_peer_connection(other, id);
  }
}

void server_cluster::reset_peer_connection(replica_id from, replica_id to) {
  sim_.controlled(from);
  sim_.at(to);
  if (const auto link = peers_.links.find(from); link != peers_.links.end() && peers_.links.contains(to))
    link->second->reset_connection(to);
}

void server_cluster::silence_peer_connection(replica_id from, replica_id to) {
  sim_.controlled(from);
  sim_.at(to);
  if (running(to) && running(from))
    peers_.links.at(from)->silence_connection(to);
}

void server_cluster::power_off(replica_id id) {
  sim_.controlled(id);
  if (const auto link = peers_.links.find(id); link != peers_.links.end())
    link->second->lose_power();
  crash(id);
}

void server_cluster::receive(replica_id node, const cluster::shard_contact& to, cluster::from_shard message) {
  const auto& receiver = machine_of(node);
  if (running(node) && (to.shard.empty() || to.shard == receiver.cluster_name) &&
      (to.node.empty() || to.node == receiver.name))
    sim_.at(node).process<server_process>()->on_link_event(std::move(message));
}

void server_cluster::receive(replica_id node, cluster::shard_unreachable failure) {
  if (sim_.at(node).actors())
    sim_.at(node).process<server_process>()->on_link_event(std::move(failure));
}

// ---- clients

std::optional<std::string> server_cluster::execute(const command& request, replica_id node,
                                                   duration timeout) {
  const auto deadline = sim_.loop().deadline_after(timeout);
  check_usage(!request.empty(), "a command must have a name");
  if (node == no_replica) {
    const auto found =
        std::ranges::find_if(ids(), [this](replica_id id) { return running(id) && !paused(id); });
    node = leader().value_or(found == ids().end() ? ids().front() : *found);
  }
  const auto client = sockets_.connect(sim_.at(node).id);
  sockets_.send(client, wire::encode(request));
  std::string input;
  const auto has_reply = [&] {
    std::string_view received = input += sockets_.receive(client);
    return !store::next_reply(received).empty();
  };
  run_until([&] { return has_reply() || !sockets_.is_connected(client); }, deadline);
  sockets_.disconnect(client);
  return has_reply() ? std::optional(input) : std::nullopt;
}

bool server_cluster::put(const std::string& key, const std::string& value) {
  sim_.loop().check_may_run();
  return execute({"SET", key, value}) == "+OK\r\n";
}

std::optional<std::string> server_cluster::get(const std::string& key) {
  sim_.loop().check_may_run();
  const auto reply = execute({"GET", key});
  return reply && reply->starts_with('$') ? std::optional(std::string(wire::last_bulk(*reply)))
                                          : std::nullopt;
}

// ---- inspection

const router::state_machine& server_cluster::state(replica_id id) const {
  return sim_.at(id)
      .running_actors()
      .inspect<actors::server_router>(actors::actor_kind::router)
      .core()
      .state();
}

replica_id server_cluster::pick_node(random_source& rng, const std::set<replica_id>& except) const {
  auto nodes = ids();
  std::erase_if(nodes, [&](replica_id id) { return !running(id) || except.contains(id); });
  return rng.pick(nodes.empty() ? ids() : nodes);
}

bool server_cluster::has_full_membership() const {
  const auto knows_all = [this](replica_id observer) {
    const auto& known = state(observer);
    const auto is_voter = [&](replica_id id) {
      const auto* const member = known.cluster().find(member_of(id));
      return member && !member->name.empty() && known.configuration().is_voter(member->id);
    };
    return known.cluster().members().size() == ids().size() &&
           known.configuration().voters.size() == ids().size() && std::ranges::all_of(ids(), is_voter);
  };
  return std::ranges::all_of(ids(), [&](replica_id id) { return running(id) && knows_all(id); });
}

bool server_cluster::is_founding() const {
  return settings_.origin == cluster_origin::founding && sim_.election_count() == 0;
}

bool server_cluster::serves_without(const std::set<replica_id>& faulty) const {
  const auto is_forming = [this](replica_id id) {
    return running(id) && state(id).configuration().voters.size() == 1;
  };
  const auto serves_clients = [&](replica_id id) {
    return running(id) && !faulty.contains(id) && !state(id).cluster().was_removed(member_of(id));
  };
  return std::ranges::any_of(ids(), serves_clients) &&
         (ids().size() == 1 || std::ranges::none_of(ids(), is_forming));
}

bool server_cluster::may_have_skipped(replica_id id, log_index index) const {
  return std::ranges::any_of(machine_of(id).skipped,
                             [&](const auto& range) { return range.first < index && index <= range.second; });
}

// ---- verification

void server_cluster::check_restored_gate() {
  if (settings_.origin != cluster_origin::restore || listed_node_count(settings_, ids().size()) < 3)
    return;
  for (const auto& entry : sim_.committed()) {
    const auto* const configuration = entry ? std::get_if<raft::configuration>(&entry->payload) : nullptr;
    if (!entry || (configuration && configuration->voters.size() > 1))
      return;
    for (const auto& write : cluster::decode_writes(*entry))
      if (std::holds_alternative<cluster::run_command>(write.operation))
        return add_violation(
            fmt::format("a restored node accepts no write alone: entry {}", entry->index.value));
  }
}

std::vector<std::string> server_cluster::verify() {
  sim_.loop().check_may_run();
  return replay().violations;
}

server_history::outcome server_cluster::replay() {
  sim_.loop().check_may_run();
  check_restored_gate();
  for (const auto id : ids())
    if (running(id))
      sim_.at(id).process<server_process>()->sample_checksum();
  sim_.compare_replicas(false); // the history compares the states
  const auto& log = sim_.committed();
  // An entry is null only if the check of the step that committed it has failed.
  auto outcome = std::ranges::count(log, nullptr) == 0 ? history_.check(log, initial_voters())
                                                       : server_history::outcome();
  outcome.violations.insert(outcome.violations.begin(), violations().begin(), violations().end());
  sim_.trace().violations(outcome.violations);
  sim_.trace().flush();
  return outcome;
}

} // namespace troupe::testkit
