#include "server/resp/peers/peer_clients.hpp"

#include <algorithm>

namespace troupe::resp {

// ---- peers

void peer_clients::enable(replica_id self, std::uint64_t first_id) {
  self_ = self;
  last_id_ = first_id;
}

void peer_clients::update_members() {
  if (self_ == no_replica)
    return;
  members_.clear();
  for (const auto& member : node_.get_cluster_status().members)
    if (member.id != self_) {
      members_.insert(member.id);
      add_peer(member.id);
    }
}

/// A new peer counts as responsive until it proves otherwise.
void peer_clients::add_peer(replica_id id) {
  if (peers_.contains(id))
    return;
  if (peers_.empty())
    next_tick_at_ = node_.now() + tick_interval;
  auto& added = peers_.emplace(id, peer{subscriber_feed(last_id_)}).first->second;
  added.copy.synchronizing_ticks = response_timeout_ticks;
  start_feed(added);
}

bool peer_clients::admit(replica_id from) {
  if (self_ != no_replica)
    add_peer(from);
  return self_ != no_replica;
}

void peer_clients::on_disconnected(replica_id id) {
  if (const auto found = peers_.find(id); found != peers_.end()) {
    mark_unresponsive(id, found->second);
    discard_copy(id, found->second.copy);
  }
}

void peer_clients::mark_unresponsive(replica_id id, peer& node) {
  node.feed.stop();
  end_synchronizing(node.copy);
  for (auto& query : queries_)
    query.awaited.erase(id);
}

void peer_clients::on_tick() {
  next_tick_at_ = node_.now() + tick_interval;
  local_totals_ = count_local_clients();
  for (auto& [id, node] : peers_)
    tick(id, node);
  std::erase_if(peers_, [this](const auto& entry) {
    return !members_.contains(entry.first) && !entry.second.feed.is_started() && !entry.second.copy.last_id;
  });
  for (auto& query : queries_)
    if (query.id != 0 && ++query.ticks >= response_timeout_ticks)
      query.awaited.clear();
  update_backlog();
}

void peer_clients::tick(replica_id id, peer& node) {
  if (node.copy.last_id && ++node.copy.silent_ticks >= expiry_ticks)
    discard_copy(id, node.copy);
  if (node.copy.synchronizing_ticks == 1)
    end_synchronizing(node.copy);
  else if (node.copy.synchronizing_ticks > 1)
    --node.copy.synchronizing_ticks;
  if (node.feed.in_flight() != nullptr && ++node.unacknowledged_ticks >= response_timeout_ticks)
    mark_unresponsive(id, node);
  if (!node.feed.is_started())
    node_.send_to_peer(id, node.feed.make_probe());
  else if (const auto* const update = node.feed.in_flight())
    node_.send_to_peer(id, *update);
  else
    send_update(id, node);
}

void peer_clients::flush() {
  for (auto& [id, node] : peers_) {
    if (node.feed.has_news() && node.feed.in_flight() == nullptr)
      send_update(id, node);
    if (!node.held_responses.empty())
      release_responses(id, node);
  }
  if (!held_outputs_.empty())
    release_outputs();
}

bool peer_clients::has_responsive_peer() const {
  return std::ranges::any_of(peers_, [](const auto& entry) { return entry.second.feed.is_started(); });
}

std::optional<replica_id> peer_clients::node_of(client_id client) const {
  for (const auto& [id, node] : peers_)
    if (!hides_peers_ && is_client_of(client, id) && node.feed.is_started())
      return id;
  return std::nullopt;
}

// ---- sending this node's counts

void peer_clients::start_feed(peer& node) { node.feed.start(channels_.local_counts(), last_change_); }

void peer_clients::send_update(replica_id id, peer& node) {
  node.unacknowledged_ticks = 0;
  node_.send_to_peer(id, node.feed.next_update(local_totals_));
}

void peer_clients::on_subscription_changed(connection& client, cluster::subscription_kind kind,
                                           std::string_view name, std::size_t count) {
  if (!has_responsive_peer())
    return;
  const cluster::subscriber_count changed{kind, std::string(name), static_cast<std::uint32_t>(count)};
  held_outputs_[client.id()] = ++last_change_;
  client.output.buffer.set_held(true);
  for (auto& [id, node] : peers_)
    node.feed.add(changed, last_change_);
  update_backlog();
}

void peer_clients::update_backlog() {
  constexpr std::size_t max_queued_bytes = 4 * mebibyte;
  const auto is_behind = [](const auto& entry) {
    return entry.second.feed.queued_bytes() > max_queued_bytes;
  };
  if (std::exchange(is_backlogged_, std::ranges::any_of(peers_, is_behind)) && !is_backlogged_)
    clients_.resume_postponed();
}

void peer_clients::on_message(replica_id from, const cluster::subscriber_ack& ack) {
  auto& node = peers_.at(from);
  if (node.feed.is_started() && (node.feed.in_flight() == nullptr || node.feed.in_flight()->id != ack.id))
    return;
  if (node.feed.is_started() && ack.is_accepted)
    node.feed.on_accepted();
  else
    start_feed(node);
  update_backlog();
}

void peer_clients::release_outputs() {
  auto acknowledged = last_change_;
  for (const auto& [id, node] : peers_)
    if (node.feed.is_started())
      acknowledged = std::min(acknowledged, node.feed.acknowledged_change());
  if (acknowledged <= released_change_)
    return;
  released_change_ = acknowledged;
  std::erase_if(held_outputs_, [&](const auto& held) {
    if (held.second > acknowledged)
      return false;
    if (auto* const client = clients_.find(held.first)) {
      client->output.buffer.set_held(false);
      node_.wake(held.first);
    }
    return true;
  });
}

// ---- receiving the peers' counts

void peer_clients::on_message(replica_id from, cluster::subscriber_update& update) {
  auto& node = peers_.at(from);
  auto& copy = node.copy;
  if (!node.feed.is_started() && update.is_first) // the peer is back
    start_feed(node);
  const bool is_duplicate = copy.last_id == update.id;
  const bool is_next = !update.is_first && copy.last_id == update.id - 1;
  if (!is_duplicate && !is_next) {
    if (copy.is_complete && node.feed.is_started())
      copy.synchronizing_ticks = response_timeout_ticks;
    discard_copy(from, copy);
  }
  const bool is_accepted = is_duplicate || is_next || update.is_first;
  node_.send_to_peer(from, cluster::subscriber_ack{update.id, is_accepted});
  if (!is_accepted)
    return;
  // A larger peer can have more subscriptions than fit here. Its subscribers get their messages in any case,
  // and only the counts that this node reports are too low.
  const bool has_room =
      remote_channels_.bytes() < max_command_bytes || node_.budget().level() == store::memory_level::ok;
  for (const auto& count : update.counts)
    remote_channels_.set_remote_count(from, count, has_room);
  copy = {update.id, update.totals, update.is_complete, 0, copy.synchronizing_ticks};
  if (copy.is_complete)
    end_synchronizing(copy);
  else if (copy.synchronizing_ticks > 0 && !is_duplicate) // a large copy is making progress
    copy.synchronizing_ticks = response_timeout_ticks;
}

void peer_clients::discard_copy(replica_id id, count_copy& copy) {
  if (copy.last_id)
    remote_channels_.remove_remote_counts(id);
  copy = {.synchronizing_ticks = copy.synchronizing_ticks};
}

void peer_clients::end_synchronizing(count_copy& copy) {
  if (std::exchange(copy.synchronizing_ticks, 0) > 0)
    clients_.resume_postponed();
}

bool peer_clients::is_synchronizing() const {
  return std::ranges::any_of(peers_,
                             [](const auto& entry) { return entry.second.copy.synchronizing_ticks > 0; });
}

cluster::client_totals peer_clients::count_local_clients() const {
  cluster::client_totals sum{.connected = clients_.all().size()};
  for (const auto& [id, client] : clients_.all()) {
    sum.blocked += client->requests.is_blocked() || client->input.is_paused() ? 1 : 0;
    sum.subscribed += client->subscriptions.is_empty() ? 0 : 1;
  }
  return sum;
}

cluster::client_totals peer_clients::totals() const {
  auto sum = count_local_clients();
  if (hides_peers_)
    return sum;
  for (const auto& [id, node] : peers_) {
    sum.connected += node.copy.totals.connected;
    sum.blocked += node.copy.totals.blocked;
    sum.subscribed += node.copy.totals.subscribed;
  }
  return sum;
}

// ---- queries

void peer_clients::query(client_id client, cluster::client_operation operation, bool names_missed) {
  queries_.push_back({client, std::move(operation), names_missed});
}

void peer_clients::send_query(pending_query& query) {
  query.id = ++last_id_;
  for (const auto& [id, node] : peers_)
    if (node.feed.is_started()) {
      query.awaited.insert(id);
      node_.send_to_peer(id, cluster::client_query{query.id, query.operation});
    }
}

std::optional<std::pair<client_id, cluster::client_result>> peer_clients::advance_queries() {
  if (queries_.empty())
    return std::nullopt;
  // A response can have megabytes, and the peer drops messages if its send queue is full.
  constexpr std::size_t max_in_flight = 4;
  for (std::size_t n = 0; n < std::min(max_in_flight, queries_.size()); ++n)
    if (queries_[n].id == 0)
      send_query(queries_[n]);
  if (!queries_.front().awaited.empty())
    return std::nullopt;
  auto done = std::move(queries_.front());
  queries_.pop_front();
  if (done.names_missed)
    for (const auto& member : node_.get_cluster_status().members)
      if (member.id != self_ && !done.answered.contains(member.id))
        done.result.lines.push_back({member.id.value, member.name});
  return std::pair{done.client, std::move(done.result)};
}

void peer_clients::respond(replica_id to, cluster::client_query_response answer,
                           std::uint64_t change_before) {
  if (last_change_ == change_before)
    node_.send_to_peer(to, std::move(answer));
  else
    peers_.at(to).held_responses.emplace_back(last_change_, std::move(answer));
}

void peer_clients::release_responses(replica_id id, peer& node) {
  for (auto& [change, answer] : std::exchange(node.held_responses, {}))
    if (node.feed.is_started() && change > node.feed.acknowledged_change())
      node.held_responses.emplace_back(change, std::move(answer));
    else
      node_.send_to_peer(id, std::move(answer));
}

void peer_clients::on_message(replica_id from, cluster::client_query_response& answer) {
  const auto query = std::ranges::find(queries_, answer.id, &pending_query::id);
  if (query == queries_.end() || query->awaited.erase(from) == 0)
    return;
  query->answered.insert(from);
  add_result(query->result, std::move(answer.result));
}

} // namespace troupe::resp
