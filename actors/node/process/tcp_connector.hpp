#pragma once
// Gives a node's `peer_connections` real connections: TCP with mutual TLS, or with one Unix user on loopback.

#include "actors/net/dialer.hpp"
#include "actors/net/listener.hpp"
#include "actors/net/pending_handshakes.hpp"
#include "actors/node/network/peer_connections.hpp"

#include <boost/asio/steady_timer.hpp>

namespace troupe::actors {

/// Belongs to the thread of the io_context.
class tcp_connector {
 public:
  struct callbacks {
    /// Receives why a connection could not be authenticated.
    std::function<void(const std::string&)> log;
    /// Receives the error if a connection cannot be made or accepted for lack of descriptors or memory.
    std::function<void(const std::string&)> on_shortage;
  };

  /// Starts to listen. The io_context must not run before `serve`.
  /// @param listen_at  any but the first is skipped if it needs IPv6, and the machine has none
  /// @param tls  null for plaintext; must outlive this object
  /// @throws std::runtime_error if an address cannot be used
  tcp_connector(asio::io_context& io, const std::vector<host_port>& listen_at, asio::ssl::context* tls,
                callbacks notify);
  /// Call `close` first.
  ~tcp_connector();
  tcp_connector(const tcp_connector&) = delete;
  tcp_connector& operator=(const tcp_connector&) = delete;

  /// @param peers  receives all events; must be valid until `close`
  void serve(peer_connections& peers) { peers_ = &peers; }
  /// See `connection_host::dial`.
  void dial(const endpoint& peer, const dial_hints& hints);
  /// Writes what the connections have queued. Call whenever the actors are idle, so that frames share a
  /// write.
  void flush();
  /// Stops listening and dialing. Call after `peer_connections::close`.
  void close();

 private:
  class tcp_connection;

  void check_for_shortage(const endpoint& peer);
  void flush_later(std::shared_ptr<tcp_connection> open);
  void on_accept(asio::ip::tcp::socket socket);
  std::shared_ptr<tcp_connection> start_connection(std::unique_ptr<net::stream> established);

  asio::io_context& io_;
  asio::ssl::context* tls_;
  peer_connections* peers_ = nullptr; ///< null after `close`
  net::resolver resolver_;
  asio::steady_timer delay_; ///< runs while `delayed_` is not empty
  net::pending_handshakes handshakes_;
  std::list<std::shared_ptr<net::dialer>> dialers_; ///< those in progress
  std::vector<std::shared_ptr<tcp_connection>> unflushed_, delayed_;
  std::list<net::listener> listeners_;
  std::function<void(const std::string&)> on_shortage_;
};

} // namespace troupe::actors
