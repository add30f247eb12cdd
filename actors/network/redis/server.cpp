#include "actors/network/redis/server.hpp"

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/text.hpp"
#include "store/events.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace troupe::redis {

server::server(redis::settings s, std::span<const kv::command_info* const> commands_of_state,
               surroundings& around, time_of_day now)
    : settings_(std::move(s)), around_(around), commands_(settings_.service, commands_of_state), now_(now),
      started_(now),
      blocked_([this](int database, std::string_view key) { return around_.held_by(database, key); },
               [this](bool writes) { return is_paused(writes); }),
      counted_at_(now) {}

void server::time_is(time_of_day now) {
  now_ = std::max(now_, now);
  if (paused_until_ != time_of_day::zero() && now_ >= paused_until_)
    end_pause();
  blocked_.time_is(now_);
  if (now_ - counted_at_ >= std::chrono::seconds(1)) {
    count_commands();
    close_idle();
  }
}

void server::resume_later(const connection& client) { resumable_.push_back(client.number()); }

void server::run_deferred() {
  for (blocked_.serve_ready_keys(); !resumable_.empty(); blocked_.serve_ready_keys()) {
    const auto found = connections_.find(resumable_.front());
    resumable_.pop_front();
    if (found != connections_.end()) {
      found->second->resume();
      around_.wake(*found->second);
    }
  }
}

void server::count_commands() {
  const auto passed = std::chrono::duration<double>(now_ - counted_at_).count();
  const auto since = statistics_.commands - std::min(commands_then_, statistics_.commands);
  commands_per_second_ = static_cast<std::uint64_t>(static_cast<double>(since) / passed);
  commands_then_ = statistics_.commands;
  counted_at_ = now_;
}

void server::close_idle() {
  const std::chrono::seconds timeout(settings_.idle_timeout_s);
  if (timeout == std::chrono::seconds::zero())
    return;
  for (const auto& [number, c] : connections_) {
    const bool is_idle = c->waiting() == 0 && !is_monitor(*c) && c->subscriptions().is_empty();
    if (is_idle && now_ - c->last_used_at() > timeout) {
      c->cut_off();
      around_.wake(*c);
    }
  }
}

std::optional<std::string> server::refuse(const connection& newcomer, bool is_certified) {
  kv::reply why;
  if (settings_.password.empty() && !is_certified && !is_loopback(newcomer.address()))
    why.error("DENIED No password is set, so only loopback connections are accepted. To accept remote "
              "clients, start the server with --password-file, or with --tls-cert, --tls-key and --tls-ca.");
  else if (connections_.size() > settings_.max_clients && !make_room(newcomer))
    why.error("ERR max number of clients reached");
  else
    return std::nullopt;
  ++statistics_.refused_connections;
  return why.take();
}

/// Closes the oldest connection that has never sent a command, so that idle ones cannot lock out new clients.
/// Returns false if there is none.
bool server::make_room(const connection& newcomer) {
  for (const auto& [number, c] : connections_)
    if (c != &newcomer && c->last_command() == nullptr && !c->is_over()) {
      c->cut_off();
      around_.wake(*c);
      return true;
    }
  return false;
}

void server::reset_statistics() {
  statistics_ = {};
  commands_then_ = 0;
  for (auto* c : commands_.all())
    c->statistics = {};
}

void server::count_error(std::string_view error) {
  ++statistics_.errors;
  // Bounded, because scripts can return arbitrary error codes.
  constexpr std::size_t most_codes = 128;
  const auto code = error.substr(1, std::min(error.find_first_of(" \r") - 1, most_name_bytes));
  auto known = statistics_.errors_by_code.find(code);
  if (known == statistics_.errors_by_code.end() && statistics_.errors_by_code.size() < most_codes)
    known = statistics_.errors_by_code.emplace(code, 0).first;
  if (known != statistics_.errors_by_code.end())
    ++known->second;
}

// ---- connections

std::uint64_t server::add(connection& c) {
  ++statistics_.connections;
  connections_.emplace(++last_number_, &c);
  return last_number_;
}

void server::remove(connection& c) {
  connections_.erase(c.number());
  monitors_.erase(c.number());
  channels_.unsubscribe(c);
}

void server::change_held_bytes(std::size_t before, std::size_t now) {
  held_bytes_ += now - before;
  if (now > before && settings_.max_client_memory > 0 && held_bytes_ > settings_.max_client_memory)
    cut_off_greediest();
}

void server::cut_off_greediest() {
  connection* greediest = nullptr;
  for (const auto& [number, c] : connections_)
    if (!c->session().is_spared && (greediest == nullptr || c->held_bytes() > greediest->held_bytes()))
      greediest = c;
  if (greediest == nullptr || greediest->held_bytes() == 0)
    return;
  ++statistics_.greedy_clients;
  greediest->cut_off();
  around_.wake(*greediest);
}

bool server::is_full() const {
  // An empty store counts too: as in Redis, `maxmemory 1` always refuses writes.
  constexpr std::uint64_t min_used_bytes = 64;
  return settings_.max_memory > 0 && std::max(around_.used_memory(), min_used_bytes) > settings_.max_memory;
}

void server::pause(time_of_day until, bool writes_only) {
  // As in Redis: a second pause makes the first neither shorter nor weaker.
  pauses_writes_only_ = writes_only && (now_ >= paused_until_ || pauses_writes_only_);
  paused_until_ = std::max(paused_until_, until);
}

void server::end_pause() {
  paused_until_ = time_of_day::zero();
  for (const auto& [number, c] : connections_)
    if (c->is_postponed())
      resume_later(*c);
  blocked_.fill_all();
}

void server::key_changed(std::size_t database, std::string_view key, kv::change what, words by) {
  if (what != kv::change::made && blocked_.size() > 0)
    blocked_.fill(static_cast<int>(database), key);
  if (!settings_.notified_events.empty() && !channels_.is_empty())
    notify(database, key, what, by);
}

void server::notify(std::size_t database, std::string_view key, kv::change what, words by) {
  const auto is_wanted = [this](char kind) {
    return settings_.notified_events.find(kind) != std::string::npos;
  };
  for (const auto& [kind, name] : kv::events_of(what, key, by)) {
    if (!is_wanted(kind))
      continue;
    if (is_wanted('K'))
      channels_.publish(listening::to_channel, fmt::format("__keyspace@{}__:{}", database, key), name);
    if (is_wanted('E'))
      channels_.publish(listening::to_channel, fmt::format("__keyevent@{}__:{}", database, name), key);
  }
}

void server::add_monitor(connection& c) { monitors_.emplace(c.number(), &c); }
bool server::is_monitor(const connection& c) const { return monitors_.contains(c.number()); }
void server::remove_monitor(connection& c) { monitors_.erase(c.number()); }

void server::show(const connection& from, words command) {
  const auto time = unix_time();
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(time);
  auto line = fmt::format("+{}.{:06} [{} {}]", seconds.count(), (time - seconds).count(),
                          from.session().database, from.address());
  for (const auto word : command)
    (line += ' ') += quote(word);
  line += "\r\n";
  for (const auto& [number, monitor] : monitors_)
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
