#pragma once
// The state shared by all client connections of one port (compare `struct redisServer` in Redis). It owns the
// parts, gives each the others that it needs, and makes the changes that concern several. No part refers to
// it.

#include "server/resp/access/acl_log.hpp"
#include "server/resp/clients/backpressure.hpp"
#include "server/resp/clients/barrier_waiters.hpp"
#include "server/resp/clients/monitor_feed.hpp"
#include "server/resp/clients/read_ahead.hpp"
#include "server/resp/clients/write_window.hpp"
#include "server/resp/tracking/tracking.hpp"

namespace troupe::resp {

/// Looks at the node's status, and returns a command's reply once it is known.
/// @param is_overdue  the command has waited for the request timeout
using effect_check = std::function<std::optional<cluster::typed_reply>(const backend& node, bool is_overdue)>;

/// A command that has been accepted, and whose reply waits until it has had its effect.
struct awaited_effect {
  cluster::request_key key;
  effect_check check;
  monotonic_micros deadline;
};

class server_state {
 public:
  server_state(resp::settings config, const port_commands& commands, backend& node_backend);
  ~server_state();
  server_state(const server_state&) = delete;
  server_state& operator=(const server_state&) = delete;

  /// Handles timeouts. Call after `backend::update_time`.
  void check_timeouts();
  monotonic_micros next_deadline() const {
    return std::min({pause_ == pause_mode::none ? monotonic_micros::max() : paused_until_,
                     peers_.next_deadline(), tracking_.next_deadline(), backpressure_.next_deadline(),
                     read_ahead_.next_deadline()});
  }
  monotonic_micros now() const { return backend_.now(); }
  unix_micros unix_time() const { return backend_.unix_time(); }
  monotonic_micros uptime() const { return now() - started_; }
  /// Unix time at startup, by this node's clock.
  unix_micros started() const { return started_unix_; }

  // ---- the parts

  resp::settings& settings() { return settings_; }
  const resp::settings& settings() const { return settings_; }
  backend& node() { return backend_; }
  dispatch_table& commands() { return commands_; }
  dispatch_table& sentinel_commands() { return sentinel_commands_; }
  resp::acl_log& acl_log() { return acl_log_; }
  statistics_recorder& recorder() { return recorder_; }
  server_statistics& statistics() { return recorder_.counters(); }
  client_list& clients() { return clients_; }
  const client_list::by_id& connections() const { return clients_.all(); }
  resp::backpressure& backpressure() { return backpressure_; }
  resp::read_ahead& read_ahead() { return read_ahead_; }
  resp::write_window& write_window() { return write_window_; }
  monitor_feed& monitors() { return monitors_; }
  resp::barrier_waiters& barrier_waiters() { return barrier_waiters_; }
  pubsub& channels() { return channels_; }
  peer_clients& peers() { return peers_; }
  client_tracking& tracking() { return tracking_; }
  std::vector<awaited_effect>& awaited_effects() { return awaited_effects_; }
  /// What the process around this server has found, for the status. Such problems make no write fail.
  std::vector<std::string>& process_problems() { return process_problems_; }
  snapshot_request next_snapshot_request() { return {++snapshot_requests_}; }

  // ---- changes that concern several parts

  /// Removes the client from all parts, and destroys it.
  void remove(connection& client);
  /// These hold back the client's output until the peers know of the change.
  void subscribe(connection& client, subscription_kind kind, std::string_view name);
  void unsubscribe(connection& client, subscription_kind kind, std::string_view name);
  void unsubscribe_all(connection& client);

  /// Ends the subscriptions and the tracking that depend on a slot that has left.
  void on_shards_changed(shard_view_ptr view);
  /// How long the outgoing move has been in the `released` phase; 0 if no move is in that phase.
  monotonic_micros time_released() const;

  /// CLIENT PAUSE.
  void pause(monotonic_micros until, bool writes_only);
  void unpause();
  bool is_paused(bool is_write) const { return resp::is_paused(pause_, is_write); }

  resp::router_settings router_settings() const {
    return {pause_, tracking_.is_active(), write_window_.demand()};
  }
  std::optional<cluster::script_kind> busy_script() const { return backend_.busy_script(settings_); }

 private:
  void end_lost_subscriptions(connection& client);

  resp::settings settings_;
  backend& backend_;
  dispatch_table commands_;
  dispatch_table sentinel_commands_; ///< only to check the rules of ACL SETUSER
  resp::acl_log acl_log_;
  statistics_recorder recorder_{settings_, backend_};
  client_list clients_{settings_, backend_, recorder_};
  resp::backpressure backpressure_{settings_, backend_, clients_};
  resp::read_ahead read_ahead_{settings_, backend_, clients_};
  resp::write_window write_window_{settings_.write_window};
  monitor_feed monitors_{backend_, clients_};
  resp::barrier_waiters barrier_waiters_{settings_, backend_, clients_};
  pubsub channels_{clients_};
  peer_clients peers_{backend_, clients_, channels_, is_redis_cluster(settings_.topology)};
  client_tracking tracking_{settings_, backend_, clients_, peers_};
  std::vector<awaited_effect> awaited_effects_;
  std::vector<std::string> process_problems_;
  std::uint64_t snapshot_requests_ = 0;

  monotonic_micros started_ = backend_.now();
  unix_micros started_unix_ = backend_.unix_time();
  monotonic_micros sampled_at_ = started_;
  pause_mode pause_ = pause_mode::none;
  monotonic_micros paused_until_{0};
  /// As of the last `shards_changed`. The node's status can be ahead of the responses, and skips states.
  cluster::shard_state_ptr shard_;
  monotonic_micros released_at_{0};
};

} // namespace troupe::resp
