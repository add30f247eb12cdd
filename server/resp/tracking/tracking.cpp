#include "server/resp/tracking/tracking.hpp"

#include "protocol/invariant.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace {

/// Returns null unless the client is connected to this node, and can still receive messages.
connection* find_target(const client_list& clients, client_id id) {
  auto* const target = clients.find(id);
  return target != nullptr && !target->is_finished() ? target : nullptr;
}

/// The keys to which the client's user has this access; nullopt if matching them takes too long.
std::optional<key_list> permitted_keys(const connection& client, arg_span keys, store::key_flag access) {
  constexpr std::uint64_t steps_per_byte = 256;
  std::uint64_t steps_left = 100'000;
  key_list permitted;
  if (!client.login.is_authenticated()) // its user has been deleted
    return permitted;
  for (const auto key : keys) {
    steps_left += steps_per_byte * (key.size() + 1);
    if (store::can_access_key(client.login.user(), key, access, steps_left))
      permitted.push_back(key);
    else if (steps_left == 0)
      return std::nullopt;
  }
  return permitted;
}

} // namespace

/// Sends the invalidations of one change. Clients that get the same keys share the memory for them.
class client_tracking::invalidation_sender {
 public:
  explicit invalidation_sender(client_list& receivers) : receivers_(receivers) {}

  /// A RESP2 client can receive invalidations only as Pub/Sub messages for another client.
  /// @param keys  empty: all keys. Their text must outlive this object.
  void send(connection& receiver, const key_list& keys) {
    if (receiver.session.protocol == protocol::resp3)
      push(receiver, ">2\r\n$10\r\ninvalidate\r\n", keys);
  }

  /// For the target of REDIRECT. If its user may not know one of the keys, it is told to drop all keys.
  void redirect(connection& target, const key_list& keys) {
    const key_list all_keys;
    const auto& shown = permitted_keys(target, keys, store::key_flag::access) == keys ? keys : all_keys;
    if (target.is_subscriber_mode())
      push(target, "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n", shown);
    else
      send(target, shown);
  }

 private:
  void push(connection& receiver, std::string header, const key_list& keys) {
    if (keys.empty()) {
      header += receiver.session.protocol == protocol::resp3 ? "_\r\n" : "$-1\r\n";
      return receivers_.push_after_executed(receiver, receivers_.messages().make(std::move(header)));
    }
    auto& body = encoded_keys_[keys];
    if (!body) {
      auto text = fmt::format("*{}\r\n", keys.size());
      for (const auto key : keys)
        append_bulk(text, key);
      text.shrink_to_fit();
      body = receivers_.messages().make(std::move(text));
    }
    receivers_.push_after_executed(receiver, receivers_.messages().make(std::move(header), body));
  }

  client_list& receivers_;
  std::map<key_list, message_ptr> encoded_keys_;
};

std::size_t client_tracking::prefix_count() const {
  std::set<std::string_view> prefixes;
  for (const auto& [id, client] : broadcast_clients_)
    for (const auto& prefix : client->session.tracking.prefixes.all())
      prefixes.insert(prefix);
  return prefixes.size();
}

void client_tracking::enable(connection& client, tracking_options options) {
  require(options.is_on(), "tracking is enabled without a mode");
  if (!is_active()) {
    current_as_of_ = node_.now();
    next_barrier_at_ = node_.now() + barrier_interval;
  }
  clients_.emplace(client.id(), &client);
  if (options.mode == tracking_mode::broadcast)
    broadcast_clients_.emplace(client.id(), &client);
  client.session.tracking = std::move(options);
}

void client_tracking::disable(connection& client) {
  if (clients_.erase(client.id()) == 0)
    return;
  broadcast_clients_.erase(client.id());
  client.session.tracking = {};
  if (clients_.size() == broadcast_clients_.size())
    table_ = {};
}

void client_tracking::remove(connection& client) {
  disable(client);
  for (auto& [node, sender] : sources_)
    sender.targets.erase(client.id());
}

// ---- reads and writes

void client_tracking::remember_reads(const connection& reader, arg_span args) {
  const auto* const info = store::find_command(args);
  if (!reader.session.tracking.is_on() || info == nullptr || !info->has(store::command_flag::readonly) ||
      info->has(store::command_flag::calls_script) || !store::validate_command(info, args).empty())
    return;
  for (const auto position : store::key_positions(*info, args)) {
    table_.add(args[position], reader.id(), [this](client_id id) { return !clients_.contains(id); });
    evict_keys(); // one command can name more keys than fit
  }
}

void client_tracking::on_activity(const std::vector<store::event>& events, connection* origin,
                                  bool tracks_reads) {
  for (const auto& event : events)
    if (const auto* const modified = std::get_if<store::key_modified>(&event))
      invalidate_readers(modified->key, modified->is_expiry ? nullptr : origin);
    else if (const auto* const executed = std::get_if<store::command_executed>(&event);
             executed && tracks_reads)
      remember_reads(*origin, executed->command.args());
    else if (std::holds_alternative<store::commands_omitted>(event) && tracks_reads)
      invalidate_all(*origin);
    else if (std::holds_alternative<store::all_keys_modified>(event))
      return invalidate_everything();
  invalidation_sender sender(connections_);
  for (const auto& [id, client] : broadcast_clients_)
    broadcast(sender, *client, events, origin);
}

void client_tracking::invalidate_readers(std::string_view key, const connection* writer) {
  invalidation_sender sender(connections_);
  for (const auto id : table_.take(key)) {
    const auto found = clients_.find(id);
    if (found == clients_.end())
      continue;
    const auto& options = found->second->session.tracking;
    if (options.mode != tracking_mode::broadcast && !(options.no_loop && found->second == writer))
      invalidate(sender, *found->second, {&key, 1});
  }
}

/// Sends one message for each prefix, as Redis does.
void client_tracking::broadcast(invalidation_sender& sender, connection& client,
                                const std::vector<store::event>& events, const connection* origin) {
  const auto& options = client.session.tracking;
  const bool skips_writes = options.no_loop && &client == origin;
  std::map<std::string_view, std::set<std::string_view>> keys_by_prefix;
  for (const auto& event : events)
    if (const auto* const modified = std::get_if<store::key_modified>(&event);
        modified && (modified->is_expiry || !skips_writes))
      if (const auto* const prefix = options.prefixes.match(modified->key))
        keys_by_prefix[*prefix].insert(modified->key);
  for (const auto& [prefix, keys] : keys_by_prefix)
    invalidate(sender, client, std::vector(keys.begin(), keys.end()));
}

void client_tracking::invalidate_everything() {
  table_ = {};
  for (const auto& [id, client] : clients_)
    invalidate_all(*client);
}

// ---- delivery

void client_tracking::invalidate_all(connection& client) {
  invalidation_sender sender(connections_);
  deliver(sender, client, {});
}

/// The client may have cached keys of whose changes it will no longer be told.
void client_tracking::on_user_changed(connection& client) {
  if (std::ranges::none_of(client.login.user().selectors, &store::acl_selector::has_all_keys))
    invalidate_all(client);
}

/// Outside BCAST, the client has named the key itself. Commands such as EXISTS need no permission to read it.
void client_tracking::invalidate(invalidation_sender& sender, connection& client, arg_span keys) {
  const bool is_broadcast = client.session.tracking.mode == tracking_mode::broadcast;
  const auto permitted =
      permitted_keys(client, keys, is_broadcast ? store::key_flag::access : store::key_flag::RO);
  if (!permitted)
    deliver(sender, client, {});
  else if (!permitted->empty())
    deliver(sender, client, *permitted);
}

void client_tracking::deliver(invalidation_sender& sender, connection& client, const key_list& keys) {
  const auto& options = client.session.tracking;
  if (!options.is_on())
    return;
  if (options.redirect == 0)
    sender.send(client, keys);
  else if (options.redirect_node)
    redirects_.add(*options.redirect_node, options.redirect, keys);
  else if (auto* const target = find_target(connections_, options.redirect))
    sender.redirect(*target, keys);
  else
    break_redirect(client);
}

void client_tracking::break_redirect(connection& client) {
  auto& session = client.session;
  session.tracking.is_redirect_broken = true;
  if (session.protocol == protocol::resp2)
    return;
  auto message = push_header(session.protocol, 2);
  append_bulk(message, "tracking-redir-broken");
  connections_.push_after_executed(
      client, connections_.messages().make(message + fmt::format(":{}\r\n", session.tracking.redirect)));
}

void client_tracking::on_message(replica_id from, const cluster::redirected_invalidation& message) {
  auto* const target = find_target(connections_, message.target);
  node_.send_to_peer(from, cluster::invalidation_ack{message.id, message.target, target != nullptr});
  if (target == nullptr)
    return;
  sources_[from].targets.insert(message.target);
  if (message.is_for_all_keys || !message.keys.empty())
    invalidation_sender(connections_).redirect(*target, key_list(message.keys.begin(), message.keys.end()));
}

void client_tracking::on_message(const cluster::invalidation_ack& ack) {
  redirects_.on_ack(ack);
  if (ack.is_delivered)
    return;
  for (const auto& [id, client] : clients_)
    if (auto& options = client->session.tracking; options.redirect == ack.target && options.redirect_node) {
      options.redirect_node.reset(); // like a local target that has gone
      break_redirect(*client);
    }
}

/// The target may still be connected, and then cannot notice the loss. Closing is the only way to tell a
/// RESP2 client.
void client_tracking::on_redirect_timeout(client_id target) {
  for (const auto& [id, client] : clients_) {
    if (client->session.tracking.redirect != target)
      continue;
    if (client->session.protocol == protocol::resp2)
      connections_.disconnect(*client, client_limit::redirect_timeout);
    else
      break_redirect(*client);
  }
}

// ---- time and limits

void client_tracking::advance() {
  if (is_active()) {
    evict_keys();
    check_staleness();
  }
  if (!sources_.empty() && node_.now() >= next_source_check_at_)
    check_sources();
  if (!redirects_.is_empty())
    for (const auto target : redirects_.advance(node_))
      on_redirect_timeout(target);
}

void client_tracking::check_staleness() {
  const auto now = node_.now();
  current_as_of_ = std::max(current_as_of_, node_.barriers().current_as_of());
  // Repeated while the node is cut off, because a BCAST client may read through other nodes.
  if (now >= current_as_of_ + max_staleness) {
    current_as_of_ = now;
    invalidate_everything();
  }
  if (now >= next_barrier_at_) {
    next_barrier_at_ = now + barrier_interval;
    node_.barriers().request();
  }
}

/// A client usually watches only the connection that receives the invalidations. With Redis, that connection
/// fails together with the tracking ones, so it must do so here too.
void client_tracking::check_sources() {
  constexpr int max_missed_checks = 4;
  next_source_check_at_ = node_.now() + peer_clients::tick_interval;
  for (auto& [node, sender] : sources_) {
    sender.missed_checks = peers_.is_responsive(node) ? 0 : sender.missed_checks + 1;
    if (sender.missed_checks == max_missed_checks)
      for (const auto id : std::exchange(sender.targets, {}))
        connections_.disconnect(*connections_.find(id), client_limit::redirect_timeout);
  }
  std::erase_if(sources_, [](const auto& entry) { return entry.second.targets.empty(); });
}

monotonic_micros client_tracking::next_deadline() const {
  const auto for_redirects = std::min(redirects_.next_deadline(),
                                      sources_.empty() ? monotonic_micros::max() : next_source_check_at_);
  return is_active() ? std::min({for_redirects, next_barrier_at_, current_as_of_ + max_staleness})
                     : for_redirects;
}

void client_tracking::evict_keys() {
  const auto max_keys = settings_.max_tracked_keys;
  const auto limit = settings_.client_memory_limit();
  auto max_bytes = std::min<std::size_t>(max_tracking_table_bytes, limit > 0 ? limit / 2 : SIZE_MAX);
  // Each invalidation takes memory too, so a short budget shrinks the table by a little at a time.
  if (table_.bytes() > 4 * mebibyte && node_.budget().level() != store::memory_level::ok)
    max_bytes = std::min(max_bytes, table_.bytes() - kibibyte);
  while ((max_keys > 0 && table_.key_count() > max_keys) || table_.bytes() > max_bytes)
    invalidate_readers(table_.next_victim(), nullptr);
}

} // namespace troupe::resp
