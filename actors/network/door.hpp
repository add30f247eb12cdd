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

/// Accepts connections at one address, for as long as it exists.
class door {
 public:
  /// @param take    gets each connection
  /// @param failed  is told why there is none for now. Mostly too many files are open: it goes on by itself
  /// @throws boost::system::system_error if it cannot listen there
  door(asio::io_context& io, const std::string& address, std::uint16_t port,
       std::function<void(asio::ip::tcp::socket)> take,
       std::function<void(boost::system::error_code)> failed = nullptr);

  std::uint16_t port() const { return acceptor_.local_endpoint().port(); }

 private:
  void accept();
  void accept_later();

  std::shared_ptr<bool> there_ = std::make_shared<bool>(true); ///< as long as this door
  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer retry_;
  std::function<void(asio::ip::tcp::socket)> take_;
  std::function<void(boost::system::error_code)> failed_;
};

} // namespace troupe::net
