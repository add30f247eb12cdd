#include "server/router/member_table.hpp"

#include "server/store/limits/sizing.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::router {

namespace {

constexpr duration reachability_timeout = std::chrono::seconds(3); // reports come every second

} // namespace

member_table::member_table(const context& node) : context_(node) {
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
}

// ---- links

std::vector<replica_id> member_table::heard_peers() const {
  std::vector<replica_id> heard;
  for (const auto& [id, peer] : peers_)
    if (is_reachable(peer))
      heard.push_back(id);
  return heard;
}

cluster::reception_map member_table::reception() const {
  cluster::reception_map heard;
  heard.emplace(context_.self(), heard_peers());
  for (const auto& [id, peer] : peers_)
    if (is_reachable(peer))
      heard.emplace(id, peer.report.heard_peers.value);
  return heard;
}

// ---- conditions

cluster::member_condition member_table::condition_of(replica_id id) const {
  if (id == context_.self())
    return condition_;
  const auto peer = peers_.find(id);
  if (peer == peers_.end())
    return cluster::member_condition::unreachable;
  return {peer->second.report, {is_reachable(peer->second), is_stalled(id), peer->second.is_lagging}};
}

bool member_table::is_stalled(replica_id id) const {
  const auto stall = stalls_.find(id);
  return stall != stalls_.end() && stall->second.is_stalled();
}

void member_table::update_condition() {
  condition_ = {local_report_,
                {.is_stalled = is_stalled(context_.self()),
                 .is_lagging = context_.state.applied() < recent_indexes_.front()}};
}

bool member_table::update_report(bool is_loading, bool is_memory_exhausted, memory_pause pause) {
  const bool is_halted = pause == memory_pause::halted;
  const auto current = std::tuple(is_loading, is_memory_exhausted, is_halted,
                                  !is_halted && pause != memory_pause::none, context_.is_catching_up);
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

void member_table::set_too_slow(bool is_too_slow) {
  if (std::exchange(local_report_.is_too_slow.value, is_too_slow) == is_too_slow)
    return;
  update_condition();
  report_now();
  context_.responses.request_status();
}

// ---- memory

const cluster::status_report* member_table::report_of(replica_id id) const {
  if (id == context_.self())
    return &local_report_;
  const auto peer = peers_.find(id);
  return peer == peers_.end() ? nullptr : &peer->second.report;
}

std::uint64_t member_table::peer_data_bytes() const {
  std::uint64_t bytes = 0;
  for (const auto& [id, peer] : peers_)
    bytes = std::max(bytes, is_reachable(peer) ? peer.report.memory : 0);
  return bytes;
}

bool member_table::has_spare_majority() const {
  const auto& voters = context_.state.configuration().voters;
  const auto spare = std::ranges::count_if(voters, [this](replica_id id) {
    return condition_of(id).is_up() && !report_of(id)->is_memory_exhausted.value;
  });
  return 2 * spare > std::ssize(voters);
}

std::optional<std::string> member_table::exhausted_memory_error() const {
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

member_table::member_capacity member_table::smallest_capacity() const {
  member_capacity smallest{context_.self(), context_.setup.options.gauges.budget->data_capacity()};
  for (const auto& [id, peer] : peers_)
    if (const auto bytes = peer.report.data_capacity.value;
        bytes > 0 && bytes < smallest.bytes && is_reachable(peer) &&
        context_.state.cluster().find(id) != nullptr && condition_of(id).limits_data(bytes, data_bytes()))
      smallest = {id, bytes};
  return smallest;
}

std::optional<std::uint64_t> member_table::smallest_memory(std::uint64_t assumed) const {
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

std::optional<std::string> member_table::memory_error_of(replica_id id) const {
  const auto* const member = context_.state.cluster().find(id);
  if (member == nullptr)
    return std::nullopt;
  return fmt::format("OOM The node {} is out of memory, so the data cannot grow; this command had no effect",
                     member->name);
}

// ---- reports

void member_table::check() {
  std::erase_if(peers_, [&](const auto& peer) { return context_.state.cluster().was_removed(peer.first); });
  local_report_.applied = context_.state.applied();
  local_report_.memory = context_.state.keyspace().used_bytes();
  if (context_.now() >= slow_term_ends_at_)
    local_report_.slow_term = {};
  if (const auto& find_obstacle = context_.setup.hooks.find_restart_obstacle)
    local_report_.obstacle.value = find_obstacle();
  refuse_outdated_peers();
  detect_stalls();
  update_condition();
  links_.observe(reception(), context_.now());
  context_.out.status_broadcast = {current_report(), context_.state.last_checksum()};
}

/// A member's handshake does not tell its release, but its session does. That session may still be the one of
/// an earlier process, unless the peer has caught up, and this node has applied all that the peer had then.
void member_table::refuse_outdated_peers() {
  for (const auto& [id, peer] : peers_) {
    const auto* const member = context_.state.cluster().find(id);
    if (member == nullptr || member->session.empty() || !is_reachable(peer))
      continue;
    const auto& report = peer.report;
    const auto peer_index = std::max(report.applied, report.stored); // a reload sets `applied` back
    const bool is_session_current = !report.is_catching_up.value && context_.state.applied() >= peer_index;
    if (is_session_current && cluster::is_outdated_peer(member->version))
      context_.out.notices.push_back({id, cluster::peer_refusal{cluster::outdated_peer_error(member->name)}});
  }
}

void member_table::report_now() {
  for (const auto& member : context_.state.cluster().members())
    if (is_reachable(member.id))
      introduce_to(member.id);
}

/// Sends this node's report ahead of the periodic one. A peer that has none yet replies with its own, so both
/// can tell clients the other's address.
void member_table::introduce_to(replica_id peer) { context_.out.notices.push_back({peer, current_report()}); }

void member_table::set_snapshotting(bool is_active) {
  if (std::exchange(local_report_.is_snapshotting, is_active) != is_active)
    report_now();
}

void member_table::set_slow_term(term_number term) {
  local_report_.slow_term.value = term;
  slow_term_ends_at_ = context_.now() + std::chrono::minutes(2); // a peer that restarts takes it for news
}

cluster::status_report member_table::current_report() const {
  auto report = local_report_;
  report.term = context_.soft_state.term;
  report.applied = context_.state.applied();
  report.heard_peers.value = heard_peers();
  report.has_invalid_snapshot.value = context_.state.snapshots().verification_error().has_value();
  return report;
}

void member_table::detect_stalls() {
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

bool member_table::on_report(replica_id from, const std::string& address,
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

bool member_table::is_reachable(replica_id id) const {
  const auto peer = peers_.find(id);
  return peer != peers_.end() && is_reachable(peer->second);
}

bool member_table::may_be_running(replica_id id) const {
  if (id == context_.self() || is_reachable(id))
    return true;
  if (context_.is_leader())
    return false;
  const auto leader = context_.soft_state.leader;
  return !is_reachable(leader) || std::ranges::count(peers_.at(leader).report.heard_peers.value, id) > 0;
}

std::optional<bool> member_table::checksum_matches(replica_id peer) const {
  const auto& own = context_.state.last_checksum();
  const auto other = checksums_.find(peer);
  if (other == checksums_.end() || !other->second.is_comparable(own))
    return std::nullopt;
  return other->second.value == own.value;
}

log_index member_table::last_peer_checksum() const {
  log_index highest;
  for (const auto& [id, checksum] : checksums_)
    highest = std::max(highest, checksum.index);
  return highest;
}

bool member_table::is_peer_snapshotting() const {
  return std::ranges::any_of(peers_, [this](const auto& peer) {
    return peer.second.report.is_snapshotting && is_reachable(peer.second);
  });
}

void member_table::on_leader_changed() {
  if (!context_.has_leader())
    return;
  last_leader_ = context_.soft_state.leader;
  if (!context_.is_leader() && !is_reachable(last_leader_))
    introduce_to(last_leader_);
}

void member_table::keep_reachable(replica_id id) {
  if (is_reachable(id))
    peers_.at(id).reachable_until = context_.now() + reachability_timeout;
}

void member_table::mark_unreachable(replica_id id) {
  if (const auto peer = peers_.find(id); peer != peers_.end())
    peer->second.reachable_until = {};
}

void member_table::update(const actors::storage_stats& stats) { local_report_.stored = stats.stored; }

void member_table::update(const actors::disk_space& space) {
  local_report_.disk_available = space.available;
  local_report_.disk_capacity.value = space.capacity;
  local_report_.disk_index.value = space.stored;
}

bool member_table::is_draining(replica_id id) const {
  const auto peer = peers_.find(id);
  return peer != peers_.end() && peer->second.report.is_draining.value;
}

void member_table::update(const client_stats& stats) {
  local_report_.clients = stats.clients;
  local_report_.commands = stats.commands;
  local_report_.latency_p50 = stats.latency_p50;
  local_report_.latency_p99 = stats.latency_p99;
  const bool is_draining = stats.is_draining || stats.is_shutting_down;
  if (std::exchange(local_report_.is_draining.value, is_draining) != is_draining)
    report_now();
}

std::optional<std::string> member_table::find_checksum_mismatch() const {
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

std::string member_table::observed_address(replica_id id) const {
  return is_reachable(id) ? peers_.at(id).address : std::string();
}

} // namespace troupe::router
