#pragma once
// The parts of a node that last as long as its process, while it founds, serves or rejoins a cluster.

#include "server/app/monitoring/health_monitor.hpp"
#include "server/app/security/credentials.hpp"

#include <atomic>
#include <memory>
#include <thread>

namespace troupe::app {

/// Owns the credentials and the HTTP port. Its thread reloads the credentials, on SIGHUP and when their files
/// change, and watches the event loops for `/livez`. Thread-safe.
class process_services {
  struct watched_loop;

 public:
  using password_handler = std::function<void(const std::string& password)>;
  /// Ends the watch on destruction, which must precede that of the loop.
  using loop_watch = std::shared_ptr<void>;

  /// @param host  must outlive this object
  /// @throws usage_error
  process_services(const server_arguments& arguments, const actors::host& host);

  const actors::host& host() const { return host_; }
  /// See `credentials`.
  asio::ssl::context* client_tls() { return credentials_.client_tls(); }
  asio::ssl::context* peer_tls() { return credentials_.peer_tls(); }
  std::string password() const { return credentials_.password(); }
  /// Only for its functions that are thread-safe.
  app::credentials& security() { return credentials_; }
  /// Null without `--http-port`.
  net::http_server* http() { return http_.get(); }
  health_monitor& health() { return health_; }

  /// `/livez` fails while `io` has run no handler for a minute. Loading and scripts yield far more often.
  /// @param purpose  completes "the event loop for"
  /// @param on_password  runs in the loop, with the current password and then after each change. If it is not
  /// null, the watch must end on the loop's thread.
  [[nodiscard]] loop_watch watch(asio::io_context& io, std::string purpose,
                                 password_handler on_password = nullptr);

 private:
  void run(const std::stop_token& stop);
  void check_loops();

  const actors::host& host_;
  credentials credentials_;
  std::unique_ptr<net::http_server> http_;
  health_monitor health_;
  std::mutex mutex_;
  std::vector<std::shared_ptr<watched_loop>> loops_;
  std::jthread thread_;
};

} // namespace troupe::app
