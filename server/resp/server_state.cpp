#include "server/resp/server_state.hpp"

#include "protocol/quote.hpp"
#include "server/resp/access/redaction.hpp"
#include "server/resp/connection/connection.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace troupe::redis {

server_state::server_state(redis::settings config, std::span<const store::command_info* const> store_commands,
                           backend& node_backend, monotonic_micros now)
    : settings_(std::move(config)), backend_(node_backend), commands_(settings_.service, store_commands),
      now_(now), started_(now), started_unix_(node_backend.unix_time(now)), sampled_at_(now) {
  backend_.users().set_node_password(settings_.password);
}

router_settings server_state::router_settings() const { return {pause_, tracking_.is_active()}; }

void server_state::update_time(monotonic_micros now) {
  now_ = std::max(now_, now);
  backend_.users().update_time(now_);
  if (pause_ != pause_mode::none && now_ >= paused_until_)
    unpause();
  if (now_ >= peers_.next_deadline())
    peers_.on_tick();
  if (now_ - sampled_at_ >= std::chrono::seconds(1)) {
    update_rates();
    close_idle();
    confirm_logins();
  }
}

void server_state::resume_later(const connection& client) {
  if (resumable_.empty() || resumable_.back() != client.id())
    resumable_.push_back(client.id());
}

void server_state::run_deferred() {
  for (; !barrier_waiters_.empty() && !is_barrier_pending(barrier_waiters_.front().first);
       barrier_waiters_.pop_front())
    resumable_.push_back(barrier_waiters_.front().second);
  for (const auto id : std::exchange(resumable_, {}))
    if (const auto found = connections_.find(id); found != connections_.end()) {
      found->second->resume();
      backend_.wake(id);
    }
  tracking_.advance();
  if (backend_.users().start_barrier(now_))
    backend_.submit(read_barrier_request{user_directory::barrier_client});
}

bool server_state::is_barrier_pending(user_directory::barrier_id barrier) const {
  return backend_.users().is_pending(barrier) && !backend_.loading() && !busy_script();
}

void server_state::resume_after_barrier(const connection& client, user_directory::barrier_id barrier) {
  barrier_waiters_.emplace_back(barrier, client.id());
}

void server_state::on_users_changed() {
  if (std::exchange(checked_users_, backend_.users().table()) != backend_.users().table())
    for (const auto& [id, client] : connections_)
      client->on_users_changed();
}

/// A client that stays idle must keep its login if a password is set later.
void server_state::confirm_logins() {
  if (std::ranges::any_of(connections_,
                          [](const auto& entry) { return entry.second->login().is_provisional(); }))
    backend_.users().request_barrier();
}

void server_state::rate::sample(std::uint64_t total, double elapsed_seconds) {
  per_second = static_cast<std::uint64_t>(static_cast<double>(total - std::exchange(last_total, total)) /
                                          elapsed_seconds);
}

void server_state::update_rates() {
  const auto elapsed = std::chrono::duration<double>(now_ - std::exchange(sampled_at_, now_)).count();
  command_rate_.sample(statistics_.commands, elapsed);
  input_rate_.sample(statistics_.input_bytes, elapsed);
  output_rate_.sample(statistics_.output_bytes, elapsed);
}

void server_state::close_idle() {
  const std::chrono::seconds timeout(settings_.idle_timeout_s);
  if (timeout == std::chrono::seconds::zero())
    return;
  for (const auto& [id, client] : connections_) {
    const bool is_idle = client->pending_count() == 0 && !client->is_postponed() && !is_monitor(*client) &&
                         client->subscriptions().is_empty();
    if (is_idle && now_ - client->last_used_at() > timeout)
      client->close();
  }
}

std::optional<std::string> server_state::check_admission(const connection& new_client) {
  store::reply reply;
  if (const auto& user = *backend_.users().table()->default_user();
      user.is_enabled && user.has_nopass && !new_client.login().is_trusted())
    reply.error(
        "DENIED No password is set, so only loopback connections are accepted. To accept remote "
        "clients, use CONFIG SET requirepass, or start the server with --password-file, or with --tls-cert, "
        "--tls-key and --tls-ca.");
  else if (connections_.size() > settings_.max_clients && !evict_unused_connection(new_client))
    reply.error("ERR max number of clients reached");
  else
    return std::nullopt;
  ++statistics_.rejected_connections;
  return reply.take();
}

/// Closes the oldest connection that has never sent a command, so that idle ones cannot lock out new clients.
/// Returns false if there is none.
bool server_state::evict_unused_connection(const connection& new_client) {
  for (const auto& [id, client] : connections_)
    if (client != &new_client && client->last_command() == nullptr && !client->is_finished()) {
      client->close();
      return true;
    }
  return false;
}

void server_state::reset_statistics() {
  statistics_ = {};
  statistics_.keyspace_at_reset = backend_.get_stats().counters;
  command_rate_ = input_rate_ = output_rate_ = {};
  for (auto* command : commands_.all())
    command->statistics = {};
}

void server_state::record_reply(const connection& client, const pending_reply& pending) {
  if (pending.reply.starts_with('-'))
    count_error(pending.reply, pending.command);
  if (pending.command == nullptr)
    return;
  const auto latency = now_ - pending.started_at;
  count_call(*pending.command, pending.reply, latency);
  if (!pending.transaction.empty())
    count_transaction(pending);
  latency_.add(latency);
  if (settings_.slow_command_us < 0 || latency.count() < settings_.slow_command_us)
    return;
  const bool is_sensitive = pending.command->info().has(store::command_flag::sensitive);
  const auto shown = is_sensitive ? redact(pending.args.args()) : pending.args;
  slow_log_.add(
      {0, unix_time(), latency, abbreviate_command(shown.args()), client.address(), client.session().name},
      settings_.slow_log_length);
}

void server_state::count_call(registered_command& command, std::string_view reply, monotonic_micros latency) {
  auto& counters = command.statistics;
  const bool has_failed = reply.starts_with('-');
  // The store checks the memory, but the command has not run.
  if (has_failed && reply.starts_with("-OOM") && !command.info().has(store::command_flag::calls_script)) {
    ++counters.rejected;
    return;
  }
  ++statistics_.commands;
  ++counters.calls;
  counters.time += latency;
  counters.failed += has_failed ? 1 : 0;
  if (settings_.tracks_latency)
    counters.latency.add(latency);
}

/// Each command of a transaction has the latency of its EXEC.
void server_state::count_transaction(const pending_reply& pending) {
  std::string_view rest = pending.reply;
  if (!rest.starts_with('*') || rest.starts_with("*-1"))
    return;
  rest.remove_prefix(rest.find('\n') + 1);
  for (auto command = pending.transaction.begin(); command != pending.transaction.end() && !rest.empty();
       ++command) {
    const auto reply = store::next_reply(rest);
    if (reply.starts_with('-'))
      count_error(reply, *command);
    count_call(**command, reply, now_ - pending.started_at);
  }
}

/// @param error  an error reply, such as `-ERR syntax error`
/// @param command  null if none was executed
void server_state::count_error(std::string_view error, const registered_command* command) {
  constexpr std::size_t max_codes = 128; // only scripts can return arbitrary codes
  ++statistics_.errors;
  auto& counts = statistics_.errors_by_code;
  auto code = error.substr(1, std::min(error.find_first_of(" \r") - 1, max_name_bytes));
  if (command && command->info().has(store::command_flag::runs_lua) && counts.size() >= max_codes &&
      !counts.contains(code))
    code = "ERRORSTATS_OVERFLOW";
  ++counts[std::string(code)];
}

// ---- connections

void server_state::add(connection& client) {
  ++statistics_.connections;
  connections_.emplace(client.id(), &client);
}

connection* server_state::find_connection(client_id id) const {
  const auto found = connections_.find(id);
  return found == connections_.end() ? nullptr : found->second;
}

void server_state::remove(connection& client) {
  connections_.erase(client.id());
  monitors_.erase(client.id());
  channels_.unsubscribe(client);
  tracking_.remove(client);
}

void server_state::update_client_memory(std::size_t before, std::size_t after) {
  client_memory_ += after - before;
  if (after > before && settings_.max_client_memory > 0 && client_memory_ > settings_.max_client_memory)
    evict_largest_client();
}

void server_state::evict_largest_client() {
  connection* largest = nullptr;
  for (const auto& [id, client] : connections_)
    if (!client->session().no_evict &&
        (largest == nullptr || client->memory_usage() > largest->memory_usage()))
      largest = client;
  if (largest == nullptr || largest->memory_usage() == 0)
    return;
  ++statistics_.evicted_clients;
  largest->close();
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
    if (client->is_postponed())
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

void server_state::add_monitor(connection& client) { monitors_.emplace(client.id(), &client); }
bool server_state::is_monitor(const connection& client) const { return monitors_.contains(client.id()); }
void server_state::remove_monitor(connection& client) { monitors_.erase(client.id()); }

void server_state::feed_monitors(const connection& from, const store::command_info& command, arg_span args,
                                 std::size_t position) {
  if (!has_monitors() || command.has(store::command_flag::admin))
    return;
  if (command.has(store::command_flag::sensitive))
    return push_to_monitors(from.session().database, from.address(), redact(args).args());
  push_to_monitors(from.session().database, from.address(), args);
  if (!command.has(store::command_flag::calls_script))
    return;
  for (const auto& call :
       std::ranges::equal_range(from.script_calls(), position, {}, &store::command_executed::position))
    push_to_monitors(call.database, "lua", call.command.args());
}

void server_state::push_to_monitors(int database, std::string_view source, arg_span args) {
  const auto time = unix_time();
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(time);
  auto line = fmt::format("+{}.{:06} [{} {}]", seconds.count(), (time - seconds).count(), database, source);
  for (const auto arg : args)
    (line += ' ') += quote_bytes(arg);
  line += "\r\n";
  for (const auto& [id, monitor] : monitors_)
    monitor->push(line);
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

} // namespace troupe::redis
