#include "server/router/monitoring/cluster_monitor.hpp"

#include "server/resp/monitoring/readiness.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>

namespace troupe::router {

namespace {

std::string client_host(const cluster::status_report& report, std::string_view peer_address) {
  return report.client_host.empty() ? host_part(peer_address) : report.client_host;
}

std::int64_t unix_seconds(const actors::host& host) { return host.wall_clock().ms / 1000; }

} // namespace

cluster_monitor::cluster_monitor(const context& node, const member_table& members)
    : context_(node), members_(members), durable_snapshot_(node.setup.startup.snapshot_index) {
  saves_.last_time = unix_seconds(node.host);
}

resp::node_status cluster_monitor::status() {
  auto current = current_status();
  has_been_ready_ = has_been_ready_ || resp::unready_reason(current.cluster).empty();
  const auto is_online_leader = [](const auto& node) { return node.is_leader && node.condition.is_up(); };
  if (members_.condition().error().empty() &&
      std::ranges::any_of(current.cluster.endpoints, is_online_leader))
    leader_link_up_at_ = context_.now();
  return current;
}

resp::node_status cluster_monitor::current_status() const {
  const auto& state = context_.state;
  resp::cluster_status cluster{.name = context_.setup.cluster_name,
                               .id = context_.self(),
                               .condition = members_.condition(),
                               .members = members(),
                               .term = context_.soft_state.term.value,
                               .version = state.cluster().version(),
                               .applied_index = state.applied().value,
                               .recent_index = members_.recent_index(),
                               .checksum_index = state.last_checksum().index.value,
                               .sync_latency = sync_latency_};
  cluster.endpoints = endpoints();
  cluster.has_caught_up = context_.has_session();
  cluster.is_forming = context_.is_forming();
  cluster.topology = context_.setup.topology;
  cluster.is_commit_stalled = members_.is_commit_stalled();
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
  status.is_awaiting_links =
      !has_been_ready_ &&
      !cluster::is_linked_like_leader(members_.reception(), context_.self(), context_.soft_state.leader,
                                      context_.state.configuration().voters);
  for (const auto& link : members_.broken_links()) {
    const auto* const from = context_.state.cluster().find(link.from);
    const auto* const to = context_.state.cluster().find(link.to);
    if (from && to)
      status.broken_links.push_back({from->name, to->name});
  }
}

/// The addresses and conditions of all nodes, beginning with this one. Built from the reports, because the
/// members are unknown until the data is loaded.
std::vector<resp::node_endpoint> cluster_monitor::endpoints() const {
  const auto endpoint = [this](replica_id id, std::string_view address,
                               const cluster::status_report& report) {
    return resp::node_endpoint{.id = id,
                               .host = client_host(report, address),
                               .port = report.client_port,
                               .sentinel_port = report.sentinel_port,
                               .peer_port = parse_host_port(address).value_or(host_port{}).port,
                               .applied_index = report.applied.value,
                               .is_leader = id == context_.soft_state.leader,
                               .was_leader = id == members_.last_leader(),
                               .condition = members_.condition_of(id),
                               .is_advertised = !report.client_host.empty()};
  };
  const auto* const self = context_.state.cluster().find(context_.self());
  std::vector nodes{
      endpoint(context_.self(), self ? self->address : std::string(), members_.current_report())};
  nodes.front().peer_port = context_.setup.advertised.peer_port;
  for (const auto& [id, peer] : members_.peers())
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
  stats.is_snapshotting = members_.own_report().is_snapshotting || !unsynced_snapshots_.empty();
  stats.saves = saves_;
  stats.saves.is_last_invalid = context_.state.snapshots().verification_error().has_value();
  stats.saves.last_index = durable_snapshot_.value;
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
  stats.peak_memory = std::max(members_.own_report().peak_memory.value, stats.used_memory);
  if (context_.setup.hooks.read_process_stats)
    context_.setup.hooks.read_process_stats(stats);
  return stats;
}

resp::cluster_status::member cluster_monitor::describe(const cluster::member& node) const {
  const auto& configuration = context_.state.configuration();
  resp::cluster_status::member status;
  status.id = node.id;
  status.name = node.name;
  status.address = node.address;
  status.role = configuration.is_voter(node.id)     ? resp::member_role::voter
                : configuration.is_learner(node.id) ? resp::member_role::learner
                                                    : resp::member_role::joining;
  status.is_leader = context_.soft_state.leader == node.id;
  status.condition = members_.condition_of(node.id);
  status.checksum_matches = members_.checksum_matches(node.id);
  if (const auto traffic = traffic_.find(node.id); traffic != traffic_.end())
    status.traffic = traffic->second;
  if (node.id == context_.self())
    describe_self(status);
  else if (const auto peer = members_.peers().find(node.id); peer != members_.peers().end())
    describe_peer(peer->second, status);
  return status;
}

void cluster_monitor::describe_self(resp::cluster_status::member& status) const {
  status.name = context_.setup.self.name; // the replicated name lags until this node's session is open
  if (context_.state.cluster().members().size() == 1)
    status.address = context_.setup.self.address; // there is no peer to update the replicated one
  else if (context_.state.last_checksum().index != log_index{})
    status.checksum_matches = true;
  status.host = client_host(members_.own_report(), status.address);
  status.lag = static_cast<std::uint64_t>(local_lag());
  status.last_report = members_.current_report();
}

void cluster_monitor::describe_peer(const member_table::peer_status& peer,
                                    resp::cluster_status::member& status) const {
  const auto applied = context_.state.applied();
  status.host = client_host(peer.report, peer.address);
  status.last_report = peer.report;
  if (!members_.is_reachable(peer)) { // assume no progress since its last report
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
  for (const auto& [id, peer] : members_.peers())
    if (members_.is_reachable(peer))
      lag = std::max(lag, peer.entries_ahead);
  return lag;
}

void cluster_monitor::on_snapshot_written(log_index last, std::uint64_t request) {
  if (!context_.setup.is_durable) // it has only compacted the log
    return;
  unsynced_snapshots_[last] = request;
  saves_.has_last_failed = false;
  count_durable_snapshots();
}

void cluster_monitor::on_snapshot_failed() {
  if (!context_.setup.is_durable)
    return;
  ++saves_.failures;
  saves_.has_last_failed = true;
  context_.responses.request_status(); // SAVE may be waiting
}

void cluster_monitor::update(const actors::disk_space& space) {
  durable_snapshot_ = std::max({durable_snapshot_, space.durable_snapshot, space.snapshot});
  count_durable_snapshots();
  saves_.awaits_space = !unsynced_snapshots_.empty() && space.available == 0;
}

void cluster_monitor::count_durable_snapshots() {
  auto& unsynced = unsynced_snapshots_;
  for (; !unsynced.empty() && unsynced.begin()->first <= durable_snapshot_;
       unsynced.erase(unsynced.begin())) {
    ++saves_.count;
    saves_.served_request = std::max(saves_.served_request, unsynced.begin()->second);
    saves_.last_time = unix_seconds(context_.host);
    context_.responses.request_status(); // SAVE may be waiting
  }
}

} // namespace troupe::router
