#include "app/server/status_collector.hpp"

#include "app/version.hpp"
#include "store/keyspace.hpp"

#include <fmt/format.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <utility>

namespace troupe::app {

namespace {

std::uint64_t resident_bytes() {
  std::uint64_t total = 0, resident = 0;
  std::ifstream("/proc/self/statm") >> total >> resident;
  return resident * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

} // namespace

redis::node_stats status_collector::stats(const actors::server& server) {
  const auto& state = static_cast<const store::keyspace&>(server.state());
  redis::node_stats result;
  result.version = version;
  for (std::size_t n = 0; n < redis::database_count; ++n) {
    const auto& database = state.state().databases[n];
    result.keyspace[n] = {database.size(), database.expires_count(), 0};
  }
  result.scripts = state.state().scripts.all().size();
  result.used_memory = state.used_bytes();
  peak_memory_ = std::max(peak_memory_, result.used_memory);
  result.peak_memory = peak_memory_;
  result.resident_memory = resident_bytes();
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  result.cpu_seconds_system = seconds(usage.ru_stime);
  result.cpu_seconds_user = seconds(usage.ru_utime);
  return result;
}

bool status_collector::peer_status::is_reachable() const {
  constexpr auto timeout = std::chrono::seconds(3); // reports come every second
  return steady::now() < last_seen + timeout;
}

/// The number of entries by which this node trails the most advanced reachable peer.
std::int64_t status_collector::local_lag() const {
  std::int64_t lag = 0;
  for (const auto& [id, peer] : peers_)
    if (peer.is_reachable())
      lag = std::max(lag, peer.entries_ahead);
  return lag;
}

std::uint64_t status_collector::peer_lag(const peer_status& peer, log_index applied) const {
  if (peer.is_reachable())
    return static_cast<std::uint64_t>(local_lag() - peer.entries_ahead);
  return applied - std::min(applied, peer.report.applied); // assume no progress since its last report
}

redis::cluster_status status_collector::cluster(const actors::server& server) const {
  const auto& router = server.router();
  redis::cluster_status result{.name = cluster_name_,
                               .id = to_string(self_),
                               .last_id = to_string(router.cluster().last_id()),
                               .members = {}};
  result.term = router.soft_state().term.value;
  result.applied_index = router.applied().value;
  const auto& local_checksum = router.last_checksum();
  result.checksum_index = local_checksum.index.value;
  result.write_latency = router.write_latency();
  result.apply_latency = router.apply_latency();
  for (const auto& node : router.cluster().members()) {
    const auto* const role = router.configuration().is_voter(node.id)     ? "voter"
                             : router.configuration().is_learner(node.id) ? "learner"
                                                                          : "joining";
    auto& status = result.members.emplace_back();
    status.id = to_string(node.id);
    status.name = node.name;
    status.address = node.address;
    status.role = role;
    status.is_leader = router.soft_state().leader == node.id;
    if (const auto checksum = checksums_.find(node.id);
        checksum != checksums_.end() && checksum->second.is_comparable(local_checksum))
      status.checksum_matches = checksum->second.value == local_checksum.value;
    if (const auto traffic = traffic_.find(node.id); traffic != traffic_.end())
      status.traffic = traffic->second;
    if (node.id == self_) {
      status.is_reachable = true;
      if (router.cluster().members().size() == 1)
        status.address.clear(); // may be stale, as there is no peer to update it
      if (local_checksum.index != log_index{} && router.cluster().members().size() > 1)
        status.checksum_matches = true;
      status.lag = static_cast<std::uint64_t>(local_lag());
      status.last_report = local_report_;
      status.last_report.applied = router.applied();
    } else if (const auto peer = peers_.find(node.id); peer != peers_.end()) {
      status.is_reachable = peer->second.is_reachable();
      status.lag = peer_lag(peer->second, router.applied());
      status.host = peer->second.address.substr(0, peer->second.address.rfind(':'));
      status.last_report = peer->second.report;
      if (status.is_reachable) // extrapolate: the report is up to a second old
        status.last_report.applied = {router.applied().value +
                                      static_cast<std::uint64_t>(peer->second.entries_ahead)};
    }
    if (const auto stall = stalls_.find(node.id); stall != stalls_.end())
      status.is_stalled = status.is_reachable && stall->second.is_stalled();
  }
  return result;
}

cluster::status_report status_collector::make_report(const actors::server& server,
                                                     redis::server_state& clients) {
  std::erase_if(peers_, [&](const auto& peer) { return server.router().cluster().was_removed(peer.first); });
  constexpr double tail_quantile = 0.99;
  const auto latency = clients.latency().since(std::exchange(reported_latency_, clients.latency()));
  local_report_.client_port = clients.settings().port;
  local_report_.term = server.router().soft_state().term;
  local_report_.applied = server.router().applied();
  local_report_.clients = clients.connections().size();
  local_report_.memory = static_cast<const store::keyspace&>(server.state()).used_bytes();
  local_report_.commands = clients.commands_per_second();
  local_report_.latency_p50 = latency.quantile(0.5);
  local_report_.latency_p99 = latency.quantile(tail_quantile);
  detect_stalls();
  return local_report_;
}

void status_collector::detect_stalls() {
  // A follower whose disk hangs still applies what the others commit.
  const auto progress = [](const cluster::status_report& status) {
    return std::min(status.applied, status.stored);
  };
  std::map<replica_id, log_index> reachable{{self_, progress(local_report_)}};
  auto highest = local_report_.applied;
  for (const auto& [id, peer] : peers_) {
    highest = std::max(highest, peer.report.applied);
    if (peer.is_reachable())
      reachable.emplace(id, progress(peer.report));
  }
  std::erase_if(stalls_, [&](const auto& stall) { return !reachable.contains(stall.first); });
  for (const auto& [id, index] : reachable)
    stalls_[id].observe(index, highest);
}

void status_collector::on_report(const actors::server& server, replica_id from, const std::string& address,
                                 const cluster::status_report& report) {
  const auto entries_ahead =
      static_cast<std::int64_t>(report.applied.value - server.router().applied().value);
  peers_.insert_or_assign(from, peer_status{address, report, steady::now(), entries_ahead});
}

std::string status_collector::checksum_mismatch(const actors::server& server) const {
  const auto& local_checksum = server.router().last_checksum();
  const auto& members = server.router().cluster().members();
  std::vector<cluster::state_checksum> peer_checksums;
  for (const auto& node : members)
    if (const auto checksum = checksums_.find(node.id); checksum != checksums_.end())
      peer_checksums.push_back(checksum->second);
  if (!cluster::differs_from_majority(local_checksum, peer_checksums, members.size()))
    return {};
  return fmt::format("checksum mismatch at index {}: this node's data differs from the majority's, and its "
                     "memory or disk may be faulty. Restart it with an empty directory and --join",
                     local_checksum.index.value);
}

/// Keeps the peer's last report.
void status_collector::mark_unreachable(replica_id id) {
  if (const auto peer = peers_.find(id); peer != peers_.end())
    peer->second.last_seen = {};
}

std::vector<command> status_collector::address_updates(const actors::server& server) const {
  const auto leader = server.router().soft_state().leader;
  const auto& members = server.router().cluster().members();
  const auto observed_address = [this](replica_id id) {
    const auto peer = peers_.find(id);
    return peer != peers_.end() && peer->second.is_reachable() ? peer->second.address : std::string();
  };
  // The leader cannot observe its own address.
  const auto first = std::find_if(members.begin(), members.end(), [&](const auto& node) {
    return node.id != leader && (node.id == self_ || !observed_address(node.id).empty());
  });
  const bool updates_leader = first != members.end() && first->id == self_;
  std::vector<command> updates;
  for (const auto& node : members)
    if (node.id == leader ? updates_leader : leader == self_)
      if (auto address = observed_address(node.id); !address.empty() && address != node.address)
        updates.push_back({".move", to_string(node.id), address});
  return updates;
}

} // namespace troupe::app
