#include "actors/network/redis/blocked_clients.hpp"

#include "actors/network/redis/connection.hpp"

#include <algorithm>

namespace troupe::redis {

void blocked_clients::add(connection& c, time_of_day now) {
  auto& b = c.blocked();
  if (b.turn == 0) {
    b.turn = ++last_turn_;
    ++size_;
  }
  if (!b.last_answer.empty() || b.until <= now)
    return c.unblock(b.last_answer.empty() ? std::string(nothing) : b.last_answer);
  end_try(b);
  for (const auto& key : b.keys)
    queues_[static_cast<std::size_t>(b.database)][key].clients.emplace(b.turn, &c);
  ends_.emplace(std::pair(b.until, b.turn), &c);
  // A key may have changed between the client's read and now.
  for (const auto& key : b.keys)
    fill(b.database, key);
}

void blocked_clients::remove(connection& c) {
  auto& b = c.blocked();
  if (b.turn == 0)
    return;
  leave_queues(b);
  if (b.tried)
    fill(b.database, *b.tried);
  end_try(b);
  --size_;
}

void blocked_clients::end(connection& c, std::string answer) {
  if (c.blocked().tried)
    c.blocked().last_answer = std::move(answer);
  else
    c.unblock(std::move(answer));
}

void blocked_clients::fill(int database, std::string_view key) {
  auto& all = queues_[static_cast<std::size_t>(database)];
  if (const auto found = all.find(key); found != all.end() && !std::exchange(found->second.is_ready, true))
    ready_keys_.emplace_back(database, key);
}

void blocked_clients::serve_ready_keys() {
  while (!ready_keys_.empty()) {
    const auto [database, key] = std::move(ready_keys_.front());
    ready_keys_.pop_front();
    auto& all = queues_[static_cast<std::size_t>(database)];
    if (const auto found = all.find(key); found != all.end() && std::exchange(found->second.is_ready, false))
      serve(database, key);
  }
}

void blocked_clients::serve(int database, std::string_view key) {
  end_groups(database, key);
  while (auto* const c = next(database, key)) {
    auto& b = c->blocked();
    leave_queues(b);
    b.tried = key;
    ++queues_[static_cast<std::size_t>(database)][*b.tried].tries;
    c->try_again(false);
  }
}

/// Deleting a stream also deletes its consumer groups, so a blocked XREADGROUP can never succeed.
void blocked_clients::end_groups(int database, std::string_view key) {
  const auto& all = queues_[static_cast<std::size_t>(database)];
  const auto found = all.find(key);
  if (found == all.end())
    return;
  const auto type = look_(database, key).type;
  std::vector<connection*> consumers;
  for (const auto& [turn, c] : found->second.clients)
    if (const auto& row = *c->blocked().row; row.name == "XREADGROUP" && row.waits_for != type)
      consumers.push_back(c);
  for (auto* const c : consumers)
    if (c->is_blocked()) // the reply to an earlier consumer may have evicted this one
      c->unblock(std::string(stream_is_gone));
}

/// The next client that should retry, or null.
connection* blocked_clients::next(int database, std::string_view key) {
  const auto& all = queues_[static_cast<std::size_t>(database)];
  const auto found = all.find(key);
  if (found == all.end() || found->second.clients.empty())
    return nullptr;
  const auto& clients = found->second.clients;
  const auto held = look_(database, key);
  const auto first = std::find_if(clients.begin(), clients.end(), [&](const auto& c) {
    const auto& b = c.second->blocked();
    return b.row->waits_for == held.type &&
           (b.versions.empty() ? held.elements > found->second.tries : has_news(b, key, held)) &&
           !is_paused_(changes_state(b.row->access));
  });
  return first == clients.end() ? nullptr : first->second;
}

bool blocked_clients::has_news(const blocked_command& b, std::string_view key, const kv::holding& held) {
  const auto nth = std::find(b.keys.begin(), b.keys.end(), key) - b.keys.begin();
  return b.versions[static_cast<std::size_t>(nth)] != held.version;
}

void blocked_clients::fill_all() {
  for (std::size_t database = 0; database < queues_.size(); ++database)
    for (const auto& awaited : queues_[database])
      fill(static_cast<int>(database), awaited.first);
}

void blocked_clients::time_is(time_of_day now) {
  while (next_end() <= now)
    ends_.begin()->second->unblock(std::string(nothing));
}

void blocked_clients::leave_queues(const blocked_command& b) {
  auto& all = queues_[static_cast<std::size_t>(b.database)];
  for (const auto& key : b.keys)
    if (const auto found = all.find(key); found != all.end()) { // a key may be listed twice
      found->second.clients.erase(b.turn);
      remove_if_unused(all, found);
    }
  ends_.erase({b.until, b.turn});
}

void blocked_clients::end_try(blocked_command& b) {
  if (!b.tried)
    return;
  auto& all = queues_[static_cast<std::size_t>(b.database)];
  const auto found = all.find(*std::exchange(b.tried, std::nullopt));
  --found->second.tries;
  remove_if_unused(all, found);
}

void blocked_clients::remove_if_unused(queues& all, queues::iterator which) {
  if (which->second.clients.empty() && which->second.tries == 0)
    all.erase(which);
}

} // namespace troupe::redis
