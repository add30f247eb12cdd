#pragma once
#include "actors/runtime/asio.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace troupe::net {

/// Accepts TCP connections on one address until it is destroyed.
class listener {
 public:
  /// @param on_error  called when an accept fails, usually with EMFILE; the listener retries
  /// @throws boost::system::system_error if the address cannot be bound
  listener(asio::io_context& io, const std::string& address, std::uint16_t port,
           std::function<void(asio::ip::tcp::socket)> on_accept,
           std::function<void(boost::system::error_code)> on_error = nullptr);
  ~listener();
  listener(const listener&) = delete;
  listener& operator=(const listener&) = delete;

  std::uint16_t port() const { return acceptor_.local_endpoint().port(); }
  asio::ip::address address() const { return acceptor_.local_endpoint().address(); }

 private:
  auto accept_if_alive();
  void await_connection();
  void accept();
  void accept_later(boost::system::error_code error);

  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true); ///< lifetime token for handlers
  asio::ip::tcp protocol_ = asio::ip::tcp::v4();
  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer retry_timer_;
  std::function<void(asio::ip::tcp::socket)> on_accept_;
  std::function<void(boost::system::error_code)> on_error_;
};

/// Whether listening at this address has failed because the machine has no IPv6, as in many containers.
bool lacks_ipv6(std::string_view address, boost::system::error_code error);

} // namespace troupe::net
