#include "actors/network/peer/newcomers.hpp"

#include <utility>

namespace troupe::net {

void newcomers::take_in(asio::ip::tcp::socket s, asio::ssl::context& tls,
                        std::function<void(std::unique_ptr<stream>)> then) {
  const auto number = ++last_;
  all_[number] = encrypt(
      std::move(s), tls,
      [this, number, then = std::move(then)](std::unique_ptr<stream> agreed, boost::system::error_code) {
        all_.erase(number);
        if (agreed) // failures are not logged: a port scan would flood the log
          then(std::move(agreed));
      });
}

void newcomers::cut_off_oldest() {
  const auto socket = all_.begin()->second.lock();
  all_.erase(all_.begin());
  boost::system::error_code ignored;
  if (socket)
    socket->close(ignored);
}

} // namespace troupe::net
