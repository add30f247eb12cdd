#pragma once
// How a client of a living cluster reaches whoever takes writes there.

#include "actors/network/redis/remote_server.hpp"
#include "testkit/check/live/lists.hpp"

#include <chrono>
#include <memory>
#include <optional>

namespace troupe::check {

struct cluster {
  std::vector<std::string> addresses; ///< HOST:PORT
  std::string service; ///< empty: these are the servers themselves; else sentinels that know where it is
  std::string password;
};

/// Connected to one of the servers that take writes; to the next one whenever something is wrong with it.
class connection {
 public:
  connection(const cluster& c, std::size_t first) : cluster_(c), next_(first) {}

  /// Whom it is connected to.
  const std::string& server() const { return server_; }

  /// Empty: the outcome is not known.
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

live::outcome outcome_of(const std::optional<net::answer>& reply);

} // namespace troupe::check
