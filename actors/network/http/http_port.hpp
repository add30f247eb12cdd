#pragma once
// Where browsers, and programs that watch servers, read about this one.

#include "actors/network/asio.hpp"
#include "actors/network/door.hpp"
#include "actors/network/peer/newcomers.hpp"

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

/// Serves documents as they were published last. It has a thread of its own, which gives way to all others:
/// so neither clients nor Raft wait for whoever asks here, however often. All connections together take a few
/// megabytes at most.
///
/// Whoever is on this machine may read. Others have to show a certificate that `tls` trusts, or to say the
/// password, as user `default`.
class http_port {
 public:
  /// @param tls       null: in the clear. It outlives the port
  /// @param password  empty: there is none, and others need a certificate
  http_port(asio::ssl::context* tls, const std::string& password);
  ~http_port();
  http_port(const http_port&) = delete;
  http_port& operator=(const http_port&) = delete;

  /// @throws boost::system::system_error
  void listen(const std::string& address, std::uint16_t port);
  /// Where it listens, first of all.
  std::uint16_t port() const { return doors_.front()->port(); }

  /// What is at this path from now on. From any thread.
  /// @param type  `text/html; charset=utf-8`
  void publish(const std::string& path, std::string_view type, std::string text);

 private:
  struct document {
    std::string type;
    std::string text;
  };
  using document_ptr = std::shared_ptr<const document>;
  class visitor;

  void run();
  void take_in(asio::ip::tcp::socket socket);
  void add(std::unique_ptr<stream> s);
  document_ptr find(const std::string& path);

  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  asio::ssl::context* tls_;
  std::string authorization_; ///< what a browser sends for user and password; empty: nothing would do
  std::vector<std::unique_ptr<door>> doors_;
  newcomers newcomers_;
  std::list<std::weak_ptr<visitor>> visitors_; ///< in the order in which they came
  std::mutex mutex_;
  std::map<std::string, document_ptr> documents_;
  std::thread thread_;
};

} // namespace troupe::net
