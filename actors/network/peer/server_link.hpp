#pragma once
// TCP between the servers of a cluster. Each has a connection to every other that it sends on, and one from
// every other that it hears on.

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

/// All of it happens in the thread of its io_context. What cannot be sent soon is dropped: whoever says it
/// says it again. One that sends what cannot be understood is cut off, and heard when it connects again.
class server_link : public nodes::server_link {
 public:
  struct identity {
    std::string cluster; ///< nobody else's name
    replica_id id;
    std::string name; ///< a certificate has to say it, if there are any
  };
  using rejoin_handler = std::function<void(const nodes::rejoin_response&)>;
  struct neighbours {
    std::function<void(replica_id from, peer_message)> hear;
    std::function<void(replica_id from, nodes::message)> hear_server;
    /// @param address  of its port for other servers, such as `192.168.1.7:16379`
    std::function<void(replica_id from, const std::string& address, nodes::notice)> hear_notice;
    /// It is not connected any more.
    std::function<void(replica_id from)> lost;
    /// An authenticated peer asks for a new id. Call `respond` once, in the link's thread.
    std::function<void(const nodes::contact& requester, rejoin_handler respond)> on_rejoin_request = nullptr;
    /// The cluster knows this node under a newer id than its directory does.
    std::function<void(replica_id current_id)> on_superseded = nullptr;
    std::function<void(const std::string&)> log;
  };

  /// @param tls  for both sides of a connection; null: in the clear, and from and to this machine alone
  server_link(asio::io_context& io, asio::ssl::context* tls, neighbours n);
  ~server_link() override;

  /// @throws boost::system::system_error
  void listen(const std::string& address, std::uint16_t port);
  /// Before anything is sent or heard.
  void introduce(identity self) { self_ = std::move(self); }
  /// Raises the time after which an unresponsive TCP connection is dropped. Call before connections are made.
  void raise_peer_timeout(std::chrono::seconds timeout) { peer_timeout_ = std::max(peer_timeout_, timeout); }
  /// Where it listens, first of all; 0: nowhere.
  std::uint16_t port() const;

  void send(replica_id to, peer_message m) override;
  void send(replica_id to, nodes::message m) override;
  void meet(const std::vector<nodes::contact>& all) override;
  /// Where another server may be if none is where the log says: asked there while nobody is heard.
  void seek(const std::string& host, std::uint16_t port);
  /// From now on the link sends nothing but rejoin requests, repeatedly, to `peers` and to every peer that
  /// connects to it.
  void request_rejoin(const std::vector<nodes::contact>& peers, rejoin_handler on_response);

  /// To all other servers.
  void send(const nodes::report& r, const nodes::state_digest& compared);
  void send(replica_id to, nodes::notice n);
  /// With each of them.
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
  std::map<replica_id, std::shared_ptr<line>> lines_; ///< to each other server whose address is known
  std::shared_ptr<line> scout_;                       ///< to wherever another server may be; null: none
  asio::ip::tcp::resolver resolver_;
  asio::steady_timer next_look_;
  std::map<replica_id, std::shared_ptr<ear>> ears_; ///< from those that are connected
  newcomers newcomers_;
  std::vector<nodes::contact> members_;
  replica_id last_id_{0}; ///< of all that ever were members
  /// Connections that have not said yet who they are, in the order in which they came.
  std::list<std::weak_ptr<ear>> strangers_;
};

} // namespace troupe::net
