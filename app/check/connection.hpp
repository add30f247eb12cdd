#pragma once
// Client connection with failover, for `troupe-check live`.

#include "actors/network/redis/remote_server.hpp"
#include "testkit/check/live/lists.hpp"

#include <chrono>
#include <memory>
#include <optional>

namespace troupe::check {

struct cluster {
  std::vector<std::string> addresses; ///< HOST:PORT
  std::string service;                ///< Sentinel master name; empty if `addresses` are data nodes
  std::string password;
};

/// A connection to a node that accepts writes. Moves to the next address after any error.
class connection {
 public:
  connection(const cluster& c, std::size_t first) : cluster_(c), next_(first) {}

  /// HOST:PORT of the current node.
  const std::string& server() const { return server_; }

  /// Returns nullopt if the connection failed, in which case the outcome is indeterminate.
  std::optional<net::answer> ask(const std::vector<std::string>& command);
  bool is_connected();
  void leave();

 private:
  /// A failed client leaves handlers in its io_context, so the two are discarded together.
  struct session {
    session(const std::string& address, const std::string& password);

    asio::io_context io;
    net::remote_server client;
  };

  bool dial(const std::string& address, const std::string& password);
  bool follow_sentinel(const std::string& address);
  void connect();
  void give_up();

  const cluster& cluster_;
  std::size_t next_;
  std::string server_;
  std::unique_ptr<session> session_;
};

/// Classifies a reply. Only errors that guarantee that the command had no effect count as failed.
live::outcome outcome_of(const std::optional<net::answer>& reply);

} // namespace troupe::check
