#include "server/net/listener.hpp"

#include <boost/asio/ip/address.hpp>

#include <utility>

namespace troupe::network {

listener::listener(asio::io_context& io, const std::string& address, std::uint16_t port,
                   std::function<void(asio::ip::tcp::socket)> on_accept,
                   std::function<void(boost::system::error_code)> on_error)
    : acceptor_(io, {asio::ip::make_address(address), port}), retry_timer_(io),
      on_accept_(std::move(on_accept)), on_error_(std::move(on_error)) {
  accept();
}

void listener::accept() {
  // The listener may be destroyed after a completed accept has been queued.
  acceptor_.async_accept(
      [this, alive = std::weak_ptr(alive_)](boost::system::error_code error, asio::ip::tcp::socket socket) {
        if (alive.expired())
          return;
        if (error) {
          if (on_error_)
            on_error_(error);
          return accept_later();
        }
        boost::system::error_code ignored;
        socket.set_option(asio::ip::tcp::no_delay(true), ignored);
        on_accept_(std::move(socket));
        accept();
      });
}

/// Backs off after a failed accept (EMFILE); an immediate retry would spin.
void listener::accept_later() {
  retry_timer_.expires_after(std::chrono::milliseconds(100));
  retry_timer_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled)
      accept();
  });
}

} // namespace troupe::network
