#pragma once
// The state shared by all client connections (compare `struct redisServer` in Redis).

#include "server/resp/access/acl_log.hpp"
#include "server/resp/backend.hpp"
#include "server/resp/clients/client_limits.hpp"
#include "server/resp/clients/peer_clients.hpp"
#include "server/resp/connection/dispatch_table.hpp"
#include "server/resp/connection/shared_message.hpp"
#include "server/resp/monitoring/monitor_feed.hpp"
#include "server/resp/monitoring/statistics.hpp"
#include "server/resp/pubsub/pubsub.hpp"
#include "server/resp/settings.hpp"
#include "server/resp/topology/slot_router.hpp"
#include "server/resp/tracking/tracking.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace troupe::resp {

class server_state {
 public:
  /// @param store_commands  the store's command table
  server_state(resp::settings config, std::span<const store::command_info* const> store_commands,
               backend& node_backend, monotonic_micros now);
  ~server_state();
  server_state(const server_state&) = delete;
  server_state& operator=(const server_state&) = delete;

  /// Updates the cached time, which never decreases, and handles timeouts. Call before passing an event to a
  /// connection, at `next_deadline`, and once per second.
  void update_time(monotonic_micros now);
  monotonic_micros next_deadline() const {
    return std::min(pause_ == pause_mode::none ? monotonic_micros::max() : paused_until_,
                    peers_.next_deadline());
  }
  /// Resumes the input of the clients passed to `resume_later`. This is deferred because a command can affect
  /// any client, so it must not run inside another command or a loop over the clients. Call after every
  /// event.
  void run_deferred();
  void resume_later(const connection& client);
  /// Makes all postponed commands check again whether they can run.
  void resume_postponed();
  monotonic_micros now() const { return now_; }
  /// The time to report to clients. Unlike `now`, it follows clock corrections, so it can jump.
  unix_micros unix_time() const { return backend_.unix_time(now_); }
  monotonic_micros uptime() const { return now_ - started_; }
  /// Unix time at startup, by this node's clock.
  unix_micros started() const { return started_unix_; }

  resp::settings& settings() { return settings_; }
  const resp::settings& settings() const { return settings_; }
  resp::router_settings router_settings() const;
  backend& node() { return backend_; }
  dispatch_table& commands() { return commands_; }
  resp::barrier_waiters& barrier_waiters() { return barrier_waiters_; }
  server_statistics& statistics() { return recorder_.counters(); }
  statistics_recorder& recorder() { return recorder_; }
  monitor_feed& monitors() { return monitors_; }
  const monitor_feed& monitors() const { return monitors_; }

  // ---- access control

  resp::acl_log& acl_log() { return acl_log_; }
  /// Call when `node().users().table()` may have changed.
  void on_users_changed();

  // ---- connections

  /// By client id. Ids increase and are never reused.
  const std::map<std::uint64_t, connection*>& connections() const { return connections_; }
  /// Returns null if this node has no such client.
  connection* find_connection(client_id id) const;
  void add(connection& client);
  void remove(connection& client);
  client_limits& limits() { return limits_; }
  message_pool& messages() { return messages_; }

  peer_clients& peers() { return peers_; }
  resp::pubsub& channels() { return channels_; }
  /// Publishes a keyspace notification, if its class is enabled.
  void notify(const store::notification& event);

  bool is_shard() const {
    return settings_.topology == topology::sharded && settings_.service == service::data;
  }
  slot_router& slots() { return slots_; }

  client_tracking& tracking() { return tracking_; }
  const client_tracking& tracking() const { return tracking_; }

  /// CLIENT PAUSE.
  void pause(monotonic_micros until, bool writes_only);
  void unpause();
  void set_remote_script(const remote_script& script) { remote_script_ = script; }
  /// The kind of script that this node or the leader has been running for longer than `busy-reply-threshold`,
  /// if any.
  std::optional<cluster::script_kind> busy_script() const;
  bool is_paused(bool is_write) const { return resp::is_paused(pause_, is_write); }

 private:
  void confirm_logins();

  resp::settings settings_;
  backend& backend_;
  dispatch_table commands_;
  resp::acl_log acl_log_;
  store::user_table_ptr checked_users_; ///< that the logins were last checked against
  monotonic_micros now_;
  monotonic_micros started_;
  unix_micros started_unix_;

  std::map<std::uint64_t, connection*> connections_;
  std::vector<client_id> resumable_;

  message_pool messages_;
  client_limits limits_{*this};
  statistics_recorder recorder_{*this};
  monitor_feed monitors_{*this};
  resp::barrier_waiters barrier_waiters_{*this};
  peer_clients peers_{*this};
  resp::pubsub channels_{*this};
  client_tracking tracking_{*this};
  slot_router slots_{*this};

  remote_script remote_script_;
  pause_mode pause_ = pause_mode::none;
  monotonic_micros paused_until_{0};

  monotonic_micros sampled_at_;
};

/// Whether `address`, with or without a port, is a loopback address.
bool is_loopback(std::string_view address);

} // namespace troupe::resp
