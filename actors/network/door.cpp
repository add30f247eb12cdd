#include "actors/network/door.hpp"

#include <boost/asio/ip/address.hpp>

#include <utility>

namespace troupe::net {

door::door(asio::io_context& io, const std::string& address, std::uint16_t port,
           std::function<void(asio::ip::tcp::socket)> take,
           std::function<void(boost::system::error_code)> failed)
    : acceptor_(io, {asio::ip::make_address(address), port}), retry_(io), take_(std::move(take)),
      failed_(std::move(failed)) {
  accept();
}

void door::accept() {
  // The listener may be destroyed after a completed accept has been queued.
  acceptor_.async_accept(
      [this, there = std::weak_ptr(there_)](boost::system::error_code error, asio::ip::tcp::socket socket) {
        if (there.expired())
          return;
        if (error) {
          if (failed_)
            failed_(error);
          return accept_later();
        }
        boost::system::error_code ignored;
        socket.set_option(asio::ip::tcp::no_delay(true), ignored);
        take_(std::move(socket));
        accept();
      });
}

/// Backs off after a failed accept (EMFILE); an immediate retry would spin.
void door::accept_later() {
  retry_.expires_after(std::chrono::milliseconds(100));
  retry_.async_wait([this](boost::system::error_code ended) {
    if (!ended)
      accept();
  });
}

} // namespace troupe::net
