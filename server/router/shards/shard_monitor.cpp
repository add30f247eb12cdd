#include "server/router/shards/shard_monitor.hpp"

#include "server/cluster/shards/shard_validation.hpp"
#include "server/router/shards/move_limits.hpp"
#include "server/store/slots/slot_exporter.hpp"

#include <fmt/format.h>

#include <set>

namespace troupe::router {

namespace {

constexpr duration shard_status_interval = std::chrono::milliseconds(500);
/// After this long without a status, clients are sent to the other nodes of a shard.
constexpr duration shard_leader_timeout = std::chrono::milliseconds(1'500);
/// After this long without a status, all nodes of a shard count as offline, because it has elected no other
/// leader either.
constexpr duration shard_timeout = std::chrono::seconds(5);
/// Bounds the statuses of shards that are not in the directory.
constexpr std::size_t max_newcomers = 64;

bool is_unknown_host(std::string_view host) { return host.empty() || is_wildcard_host(host); }

auto age_key(const cluster::shard_status& status) {
  return std::tie(status.state.generation, status.term, status.applied);
}

bool is_from_leader(const cluster::shard_status& status, const cluster::shard_contact& from) {
  return std::ranges::any_of(status.nodes,
                             [&](const auto& next) { return next.is_leader && next.node.name == from.node; });
}

/// Whether the sender's directory lacks the address of the leader that `own` names.
bool misses_leader(const cluster::shard_status& sender, const cluster::shard_status& own) {
  const auto* const entry = sender.state.find(own.state.name);
  const auto leader = std::ranges::find_if(own.nodes, &cluster::reported_node::is_leader);
  return entry != nullptr && leader != own.nodes.end() &&
         std::ranges::find(entry->nodes, leader->node.peer_address, &cluster::shard_node::peer_address) ==
             entry->nodes.end();
}

} // namespace

bool has_met(const cluster::shard_state& sender, const cluster::shard_state& own) {
  const auto* const entry = sender.find(own.name);
  return !sender.has_left && entry != nullptr && entry->generation == own.generation + (own.has_left ? 1 : 0);
}

cluster::shard_knowledge knowledge_in(const cluster::shard_status& status) {
  const auto& state = status.state;
  cluster::shard_entry sender{state.name, state.generation, state.has_left, status.applied};
  for (const auto& reported : status.nodes)
    sender.nodes.push_back(reported.node);
  return {std::move(sender), state.table, state.directory};
}

shard_monitor::shard_monitor(const context& node, const cluster_monitor& members, const disk_monitor& disk)
    : context_(node), members_(members), disk_(disk) {
  if (node.setup.topology == resp::topology::sharded)
    view_ = std::make_shared<resp::shard_view>(resp::shard_view{nullptr, {resp::shard_view::shard{}}});
}

// ---- other shards

const cluster::shard_status* shard_monitor::status_of(std::string_view shard) const {
  const auto* const entry = applied_ ? applied_->find(shard) : nullptr;
  const auto found = reports_.find(shard);
  if (entry == nullptr || found == reports_.end())
    return nullptr;
  return found->second.status->state.generation == entry->generation ? found->second.status.get() : nullptr;
}

std::optional<cluster::shard_contact> shard_monitor::leader_of(std::string_view shard) const {
  if (const auto* const status = status_of(shard))
    for (const auto& reported : status->nodes)
      if (reported.is_leader)
        return cluster::shard_contact{status->state.name, reported.node.name, reported.node.peer_address};
  return std::nullopt;
}

duration shard_monitor::silence_of(std::string_view shard) const {
  if (status_of(shard) == nullptr)
    return duration::max();
  return context_.now() - reports_.find(shard)->second.received_at - context_.timeout_extension;
}

bool shard_monitor::is_reachable(std::string_view shard) const {
  return silence_of(shard) < shard_leader_timeout;
}

duration shard_monitor::time_unheard(std::string_view shard) const {
  return std::min(silence_of(shard), context_.now() - started_at_);
}

std::vector<std::string> shard_monitor::heard_shards() const {
  std::vector<std::string> names;
  for (const auto& [name, newest] : reports_)
    if (silence_of(name) < shard_timeout)
      names.push_back(name);
  return names;
}

bool shard_monitor::is_heard_elsewhere(const std::string& shard) const {
  return std::ranges::binary_search(heard_by_members_, shard) ||
         std::ranges::any_of(reports_, [&](const auto& next) {
           return is_reachable(next.first) &&
                  std::ranges::count(next.second.status->heard_shards.value, shard) > 0;
         });
}

instant shard_monitor::stall_deadline(std::string_view target, instant last_progress_at) const {
  const auto found = reports_.find(target);
  const auto busy_at = found == reports_.end() ? instant() : found->second.importing_at;
  return std::min(std::max(last_progress_at, busy_at) + move_stall_timeout,
                  last_progress_at + busy_target_timeout);
}

cluster::shard_status shard_monitor::with_addresses(cluster::shard_status status,
                                                    const cluster::shard_contact& from) const {
  const auto* const entry = state() ? state()->find(status.state.name) : nullptr;
  for (auto& reported : status.nodes) {
    auto& node = reported.node;
    if (node.name == from.node && is_unknown_host(host_part(node.peer_address)))
      node.peer_address = cluster::to_valid_text(from.address);
    // A leader that has restarted knows little about a node that is down.
    if (entry != nullptr && node.port == 0)
      if (const auto known = std::ranges::find(entry->nodes, node.id, &cluster::shard_node::id);
          known != entry->nodes.end() && known->port != 0)
        node = *known;
    if (is_unknown_host(node.host))
      node.host = host_part(node.peer_address);
  }
  return status;
}

void shard_monitor::on_status(const cluster::shard_contact& from, cluster::shard_status status) {
  if (state() == nullptr || status.state.name != from.shard || from.shard == state()->name)
    return;
  const auto* const entry = cluster::find_entry(state()->directory, from.shard);
  if (entry != nullptr && entry->has_left && entry->generation >= status.state.generation) {
    if (status.state.find(state()->name) != nullptr) // otherwise it would answer in turn
      departed_.insert_or_assign(from.shard, from);
    return;
  }
  const bool is_known = entry != nullptr && entry->generation == status.state.generation;
  if (!is_known &&
      (!has_met(status.state, *state()) || reports_.size() >= state()->directory.size() + max_newcomers))
    return;
  // If each shard knows only a follower of the other, neither leader would ever get a status. So a follower
  // introduces its leader, and is believed only while that leader is silent.
  if (!is_from_leader(status, from)) {
    if (is_reachable(from.shard))
      return;
  } else if (!context_.is_leader() && misses_leader(status, *own_status_)) {
    context_.out.to_shards.push_back({from, *own_status_});
  }
  auto& newest = reports_[from.shard];
  if (newest.status && age_key(status) < age_key(*newest.status))
    return;
  newest.received_at = context_.now();
  if (status.is_importing.value)
    newest.importing_at = context_.now();
  newest.status = std::make_shared<cluster::shard_status>(with_addresses(std::move(status), from));
  is_view_stale_ = true;
}

// ---- this shard

void shard_monitor::on_state_changed() {
  const auto before = std::exchange(applied_, context_.state.keyspace().state().shard);
  if (before && applied_ && context_.has_session())
    log_changes(*before, *applied_);
  update_own_status();
  publish_view();
}

void shard_monitor::log_changes(const cluster::shard_state& before, const cluster::shard_state& after) const {
  const auto& log = context_.host.log;
  if (after.cancelled_moves > before.cancelled_moves && before.outgoing)
    log(actors::log_level::warning,
        fmt::format("cancelled the move of slot {} to shard {}: {}", before.outgoing->slot,
                    before.outgoing->target, after.last_cancelled.reason));
  if (after.has_left && !before.has_left && after.stored_slots().empty())
    log(actors::log_level::info, "this shard has left the cluster");
  else if (after.has_left && !before.has_left)
    log(actors::log_level::error, "this shard was removed by force, and no longer serves its slots");
  if (const auto* const copy = after.kept_copy(); copy != nullptr && before.kept_copy() == nullptr)
    log(actors::log_level::warning,
        fmt::format("keeping the copy of slot {} from shard {} until it is known how its move has ended",
                    copy->slot, copy->source));
  if (const auto* const copy = before.kept_copy();
      copy != nullptr && !after.incoming && after.table.find(copy->slot).owner != after.name)
    log(actors::log_level::warning,
        fmt::format("discarded the copy of slot {} from shard {}", copy->slot, copy->source));
  if (after.recovery.rivals != before.recovery.rivals && after.recovery.rivals != cluster::slot_table())
    log(actors::log_level::error,
        "another shard claims slots of this one, which no longer serves them: see troupe-admin status");
  for (const auto& entry : after.directory)
    if (entry.has_left == (before.find(entry.name) != nullptr))
      log(actors::log_level::info,
          fmt::format("shard {} has {} the cluster", entry.name, entry.has_left ? "left" : "joined"));
}

bool shard_monitor::have_requirements_changed() const {
  const auto& data = context_.state.keyspace().state();
  return data.users != requirements_.users || data.settings != requirements_.settings ||
         data.libraries.used_bytes() != requirements_.library_bytes;
}

void shard_monitor::update_digests() {
  const auto& data = context_.state.keyspace().state();
  if (data.users != requirements_.users)
    users_digest_ = store::users_digest(data);
  functions_digest_ = store::functions_digest(data); // a library may be replaced with one of the same size
  requirements_ = {data.users, data.settings, data.libraries.used_bytes()};
}

void shard_monitor::update_nodes() {
  nodes_.clear();
  std::set<std::string> heard;
  for (const auto& member : members_.members()) {
    const auto& latest = member.last_report;
    if (member.condition.is_reachable())
      heard.insert(latest.heard_shards.value.begin(), latest.heard_shards.value.end());
    auto address = parse_host_port(member.address).value_or(host_port{});
    if (const auto port = context_.setup.advertised.peer_port; member.id == context_.self() && port != 0)
      address.port = port;
    nodes_.push_back(
        {{resp::cluster_node_id(context_.setup.cluster_name, to_string(member.id)), member.name,
          address.port == 0 ? std::string() : to_string(address), member.host, latest.client_port},
         member.is_leader,
         member.condition.serves_clients(),
         latest.applied,
         latest.http_port});
  }
  heard_by_members_.assign(heard.begin(), heard.end());
}

void shard_monitor::update_own_status() {
  if (!applied_ || applied_->name != context_.setup.cluster_name)
    return own_status_.reset();
  const auto& keyspace = context_.state.keyspace();
  const auto level = disk_.cluster_level();
  auto write_refusal = context_.is_forming()             ? std::string("it waits for its nodes")
                       : level > cluster::disk_level::ok ? fmt::format("its disks are {}", to_string(level))
                                                         : std::string();
  own_status_ =
      std::make_shared<cluster::shard_status>(cluster::shard_status{context_.soft_state.term,
                                                                    context_.state.applied(),
                                                                    *applied_,
                                                                    nodes_,
                                                                    keyspace.state().databases.front().size(),
                                                                    keyspace.used_bytes(),
                                                                    keyspace.state().limits.maxmemory,
                                                                    users_digest_,
                                                                    functions_digest_,
                                                                    std::move(write_refusal),
                                                                    {keyspace.state().version},
                                                                    {is_importing_},
                                                                    {applied_->recovery},
                                                                    {heard_by_members_}});
}

// ---- the view

resp::shard_view::shard shard_monitor::describe(const cluster::shard_entry& entry) const {
  resp::shard_view::shard described{entry.name};
  if (status_of(entry.name) == nullptr) {
    for (const auto& node : entry.nodes)
      described.nodes.push_back({node});
    return described;
  }
  described.status = reports_.at(entry.name).status;
  described.nodes = described.status->nodes;
  described.is_reachable = is_reachable(entry.name);
  const bool is_down = silence_of(entry.name) >= shard_timeout;
  for (auto& reported : described.nodes)
    if (is_down || (reported.is_leader && !described.is_reachable))
      reported.is_online = false;
  return described;
}

void shard_monitor::publish_view() {
  auto next = std::make_shared<resp::shard_view>();
  next->shards.push_back(
      {own_status_ ? applied_->name : std::string(), nodes_, own_status_, context_.has_leader()});
  if (own_status_) {
    next->state = applied_;
    for (const auto& entry : applied_->directory)
      if (!entry.has_left)
        next->shards.push_back(describe(entry));
  }
  view_ = std::move(next);
  is_view_stale_ = false;
  context_.responses.add_shards(view_);
}

// ---- sending

void shard_monitor::on_tick() {
  are_nodes_stale_ = true;
  std::erase_if(reports_, [this](const auto& next) {
    return status_of(next.first) == nullptr && context_.now() >= next.second.received_at + shard_timeout;
  });
}

void shard_monitor::advance(bool is_leading) {
  const bool is_due = context_.now() >= next_broadcast_ || have_requirements_changed();
  if (is_due) {
    next_broadcast_ = context_.now() + shard_status_interval;
    update_digests();
  }
  if (std::exchange(are_nodes_stale_, false) || is_due) {
    update_nodes();
    update_own_status();
    is_view_stale_ = true;
  }
  if (is_view_stale_ && context_.responses.has_room())
    publish_view();
  if (is_due || !is_leading)
    reported_.reset();
  if (is_leading && state() != nullptr && reported_ != applied_)
    send_statuses();
}

void shard_monitor::send_statuses() {
  const auto before = std::exchange(reported_, applied_);
  if (!before) // a new leader must name itself
    update_nodes();
  update_own_status();
  // If only the incoming move has changed, tell only its source. No other shard needs to hear of each chunk.
  if (before && applied_->incoming) {
    auto without_progress = *applied_;
    without_progress.incoming = before->incoming;
    if (const auto* const source = view_->find(applied_->incoming->source);
        source != nullptr && without_progress == *before)
      return send_status(*source);
  }
  for (const auto& shard : std::span(view_->shards).subspan(1))
    if (!applied_->has_left || !shard.status || shard.status->state.find(applied_->name) != nullptr)
      send_status(shard);
  for (auto& [name, leader] : std::exchange(departed_, {}))
    context_.out.to_shards.push_back({std::move(leader), *own_status_});
}

void shard_monitor::send_status(const resp::shard_view::shard& to) {
  for (const auto& reported : to.nodes)
    if (const auto& node = reported.node; !node.name.empty())
      context_.out.to_shards.push_back({{to.name, node.name, node.peer_address}, *own_status_});
}

} // namespace troupe::router
