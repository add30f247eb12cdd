#include "server/router/monitoring/cluster_monitor.hpp"

#include "server/resp/monitoring/readiness.hpp"
#include "server/store/limits/sizing.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::router {

namespace {

constexpr duration reachability_timeout = std::chrono::seconds(3); // reports come every second

std::string client_host(const cluster::status_report& report, std::string_view peer_address) {
  return report.client_host.empty() ? host_part(peer_address) : report.client_host;
}

std::int64_t unix_seconds(const actors::host& host) { return host.wall_clock().ms / 1000; }

} // namespace

cluster_monitor::cluster_monitor(const context& node) : context_(node) {
  const auto& advertised = node.setup.advertised;
  local_report_.memory_limit = node.setup.options.memory_limit;
  if (const auto capacity = node.setup.options.gauges.budget->data_capacity(); capacity != UINT64_MAX)
    local_report_.data_capacity.value = capacity;
  local_report_.is_catching_up.value = true;
  local_report_.client_host = advertised.clients.host;
  local_report_.client_port = advertised.clients.port;
  local_report_.sentinel_port = advertised.sentinel_port;
  local_report_.http_port = advertised.http_port;
  local_report_.topology.value = resp::topology_name(node.setup.topology);
  saves_.last_time = unix_seconds(node.host);
}

// ---- status

resp::node_status cluster_monitor::status() {
  auto current = current_status();
  has_been_ready_ = has_been_ready_ || resp::unready_reason(current.cluster).empty();
  const auto is_online_leader = [](const auto& node) { return node.is_leader && node.condition.is_up(); };
  if (condition_.error().empty() && std::ranges::any_of(current.cluster.endpoints, is_online_leader))
    leader_link_up_at_ = context_.now();
  return current;
}

resp::node_status cluster_monitor::current_status() const {
  const auto& state = context_.state;
  resp::cluster_status cluster{.name = context_.setup.cluster_name,
                               .id = to_string(context_.self()),
                               .condition = condition_,
                               .members = members(),
                               .term = context_.soft_state.term.value,
                               .version = state.cluster().version(),
                               .applied_index = state.applied().value,
                               .recent_index = recent_indexes_.front(),
                               .checksum_index = state.last_checksum().index.value,
                               .sync_latency = sync_latency_};
  cluster.endpoints = endpoints();
  cluster.has_caught_up = context_.has_session();
  cluster.is_forming = context_.is_forming();
  cluster.topology = context_.setup.topology;
  cluster.is_commit_stalled = commit_stall_.is_stalled();
  cluster.has_removed_voter = std::ranges::any_of(
      state.configuration().voters, [&state](replica_id id) { return state.cluster().was_removed(id); });
  if (leader_link_up_at_)
    cluster.leader_link_down_time = context_.now() - *leader_link_up_at_;
  describe_links(cluster);
  return {node_stats(), std::move(cluster), context_.request_timeout()};
}

std::vector<resp::cluster_status::member> cluster_monitor::members() const {
  std::vector<resp::cluster_status::member> described;
  for (const auto& node : context_.state.cluster().members())
    described.push_back(describe(node));
  return described;
}

void cluster_monitor::describe_links(resp::cluster_status& status) const {
  status.is_awaiting_links = !has_been_ready_ && !cluster::is_linked_like_leader(
                                                     reception(), context_.self(), context_.soft_state.leader,
                                                     context_.state.configuration().voters);
  for (const auto& link : links_.broken_links()) {
    const auto* const from = context_.state.cluster().find(link.from);
    const auto* const to = context_.state.cluster().find(link.to);
    if (from && to)
      status.broken_links.push_back({from->name, to->name});
  }
}

std::vector<replica_id> cluster_monitor::heard_peers() const {
  std::vector<replica_id> heard;
  for (const auto& [id, peer] : peers_)
    if (is_reachable(peer))
      heard.push_back(id);
  return heard;
}

cluster::reception_map cluster_monitor::reception() const {
  cluster::reception_map heard;
  heard.emplace(context_.self(), heard_peers());
  for (const auto& [id, peer] : peers_)
    if (is_reachable(peer))
      heard.emplace(id, peer.report.heard_peers.value);
  return heard;
}

/// The addresses and conditions of all nodes, beginning with this one. Built from the reports, because the
/// members are unknown until the data is loaded.
std::vector<resp::node_endpoint> cluster_monitor::endpoints() const {
  const auto endpoint = [this](replica_id id, std::string_view address,
                               const cluster::status_report& report) {
    return resp::node_endpoint{.id = to_string(id),
                               .host = client_host(report, address),
                               .port = report.client_port,
                               .sentinel_port = report.sentinel_port,
                               .peer_port = parse_host_port(address).value_or(host_port{}).port,
                               .applied_index = report.applied.value,
                               .is_leader = id == context_.soft_state.leader,
                               .was_leader = id == last_leader_,
                               .condition = condition_of(id),
                               .is_advertised = !report.client_host.empty()};
  };
  const auto* const self = context_.state.cluster().find(context_.self());
  std::vector nodes{endpoint(context_.self(), self ? self->address : std::string(), current_report())};
  nodes.front().peer_port = context_.setup.advertised.peer_port;
  for (const auto& [id, peer] : peers_)
    if (!context_.state.cluster().was_removed(id)) {
      nodes.push_back(endpoint(id, peer.address, peer.report));
      nodes.back().silent_seconds = (context_.now() - peer.heard_at) / std::chrono::seconds(1);
    }
  return nodes;
}

resp::node_stats cluster_monitor::node_stats() const {
  const auto& keyspace = context_.state.keyspace();
  resp::node_stats stats;
  // A shard stages incoming keys in another database, which clients must not see.
  const auto databases = keyspace.state().shard ? 1 : resp::database_count;
  for (std::size_t n = 0; n < databases; ++n) {
    const auto& database = keyspace.state().databases[n];
    stats.keyspace[n] = {database.size(), database.expires_count(),
                         static_cast<std::uint64_t>(database.average_ttl_ms()),
                         database.field_ttl_key_count()};
  }
  stats.scripts = keyspace.state().scripts.all().size();
  stats.libraries = keyspace.state().libraries.all().size();
  stats.functions = keyspace.state().libraries.function_count();
  stats.is_snapshotting = local_report_.is_snapshotting;
  stats.saves = saves_;
  stats.saves.is_last_invalid = context_.state.snapshots().verification_error().has_value();
  stats.saves.last_index = context_.state.snapshots().last_snapshot().index.value;
  stats.used_memory = keyspace.used_bytes();
  stats.script_memory = keyspace.state().scripts.used_bytes() + keyspace.state().libraries.used_bytes();
  stats.lua_memory = keyspace.state().engine.used_bytes();
  stats.held_pops = keyspace.state().pops.all().size();
  stats.lazy_free_objects = keyspace.state().shared.lazy_free.size();
  const auto& counters = keyspace.state().shared.counters;
  stats.counters = {counters.hits, counters.misses, counters.expired_keys, counters.expired_fields};
  // Until the cluster has a `maxmemory`, report that of the command line: this node's writes follow its
  // proposal of that value in the log.
  const auto& settings = *keyspace.state().settings;
  stats.maxmemory = settings.limits().maxmemory;
  for (const auto& [name, value] : context_.setup.options.initial_settings)
    if (name == store::maxmemory_limit.name && !settings.values().contains(name))
      stats.maxmemory = static_cast<std::uint64_t>(store::parse_integer(value).value_or(0));
  if (const auto backup = settings.values().find(store::last_backup_setting);
      backup != settings.values().end())
    stats.last_backup_time = store::parse_integer(backup->second).value_or(0);
  stats.peak_memory = std::max(local_report_.peak_memory.value, stats.used_memory);
  if (context_.setup.hooks.read_process_stats)
    context_.setup.hooks.read_process_stats(stats);
  return stats;
}

resp::cluster_status::member cluster_monitor::describe(const cluster::member& node) const {
  const auto& configuration = context_.state.configuration();
  resp::cluster_status::member status;
  status.id = to_string(node.id);
  status.name = node.name;
  status.address = node.address;
  status.role = configuration.is_voter(node.id)     ? "voter"
                : configuration.is_learner(node.id) ? "learner"
                                                    : "joining";
  status.is_leader = context_.soft_state.leader == node.id;
  status.condition = condition_of(node.id);
  const auto& local_checksum = context_.state.last_checksum();
  if (const auto checksum = checksums_.find(node.id);
      checksum != checksums_.end() && checksum->second.is_comparable(local_checksum))
    status.checksum_matches = checksum->second.value == local_checksum.value;
  if (const auto traffic = traffic_.find(node.id); traffic != traffic_.end())
    status.traffic = traffic->second;
  if (node.id == context_.self())
    describe_self(status);
  else if (const auto peer = peers_.find(node.id); peer != peers_.end())
    describe_peer(peer->second, status);
  return status;
}

void cluster_monitor::describe_self(resp::cluster_status::member& status) const {
  status.name = context_.setup.self.name; // the replicated name lags until this node's session is open
  if (context_.state.cluster().members().size() == 1)
    status.address = context_.setup.self.address; // there is no peer to update the replicated one
  else if (context_.state.last_checksum().index != log_index{})
    status.checksum_matches = true;
  status.host = client_host(local_report_, status.address);
  status.lag = static_cast<std::uint64_t>(local_lag());
  status.last_report = current_report();
}

void cluster_monitor::describe_peer(const peer_status& peer, resp::cluster_status::member& status) const {
  const auto applied = context_.state.applied();
  status.host = client_host(peer.report, peer.address);
  status.last_report = peer.report;
  if (!is_reachable(peer)) { // assume no progress since its last report
    status.lag = applied - std::min(applied, peer.report.applied);
    return;
  }
  status.lag = static_cast<std::uint64_t>(local_lag() - peer.entries_ahead);
  // Extrapolate, because the report is up to a second old.
  status.last_report.applied = applied + static_cast<std::uint64_t>(peer.entries_ahead);
}

/// The number of entries by which this node trails the most advanced reachable peer.
std::int64_t cluster_monitor::local_lag() const {
  std::int64_t lag = 0;
  for (const auto& [id, peer] : peers_)
    if (is_reachable(peer))
      lag = std::max(lag, peer.entries_ahead);
  return lag;
}

// ---- conditions

cluster::member_condition cluster_monitor::condition_of(replica_id id) const {
  if (id == context_.self())
    return condition_;
  const auto peer = peers_.find(id);
  if (peer == peers_.end())
    return cluster::member_condition::unreachable;
  return {peer->second.report, {is_reachable(peer->second), is_stalled(id), peer->second.is_lagging}};
}

bool cluster_monitor::is_stalled(replica_id id) const {
  const auto stall = stalls_.find(id);
  return stall != stalls_.end() && stall->second.is_stalled();
}

void cluster_monitor::update_condition() {
  condition_ = {local_report_,
                {.is_stalled = is_stalled(context_.self()),
                 .is_lagging = context_.state.applied() < recent_indexes_.front()}};
}

bool cluster_monitor::update_report(bool is_loading, bool is_memory_exhausted) {
  const bool is_halted = context_.pause == memory_pause::halted;
  const auto current =
      std::tuple(is_loading, is_memory_exhausted, is_halted,
                 !is_halted && context_.pause != memory_pause::none, context_.is_catching_up);
  auto& own = local_report_;
  auto reported = std::tie(own.is_loading, own.is_memory_exhausted.value, own.is_halted.value,
                           own.is_reloading.value, own.is_catching_up.value);
  if (reported == current)
    return false;
  reported = current;
  update_condition();
  report_now();
  return true;
}

void cluster_monitor::set_too_slow(bool is_too_slow) {
  if (std::exchange(local_report_.is_too_slow.value, is_too_slow) == is_too_slow)
    return;
  update_condition();
  report_now();
  context_.responses.request_status();
}

// ---- memory

const cluster::status_report* cluster_monitor::report_of(replica_id id) const {
  if (id == context_.self())
    return &local_report_;
  const auto peer = peers_.find(id);
  return peer == peers_.end() ? nullptr : &peer->second.report;
}

std::uint64_t cluster_monitor::peer_data_bytes() const {
  std::uint64_t bytes = 0;
  for (const auto& [id, peer] : peers_)
    bytes = std::max(bytes, is_reachable(peer) ? peer.report.memory : 0);
  return bytes;
}

bool cluster_monitor::has_spare_majority() const {
  const auto& voters = context_.state.configuration().voters;
  const auto spare = std::ranges::count_if(voters, [this](replica_id id) {
    return condition_of(id).is_up() && !report_of(id)->is_memory_exhausted.value;
  });
  return 2 * spare > std::ssize(voters);
}

std::optional<std::string> cluster_monitor::exhausted_memory_error() const {
  const auto stops_growth = [this](replica_id id, const cluster::status_report& report) {
    return report.is_memory_exhausted.value &&
           condition_of(id).stops_growth(report.data_capacity.value, data_bytes(), has_spare_majority());
  };
  auto exhausted = stops_growth(context_.self(), local_report_) ? context_.self() : no_replica;
  for (const auto& [id, peer] : peers_)
    if (stops_growth(id, peer.report))
      exhausted = id;
  return exhausted == no_replica ? std::nullopt : memory_error_of(exhausted);
}

cluster_monitor::member_capacity cluster_monitor::smallest_capacity() const {
  member_capacity smallest{context_.self(), context_.setup.options.gauges.budget->data_capacity()};
  for (const auto& [id, peer] : peers_)
    if (const auto bytes = peer.report.data_capacity.value;
        bytes > 0 && bytes < smallest.bytes && is_reachable(peer) &&
        context_.state.cluster().find(id) != nullptr && condition_of(id).limits_data(bytes, data_bytes()))
      smallest = {id, bytes};
  return smallest;
}

std::optional<std::uint64_t> cluster_monitor::smallest_memory(std::uint64_t assumed) const {
  std::optional<std::uint64_t> smallest;
  for (const auto& member : context_.state.cluster().members()) {
    const auto* const report = report_of(member.id);
    const auto bytes = report ? report->memory_limit : assumed;
    const auto capacity = report ? report->data_capacity.value : store::data_capacity_for(assumed);
    // An absent member that had halted would halt again.
    const auto lowers = [&](cluster::member_condition any) {
      return any.lowers_maxmemory(capacity, data_bytes());
    };
    if (bytes > 0 && lowers(condition_of(member.id)) && (!report || lowers({*report, {}})))
      smallest = std::min(bytes, smallest.value_or(bytes));
  }
  return smallest;
}

std::optional<std::string> cluster_monitor::memory_error_of(replica_id id) const {
  const auto* const member = context_.state.cluster().find(id);
  if (member == nullptr)
    return std::nullopt;
  return fmt::format("OOM The node {} is out of memory, so the data cannot grow; this command had no effect",
                     member->name);
}

// ---- reports

void cluster_monitor::check() {
  std::erase_if(peers_, [&](const auto& peer) { return context_.state.cluster().was_removed(peer.first); });
  local_report_.applied = context_.state.applied();
  local_report_.memory = context_.state.keyspace().used_bytes();
  if (context_.now() >= slow_term_ends_at_)
    local_report_.slow_term = {};
  if (const auto& find_obstacle = context_.setup.hooks.find_restart_obstacle)
    local_report_.obstacle.value = find_obstacle();
  detect_stalls();
  update_condition();
  links_.observe(reception(), context_.now());
  context_.out.status_broadcast = {current_report(), context_.state.last_checksum()};
}

void cluster_monitor::report_now() {
  for (const auto& member : context_.state.cluster().members())
    if (is_reachable(member.id))
      introduce_to(member.id);
}

/// Sends this node's report ahead of the periodic one. A peer that has none yet replies with its own, so both
/// can tell clients the other's address.
void cluster_monitor::introduce_to(replica_id peer) {
  context_.out.notices.push_back({peer, current_report()});
}

void cluster_monitor::set_snapshotting(bool is_active) {
  if (std::exchange(local_report_.is_snapshotting, is_active) != is_active)
    report_now();
}

void cluster_monitor::on_snapshot_ended(bool is_stored) {
  if (!context_.setup.is_durable) // it has only compacted the log
    return;
  ++(is_stored ? saves_.count : saves_.failures);
  saves_.has_last_failed = !is_stored;
  if (is_stored)
    saves_.last_time = unix_seconds(context_.host);
  context_.responses.request_status(); // SAVE may be waiting
}

void cluster_monitor::set_slow_term(term_number term) {
  local_report_.slow_term.value = term;
  slow_term_ends_at_ = context_.now() + std::chrono::minutes(2); // a peer that restarts takes it for news
}

cluster::status_report cluster_monitor::current_report() const {
  auto report = local_report_;
  report.term = context_.soft_state.term;
  report.applied = context_.state.applied();
  report.heard_peers.value = heard_peers();
  report.has_invalid_snapshot.value = context_.state.snapshots().verification_error().has_value();
  return report;
}

void cluster_monitor::detect_stalls() {
  // Progress counts only what is both applied and stored, because a follower whose disk hangs still applies
  // what the others commit.
  const auto progress = [](const cluster::status_report& status) {
    return std::min(status.applied, status.stored);
  };
  std::map<replica_id, log_index> reachable{{context_.self(), progress(local_report_)}};
  auto highest = local_report_.applied;
  for (const auto& [id, peer] : peers_) {
    highest = std::max(highest, peer.report.applied);
    if (is_reachable(peer))
      reachable.emplace(id, progress(peer.report));
  }
  std::shift_left(recent_indexes_.begin(), recent_indexes_.end(), 1);
  recent_indexes_.back() = highest;
  std::erase_if(stalls_, [&](const auto& stall) { return !reachable.contains(stall.first); });
  for (const auto& [id, index] : reachable)
    stalls_[id].observe(index, highest);
  // Also check that the leader applies what it has stored. If the disks of a majority hang, nothing is
  // applied anywhere, so no member lags.
  const auto leader = context_.soft_state.leader;
  if (context_.is_leader())
    commit_stall_.observe(local_report_.applied, local_report_.stored);
  else if (is_reachable(leader))
    commit_stall_.observe(peers_.at(leader).report.applied, peers_.at(leader).report.stored);
  else
    commit_stall_ = {};
}

bool cluster_monitor::on_report(replica_id from, const std::string& address,
                                const cluster::status_report& report) {
  const bool is_new = !is_reachable(from);
  const auto summary = [&] {
    return std::tuple(condition_of(from), is_draining(from),
                      is_reachable(from) && peers_.at(from).report.is_memory_exhausted.value);
  };
  const auto before = summary();
  const auto entries_ahead = static_cast<std::int64_t>(report.applied.value - context_.state.applied().value);
  peers_.insert_or_assign(from,
                          peer_status{address, report, context_.now() + reachability_timeout, entries_ahead,
                                      context_.now(), report.applied < recent_indexes_.front()});
  if (is_new) // the reply also tells the peer that it is heard
    introduce_to(from);
  return summary() != before;
}

bool cluster_monitor::is_reachable(replica_id id) const {
  const auto peer = peers_.find(id);
  return peer != peers_.end() && is_reachable(peer->second);
}

bool cluster_monitor::may_be_running(replica_id id) const {
  if (id == context_.self() || is_reachable(id))
    return true;
  if (context_.is_leader())
    return false;
  const auto leader = context_.soft_state.leader;
  return !is_reachable(leader) || std::ranges::count(peers_.at(leader).report.heard_peers.value, id) > 0;
}

log_index cluster_monitor::last_peer_checksum() const {
  log_index highest;
  for (const auto& [id, checksum] : checksums_)
    highest = std::max(highest, checksum.index);
  return highest;
}

bool cluster_monitor::is_peer_snapshotting() const {
  return std::ranges::any_of(peers_, [this](const auto& peer) {
    return peer.second.report.is_snapshotting && is_reachable(peer.second);
  });
}

void cluster_monitor::on_leader_changed() {
  if (!context_.has_leader())
    return;
  last_leader_ = context_.soft_state.leader;
  if (!context_.is_leader() && !is_reachable(last_leader_))
    introduce_to(last_leader_);
}

void cluster_monitor::keep_reachable(replica_id id) {
  if (is_reachable(id))
    peers_.at(id).reachable_until = context_.now() + reachability_timeout;
}

void cluster_monitor::mark_unreachable(replica_id id) {
  if (const auto peer = peers_.find(id); peer != peers_.end())
    peer->second.reachable_until = {};
}

void cluster_monitor::update(const actors::storage_stats& stats) {
  local_report_.stored = stats.stored;
  sync_latency_ = stats.sync_latency;
}

void cluster_monitor::update(const actors::disk_space& space) {
  local_report_.disk_available = space.available;
  local_report_.disk_capacity.value = space.capacity;
  local_report_.disk_index.value = space.stored;
}

bool cluster_monitor::is_draining(replica_id id) const {
  const auto peer = peers_.find(id);
  return peer != peers_.end() && peer->second.report.is_draining.value;
}

void cluster_monitor::update(const client_stats& stats) {
  local_report_.clients = stats.clients;
  local_report_.commands = stats.commands;
  local_report_.latency_p50 = stats.latency_p50;
  local_report_.latency_p99 = stats.latency_p99;
  const bool is_draining = stats.is_draining || stats.is_shutting_down;
  if (std::exchange(local_report_.is_draining.value, is_draining) != is_draining)
    report_now();
}

std::optional<std::string> cluster_monitor::find_checksum_mismatch() const {
  const auto& local_checksum = context_.state.last_checksum();
  const auto& members = context_.state.cluster().members();
  std::vector<state_checksum> peer_checksums;
  for (const auto& node : members)
    if (const auto checksum = checksums_.find(node.id); checksum != checksums_.end())
      peer_checksums.push_back(checksum->second);
  if (!differs_from_majority(local_checksum, peer_checksums, members.size()))
    return std::nullopt;
  return fmt::format("checksum mismatch at index {}: this node's data differs from the majority's, and its "
                     "memory or disk may be faulty. Restart it with an empty directory",
                     local_checksum.index.value);
}

std::string cluster_monitor::observed_address(replica_id id) const {
  return is_reachable(id) ? peers_.at(id).address : std::string();
}

} // namespace troupe::router
