#include "actors/network/redis/blocked_clients.hpp"

#include "actors/network/redis/connection.hpp"

#include <algorithm>

namespace troupe::redis {

void blocked_clients::add(connection& client, unix_micros now) {
  auto& blocked = client.blocked();
  if (blocked.sequence == 0) {
    blocked.sequence = ++last_sequence_;
    ++size_;
  }
  if (!blocked.fallback_reply.empty() || blocked.deadline <= now)
    return client.unblock(blocked.fallback_reply.empty() ? std::string(timeout_reply)
                                                         : blocked.fallback_reply);
  finish_retry(blocked);
  for (const auto& key : blocked.keys)
    queues_[static_cast<std::size_t>(blocked.database)][key].clients.emplace(blocked.sequence, &client);
  deadlines_.emplace(std::pair(blocked.deadline, blocked.sequence), &client);
  // A key may have changed between the client's read and now.
  for (const auto& key : blocked.keys)
    signal_key_ready(blocked.database, key);
}

void blocked_clients::remove(connection& client) {
  auto& blocked = client.blocked();
  if (blocked.sequence == 0)
    return;
  leave_queues(blocked);
  if (blocked.retry_key)
    signal_key_ready(blocked.database, *blocked.retry_key);
  finish_retry(blocked);
  --size_;
}

void blocked_clients::unblock(connection& client, std::string reply) {
  if (client.blocked().retry_key)
    client.blocked().fallback_reply = std::move(reply);
  else
    client.unblock(std::move(reply));
}

void blocked_clients::signal_key_ready(int database, std::string_view key) {
  auto& by_key = queues_[static_cast<std::size_t>(database)];
  if (const auto found = by_key.find(key);
      found != by_key.end() && !std::exchange(found->second.is_ready, true))
    ready_keys_.emplace_back(database, key);
}

void blocked_clients::serve_ready_keys() {
  while (!ready_keys_.empty()) {
    const auto [database, key] = std::move(ready_keys_.front());
    ready_keys_.pop_front();
    auto& by_key = queues_[static_cast<std::size_t>(database)];
    if (const auto found = by_key.find(key);
        found != by_key.end() && std::exchange(found->second.is_ready, false))
      serve(database, key);
  }
}

void blocked_clients::serve(int database, std::string_view key) {
  unblock_if_stream_deleted(database, key);
  while (auto* const client = next_to_retry(database, key)) {
    auto& blocked = client->blocked();
    leave_queues(blocked);
    blocked.retry_key = key;
    ++queues_[static_cast<std::size_t>(database)][*blocked.retry_key].retries;
    client->retry_blocked(false);
  }
}

/// Deleting a stream also deletes its consumer groups, so a blocked XREADGROUP can never succeed.
void blocked_clients::unblock_if_stream_deleted(int database, std::string_view key) {
  const auto& by_key = queues_[static_cast<std::size_t>(database)];
  const auto found = by_key.find(key);
  if (found == by_key.end())
    return;
  const auto type = peek_(database, key).type;
  std::vector<connection*> consumers;
  for (const auto& [sequence, client] : found->second.clients)
    if (const auto& info = *client->blocked().info; info.name == "XREADGROUP" && info.blocks_on != type)
      consumers.push_back(client);
  for (auto* const client : consumers)
    if (client->is_blocked()) // the reply to an earlier consumer may have evicted this one
      client->unblock(std::string(stream_deleted_reply));
}

/// The next client that should retry, or null.
connection* blocked_clients::next_to_retry(int database, std::string_view key) {
  const auto& by_key = queues_[static_cast<std::size_t>(database)];
  const auto found = by_key.find(key);
  if (found == by_key.end() || found->second.clients.empty())
    return nullptr;
  const auto& clients = found->second.clients;
  const auto current = peek_(database, key);
  const auto first = std::find_if(clients.begin(), clients.end(), [&](const auto& client) {
    const auto& blocked = client.second->blocked();
    return blocked.info->blocks_on == current.type &&
           (blocked.versions.empty() ? current.elements > found->second.retries
                                     : has_changed(blocked, key, current)) &&
           !is_paused_(changes_state(*blocked.info));
  });
  return first == clients.end() ? nullptr : first->second;
}

bool blocked_clients::has_changed(const blocked_command& blocked, std::string_view key,
                                  const store::key_info& current) {
  const auto index = std::find(blocked.keys.begin(), blocked.keys.end(), key) - blocked.keys.begin();
  return blocked.versions[static_cast<std::size_t>(index)] != current.version;
}

void blocked_clients::signal_all_keys_ready() {
  for (std::size_t database = 0; database < queues_.size(); ++database)
    for (const auto& awaited : queues_[database])
      signal_key_ready(static_cast<int>(database), awaited.first);
}

void blocked_clients::handle_timeouts(unix_micros now) {
  while (next_deadline() <= now)
    deadlines_.begin()->second->unblock(std::string(timeout_reply));
}

void blocked_clients::leave_queues(const blocked_command& blocked) {
  auto& by_key = queues_[static_cast<std::size_t>(blocked.database)];
  for (const auto& key : blocked.keys)
    if (const auto found = by_key.find(key); found != by_key.end()) { // a key may be listed twice
      found->second.clients.erase(blocked.sequence);
      remove_if_unused(by_key, found);
    }
  deadlines_.erase({blocked.deadline, blocked.sequence});
}

void blocked_clients::finish_retry(blocked_command& blocked) {
  if (!blocked.retry_key)
    return;
  auto& by_key = queues_[static_cast<std::size_t>(blocked.database)];
  const auto found = by_key.find(*std::exchange(blocked.retry_key, std::nullopt));
  --found->second.retries;
  remove_if_unused(by_key, found);
}

void blocked_clients::remove_if_unused(queues& by_key, queues::iterator position) {
  if (position->second.clients.empty() && position->second.retries == 0)
    by_key.erase(position);
}

} // namespace troupe::redis
