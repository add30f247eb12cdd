#include "server/resp/server_state.hpp"

#include "server/resp/topology/slot_router.hpp"

#include <algorithm>

namespace troupe::resp {

server_state::server_state(resp::settings config, const port_commands& commands, backend& node_backend)
    : settings_(std::move(config)), backend_(node_backend),
      commands_(settings_.service == service::data ? commands.data : commands.sentinel),
      sentinel_commands_(commands.sentinel) {
  backend_.users().set_node_password(settings_.password);
}

server_state::~server_state() = default;

void server_state::check_timeouts() {
  if (pause_ != pause_mode::none && now() >= paused_until_)
    unpause();
  if (now() >= peers_.next_deadline()) {
    peers_.on_tick();
    barrier_waiters_.on_tick();
  }
  if (now() >= backpressure_.next_deadline())
    backpressure_.on_tick();
  if (now() >= read_ahead_.next_deadline())
    read_ahead_.on_tick();
  if (now() - sampled_at_ < std::chrono::seconds(1))
    return;
  recorder_.update_rates(now() - std::exchange(sampled_at_, now()));
  clients_.check_timeouts();
  // A client that stays idle must keep its login if a password is set later.
  if (std::ranges::any_of(connections(),
                          [](const auto& entry) { return entry.second->login.is_provisional(); }))
    backend_.barriers().request();
  if (released_move(shard_.get())) // an SSUBSCRIBE that waits for the move may have timed out
    clients_.resume_postponed();
}

void server_state::remove(connection& client) {
  monitors_.remove(client);
  unsubscribe_all(client);
  tracking_.remove(client);
  clients_.erase(client);
}

// ---- subscriptions

void server_state::subscribe(connection& client, subscription_kind kind, std::string_view name) {
  if (const auto count = channels_.add(client, kind, name))
    peers_.on_subscription_changed(client, kind, name, *count);
}

void server_state::unsubscribe(connection& client, subscription_kind kind, std::string_view name) {
  if (const auto count = channels_.remove(client, kind, name))
    peers_.on_subscription_changed(client, kind, name, *count);
}

void server_state::unsubscribe_all(connection& client) {
  for (const auto kind : all_subscription_kinds)
    while (!client.subscriptions.of(kind).empty())
      unsubscribe(client, kind, std::string(*client.subscriptions.of(kind).begin()));
}

// ---- shards

void server_state::on_shards_changed(shard_view_ptr view) {
  const auto before = std::exchange(shard_, view ? view->state : nullptr);
  backend_.set_shards(std::move(view));
  if (before == shard_)
    return;
  const auto* const was_released = released_move(before.get());
  const auto* const released = released_move(shard_.get());
  if (released && (!was_released || *was_released != *released))
    released_at_ = now();
  if (was_released)
    clients_.resume_postponed();
  if (!has_lost_slots(before.get(), shard_.get()))
    return;
  if (!released) // the store reports a release as a change of all keys
    tracking_.invalidate_everything();
  for (const auto& [id, client] : connections())
    end_lost_subscriptions(*client);
}

/// Unsubscribes the client from the shard channels that have left, and tells it.
void server_state::end_lost_subscriptions(connection& client) {
  constexpr auto kind = subscription_kind::shard_channel;
  for (const auto& name : subscriptions::names(client.subscriptions.of(kind))) {
    if (shard_ && keeps_slot(*shard_, cluster::slot_of(name)))
      continue;
    unsubscribe(client, kind, name);
    clients_.push_after_executed(
        client, clients_.messages().make(format_confirmation(client, "sunsubscribe", name, kind)));
  }
}

monotonic_micros server_state::time_released() const {
  return released_move(shard_.get()) ? now() - released_at_ : monotonic_micros(0);
}

// ---- CLIENT PAUSE

void server_state::pause(monotonic_micros until, bool writes_only) {
  if (until <= now())
    return;
  // As in Redis, overlapping pauses keep the later deadline and the stricter mode.
  pause_ = std::max(pause_, writes_only ? pause_mode::writes : pause_mode::all);
  paused_until_ = std::max(paused_until_, until);
}

void server_state::unpause() {
  pause_ = pause_mode::none;
  paused_until_ = {};
  clients_.resume_postponed();
}

} // namespace troupe::resp
