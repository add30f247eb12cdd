#pragma once
#include "actors/network/asio.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace troupe::net {

/// Accepts TCP connections on one address until it is destroyed.
class door {
 public:
  /// @param on_error  called when an accept fails, usually with EMFILE; the listener retries
  /// @throws boost::system::system_error if the address cannot be bound
  door(asio::io_context& io, const std::string& address, std::uint16_t port,
       std::function<void(asio::ip::tcp::socket)> take,
       std::function<void(boost::system::error_code)> failed = nullptr);

  std::uint16_t port() const { return acceptor_.local_endpoint().port(); }

 private:
  void accept();
  void accept_later();

  std::shared_ptr<bool> there_ = std::make_shared<bool>(true); ///< lifetime token for handlers
  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer retry_;
  std::function<void(asio::ip::tcp::socket)> take_;
  std::function<void(boost::system::error_code)> failed_;
};

} // namespace troupe::net
