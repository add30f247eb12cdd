#include "server/resp/server_state.hpp"

#include "server/resp/connection/connection.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

server_state::server_state(resp::settings config, std::span<const store::command_info* const> store_commands,
                           backend& node_backend, monotonic_micros now)
    : settings_(std::move(config)), backend_(node_backend), commands_(settings_.service, store_commands),
      now_(now), started_(now), started_unix_(node_backend.unix_time(now)), sampled_at_(now) {
  backend_.users().set_node_password(settings_.password);
}

router_settings server_state::router_settings() const { return {pause_, tracking_.is_active()}; }

server_state::~server_state() = default;

void server_state::update_time(monotonic_micros now) {
  now_ = std::max(now_, now);
  backend_.barriers().update_time(now_);
  if (pause_ != pause_mode::none && now_ >= paused_until_)
    unpause();
  if (now_ >= peers_.next_deadline()) {
    peers_.on_tick();
    barrier_waiters_.on_tick();
  }
  if (now_ - sampled_at_ >= std::chrono::seconds(1)) {
    recorder_.update_rates(now_ - std::exchange(sampled_at_, now_));
    limits_.close_idle();
    limits_.close_slow_readers();
    confirm_logins();
    slots_.check_timeouts();
  }
}

void server_state::resume_later(const connection& client) {
  if (resumable_.empty() || resumable_.back() != client.id())
    resumable_.push_back(client.id());
}

void server_state::run_deferred() {
  barrier_waiters_.release();
  for (const auto id : std::exchange(resumable_, {}))
    if (const auto found = connections_.find(id); found != connections_.end()) {
      found->second->resume();
      backend_.wake(id);
    }
  tracking_.advance();
  if (backend_.barriers().start(now_))
    backend_.submit(read_barrier_request{});
}

void server_state::on_users_changed() {
  if (std::exchange(checked_users_, backend_.users().table()) != backend_.users().table())
    for (const auto& [id, client] : connections_)
      client->access().on_users_changed();
}

/// A client that stays idle must keep its login if a password is set later.
void server_state::confirm_logins() {
  if (std::ranges::any_of(connections_,
                          [](const auto& entry) { return entry.second->access().login().is_provisional(); }))
    backend_.barriers().request();
}

// ---- connections

void server_state::add(connection& client) {
  ++statistics().connections;
  connections_.emplace(client.id(), &client);
}

connection* server_state::find_connection(client_id id) const {
  const auto found = connections_.find(id);
  return found == connections_.end() ? nullptr : found->second;
}

void server_state::remove(connection& client) {
  connections_.erase(client.id());
  monitors_.remove(client);
  channels_.unsubscribe(client);
  tracking_.remove(client);
}

std::optional<cluster::script_kind> server_state::busy_script() const {
  const auto is_overdue = [this](instant started_at) {
    return std::cmp_greater((now_ - started_at.since_start) / std::chrono::milliseconds(1),
                            settings_.busy_threshold_ms);
  };
  if (const auto local = backend_.script().get();
      local && settings_.service == service::data && is_overdue(local->started_at))
    return local->kind;
  if (now_ < remote_script_.valid_until.since_start && is_overdue(remote_script_.started_at))
    return remote_script_.kind;
  return std::nullopt;
}

void server_state::pause(monotonic_micros until, bool writes_only) {
  if (until <= now_)
    return;
  // As in Redis, overlapping pauses keep the later deadline and the stricter mode.
  pause_ = std::max(pause_, writes_only ? pause_mode::writes : pause_mode::all);
  paused_until_ = std::max(paused_until_, until);
}

void server_state::unpause() {
  pause_ = pause_mode::none;
  paused_until_ = {};
  resume_postponed();
}

void server_state::resume_postponed() {
  for (const auto& [id, client] : connections_)
    if (client->dispatcher().is_postponed())
      resume_later(*client);
}

void server_state::notify(const store::notification& event) {
  const auto is_enabled = [this](char kind) {
    return settings_.keyspace_events.find(kind) != std::string::npos;
  };
  if (channels_.is_empty() || !is_enabled(static_cast<char>(event.event_class)))
    return;
  const int database = event.database;
  if (is_enabled('K'))
    channels_.publish(subscription_kind::channel, fmt::format("__keyspace@{}__:{}", database, event.key),
                      event.name);
  if (is_enabled('E'))
    channels_.publish(subscription_kind::channel, fmt::format("__keyevent@{}__:{}", database, event.name),
                      event.key);
}

bool is_loopback(std::string_view address) {
  constexpr std::string_view mapped = "::ffff:"; // an IPv4 address in an IPv6 socket
  if (address.starts_with('['))
    address = address.substr(1, address.find(']') - 1);
  if (address == "::1")
    return true;
  if (address.starts_with(mapped))
    address.remove_prefix(mapped.size());
  return address.starts_with("127.") && address.find_first_not_of("0123456789.:") == std::string_view::npos;
}

} // namespace troupe::resp
