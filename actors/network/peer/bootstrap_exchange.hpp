#pragma once
// One request of a node that has no id yet, and its response, on a connection of their own.

#include "actors/network/peer/frame_reader.hpp"
#include "actors/network/stream.hpp"

#include <boost/asio/steady_timer.hpp>

namespace troupe::network {

class bootstrap_exchange : public std::enable_shared_from_this<bootstrap_exchange> {
 public:
  /// The response, or a description of the failure.
  using result = std::variant<cluster::bootstrap_response, std::string>;

  /// @param tls  null for plaintext, which is restricted to loopback
  /// @param contact  with TLS, its certificate must have this name
  /// @param on_done  called once, from the io_context, unless `cancel` comes first
  bootstrap_exchange(asio::io_context& io, asio::ssl::context* tls, cluster::listed_member contact,
                     std::function<void(result)> on_done);

  /// Resolves the contact's address anew.
  void start(const bootstrap_hello& request);
  void cancel();

 private:
  void connect(std::vector<asio::ip::tcp::endpoint> endpoints);
  void handshake();
  void send(std::unique_ptr<stream> established);
  void read();
  void finish(result outcome);

  asio::ssl::context* tls_;
  cluster::listed_member contact_;
  std::function<void(result)> on_done_; ///< null once finished
  asio::ip::tcp::resolver resolver_;
  asio::ip::tcp::socket socket_; ///< until it is connected
  asio::steady_timer deadline_timer_;
  std::unique_ptr<stream> stream_;
  std::string request_;
  frame_reader response_;
};

} // namespace troupe::network
