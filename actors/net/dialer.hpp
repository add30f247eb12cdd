#pragma once

#include "actors/net/connection_race.hpp"
#include "actors/net/resolver.hpp"
#include "actors/net/stream.hpp"
#include "protocol/cluster/host_port.hpp"

#include <boost/asio/steady_timer.hpp>

namespace troupe::net {

/// One attempt to connect to a peer port. It resolves the host, and tries its addresses until one
/// completes the handshake.
class dialer : public std::enable_shared_from_this<dialer> {
 public:
  struct target {
    host_port address;
    std::string name{}; ///< with TLS, the name that its certificate must have; empty accepts any member
    std::chrono::seconds timeout{3}; ///< for each IP address
    std::size_t skip = 0;            ///< moves this many of the IP addresses to the end
    /// Receives the name and HOST:PORT of another holder of a peer certificate that has answered instead.
    std::function<void(const std::string& name, const std::string& endpoint)> on_other_member{};
    /// An IP address at which the peer has been seen. It is tried too, in case DNS fails or is out of date.
    std::string hint{};
    /// Without TLS, how long the peer's process may take to accept the connection; nullopt: until `cancel`.
    std::optional<std::chrono::seconds> accept_timeout{};
  };
  /// Receives the stream, or null and a description of the failure.
  using handler = std::function<void(std::unique_ptr<stream>, const std::string& error)>;

  /// @param tls  null for plaintext, which is restricted to this Unix user on loopback
  dialer(asio::io_context& io, asio::ssl::context* tls, target peer)
      : io_(io), tls_(tls), target_(std::move(peer)), timer_(io) {}

  /// @param on_done  called once, from the io_context, unless `cancel` comes first
  void start(resolver& names, handler on_done);
  void cancel();
  /// Whether the peer's host has accepted the connection, and the peer is not authenticated yet.
  bool is_handshaking() const { return is_handshaking_; }
  /// Whether an attempt has failed without showing what is at the address, unlike a refused connection.
  bool met_silence() const { return met_silence_ || has_passed_over_address_; }
  /// Whether an address has accepted the connection while an earlier one was still silent.
  bool has_passed_over_address() const { return has_passed_over_address_; }

 private:
  void on_resolved(const resolver::result& found);
  void connect_next();
  void on_connected(connection_race::result outcome);
  void handshake(asio::ip::tcp::socket socket);
  void check_user(std::unique_ptr<stream> established, std::chrono::milliseconds waited);
  void check_name(std::unique_ptr<stream> established);
  void rule_out(const asio::ip::tcp::endpoint& tried, const std::string& reason);
  void on_failure(const std::string& reason);
  void finish(std::unique_ptr<stream> established, const std::string& error);

  asio::io_context& io_;
  asio::ssl::context* tls_;
  target target_;
  handler on_done_;                                ///< null once finished
  std::shared_ptr<resolver::handler> on_resolved_; ///< null unless a lookup is awaited
  std::vector<asio::ip::tcp::endpoint> endpoints_; ///< those that have not failed
  asio::ip::tcp::endpoint reached_;
  std::weak_ptr<connection_race> race_;
  std::string errors_;
  bool is_handshaking_ = false;
  bool met_silence_ = false;
  bool has_passed_over_address_ = false;
  asio::steady_timer timer_;
};

} // namespace troupe::net
