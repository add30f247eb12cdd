#pragma once
// /readyz, /metrics, /live.json, and the warnings about conditions that need an operator.

#include "actors/runtime/flap_damper.hpp"
#include "server/app/monitoring/status_history.hpp"
#include "server/app/security/credentials.hpp"
#include "server/net/http_server.hpp"
#include "server/resp/monitoring/metrics.hpp"
#include "server/resp/node_status.hpp"

#include <chrono>
#include <map>
#include <mutex>

namespace troupe::app {

/// Thread-safe.
class health_monitor {
 public:
  /// @param http  may be null; like `host`, it must outlive this object
  /// @param data_dir  empty if there is none
  health_monitor(const actors::host& host, net::http_server* http, std::string data_dir)
      : host_(host), http_(http), data_dir_(std::move(data_dir)) {}

  /// The node has no actors, and is not ready until the next `on_status`.
  void set_waiting(std::string reason);
  /// The node will not be ready again.
  void set_draining();
  /// See `server_hooks::on_status`.
  void on_status(resp::server_state& clients);
  /// Checks the disk, the certificates and the age of the status. Call once per second, on the thread of
  /// `files`.
  void check_environment(const credentials& files);

 private:
  using clock = std::chrono::steady_clock;

  // These need `mutex_`.
  void publish();
  void set_unavailable(const std::string& reason, resp::write_failure failure);
  void check_writes();
  void check_replication(const resp::cluster_status& status);
  void check_agreement(const resp::cluster_status& status);
  void check_disk_space();
  void check_expiry(const std::string& role, net::validity_period validity);
  /// Logs at most one warning per topic and interval.
  void warn(const std::string& topic, clock::duration interval, const std::string& text);

  const actors::host& host_;
  net::http_server* const http_;
  const std::string data_dir_;
  std::mutex mutex_;
  std::string unready_reason_;
  bool is_draining_ = false;
  std::optional<clock::time_point> status_at_; ///< nullopt while the node has no actors
  std::string node_metrics_;                   ///< as of then
  resp::health_metrics metrics_;
  status_history history_;
  std::optional<clock::time_point> failing_since_; ///< nullopt while writes succeed
  actors::flap_damper failing_writes_{std::chrono::minutes(1)};
  std::uint64_t used_memory_ = 0;
  std::uint64_t slow_syncs_ = 0;
  std::map<std::string, clock::time_point> muted_until_; ///< by topic
};

} // namespace troupe::app
