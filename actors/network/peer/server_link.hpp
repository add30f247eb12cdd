#pragma once
// The TCP transport between nodes. Each node has an outbound connection to every peer for sending, and an
// inbound connection from every peer for receiving.

#include "actors/network/asio.hpp"
#include "actors/network/door.hpp"
#include "actors/network/peer/newcomers.hpp"
#include "protocol/cluster/link.hpp"
#include "protocol/cluster/rejoin.hpp"
#include "protocol/cluster/report.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>

#include <algorithm>
#include <chrono>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace troupe::net {

/// Runs entirely on the thread of its io_context. Delivery is best effort: messages are dropped while a peer
/// is disconnected or its queue is full, and senders retransmit. An invalid frame closes the connection.
class server_link : public nodes::server_link {
 public:
  struct identity {
    std::string cluster; ///< the unique cluster name
    replica_id id;
    std::string name; ///< with TLS, must match the certificate's common name
  };
  using rejoin_handler = std::function<void(const nodes::rejoin_response&)>;
  struct neighbours {
    std::function<void(replica_id from, peer_message)> hear;
    std::function<void(replica_id from, nodes::message)> hear_server;
    /// @param address  the sender's peer address, such as `192.168.1.7:16379`
    std::function<void(replica_id from, const std::string& address, nodes::notice)> hear_notice;
    /// The inbound connection from this peer has closed.
    std::function<void(replica_id from)> lost;
    /// An authenticated peer requests a new id. Call `respond` once, on the transport's thread.
    std::function<void(const nodes::contact& requester, rejoin_handler respond)> on_rejoin_request = nullptr;
    /// The cluster knows this node under a newer id than its directory does.
    std::function<void(replica_id current_id)> on_superseded = nullptr;
    std::function<void(const std::string&)> log;
  };

  /// @param tls  used for both directions; if null, connections are plaintext and restricted to loopback
  server_link(asio::io_context& io, asio::ssl::context* tls, neighbours n);
  ~server_link() override;

  /// @throws boost::system::system_error
  void listen(const std::string& address, std::uint16_t port);
  /// Call before any message is sent or received.
  void introduce(identity self) { self_ = std::move(self); }
  /// Raises the time after which an unresponsive TCP connection is dropped. Call before connections are made.
  void raise_peer_timeout(std::chrono::seconds timeout) { peer_timeout_ = std::max(peer_timeout_, timeout); }
  /// The port of the first listener; 0 if there is none.
  std::uint16_t port() const;

  void send(replica_id to, peer_message m) override;
  void send(replica_id to, nodes::message m) override;
  void meet(const std::vector<nodes::contact>& all) override;
  /// Sets a seed address, which is tried periodically while no peer is connected. It lets a node find the
  /// cluster when the addresses in its log are stale.
  void seek(const std::string& host, std::uint16_t port);
  /// From now on the transport sends only rejoin requests, repeatedly, to `peers` and to every peer that
  /// connects to it.
  void request_rejoin(const std::vector<nodes::contact>& peers, rejoin_handler on_response);

  /// Broadcasts this node's status and state checksum.
  void send(const nodes::report& r, const nodes::state_digest& compared);
  void send(replica_id to, nodes::notice n);
  /// Traffic counters per peer.
  std::map<replica_id, nodes::traffic> traffic() const;

 private:
  class line;
  class ear;

  line* line_to(replica_id id);
  void call(replica_id id, const std::string& address, bool is_sure);
  void stop_seeking();
  std::vector<nodes::contact> known_addresses(replica_id except) const;
  void spread(const nodes::contact& moved);
  void take_in(asio::ip::tcp::socket socket);
  void listen_to(std::unique_ptr<stream> s);

  asio::io_context& io_;
  identity self_;
  asio::ssl::context* tls_;
  neighbours neighbours_;
  std::chrono::seconds peer_timeout_{4}; ///< each peer sends a report every second
  rejoin_handler on_rejoin_response_;    ///< null unless this node is rejoining
  std::vector<std::unique_ptr<door>> doors_;
  std::map<replica_id, std::shared_ptr<line>> lines_; ///< one per peer with a known address
  std::shared_ptr<line> scout_;                       ///< null if not in use
  asio::ip::tcp::resolver resolver_;
  asio::steady_timer next_look_;
  std::map<replica_id, std::shared_ptr<ear>> ears_;
  newcomers newcomers_;
  std::vector<nodes::contact> members_;
  replica_id last_id_{0}; ///< the highest member id ever seen
  /// Connections that have not sent `hello` yet, oldest first.
  std::list<std::weak_ptr<ear>> strangers_;
};

} // namespace troupe::net
