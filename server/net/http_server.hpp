#pragma once
// The HTTP server for the status page, the Prometheus metrics and the health probes.

#include "actors/net/listener.hpp"
#include "actors/net/pending_handshakes.hpp"
#include "actors/runtime/asio.hpp"
#include "server/resp/certificate_policy.hpp"
#include "server/store/acl/user_table.hpp"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>

#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace troupe::net {

/// Serves the latest published version of each document. All connections together use at most a few
/// megabytes.
///
/// It runs on its own thread, so requests do not hold up clients or Raft. That thread must keep the normal
/// priority: the sockets of a killed process stay open, and delay the failover, until each thread has run.
///
/// A client must be an ACL user that may run INFO. It logs in by the rules of the client port, with Basic
/// authentication for a password. Local processes of the server's own Unix user need no login.
class http_server {
 public:
  /// @param tls  null for plaintext; must outlive the server
  /// @param warn  called on the server's thread; may be null for plaintext
  explicit http_server(asio::ssl::context* tls, resp::certificate_policy certificates = {},
                       pending_handshakes::logger warn = {});
  ~http_server();
  http_server(const http_server&) = delete;
  http_server& operator=(const http_server&) = delete;

  /// @throws boost::system::system_error if the address cannot be bound
  void listen(const std::string& address, std::uint16_t port);
  /// The port of the first listener.
  std::uint16_t port() const { return listeners_.front()->port(); }

  /// Sets the document served at `path`. Thread-safe.
  /// @param content_type  for example `text/html; charset=utf-8`
  void publish(const std::string& path, std::string_view content_type, std::string body);
  /// Sets a health probe, which needs no authentication. Thread-safe.
  /// @param failure  empty for status 200; otherwise the body of status 503
  void publish_probe(const std::string& path, const std::string& failure);
  /// Until the first call, there is only `default`, without a password. Thread-safe.
  void set_users(store::user_table_ptr users);

 private:
  struct document {
    std::string content_type;
    std::string body;
    std::string_view status = "200 OK";
    bool is_public = false;
  };
  using document_ptr = std::shared_ptr<const document>;
  class http_connection;

  void on_accept(asio::ip::tcp::socket socket);
  void add_connection(std::unique_ptr<stream> accepted);
  document_ptr find(const std::string& path);
  /// @param authorization  the value of that header
  /// @param certificate_name  nullopt if the client has presented no certificate
  bool accepts(std::string_view authorization, const std::optional<std::string>& certificate_name,
               bool is_local);

  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  asio::ssl::context* tls_;
  resp::certificate_policy certificates_;
  std::vector<std::unique_ptr<listener>> listeners_;
  pending_handshakes handshakes_;
  std::list<std::weak_ptr<http_connection>> connections_; ///< oldest first
  std::mutex mutex_;
  store::user_table_ptr users_ = store::user_table::initial();
  std::map<std::string, document_ptr> documents_;
  std::thread thread_;
};

} // namespace troupe::net
