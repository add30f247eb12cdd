#include "actors/net/listener.hpp"

#include "actors/net/descriptors.hpp"
#include "actors/net/paced_executor.hpp"

#include <boost/asio/ip/address.hpp>
#include <boost/asio/ip/v6_only.hpp>

#include <utility>

namespace troupe::net {

listener::listener(asio::io_context& io, const std::string& address, std::uint16_t port,
                   std::function<void(asio::ip::tcp::socket)> on_accept,
                   std::function<void(boost::system::error_code)> on_error)
    : acceptor_(io), retry_timer_(io), on_accept_(std::move(on_accept)), on_error_(std::move(on_error)) {
  const asio::ip::tcp::endpoint endpoint(asio::ip::make_address(address), port);
  acceptor_.open(endpoint.protocol());
  close_on_exec(acceptor_.native_handle());
  acceptor_.set_option(asio::socket_base::reuse_address(true));
  if (endpoint.address().is_v6() && endpoint.address().is_unspecified()) // leaves IPv4 to another listener
    acceptor_.set_option(asio::ip::v6_only(true));
  acceptor_.bind(endpoint);
  acceptor_.listen();
  // With either default, a synchronous accept could block.
  acceptor_.non_blocking(true);
  acceptor_.set_option(asio::socket_base::enable_connection_aborted(true));
  accept();
}

void listener::accept() {
  // The listener may be destroyed after a completed accept has been queued.
  acceptor_.async_accept(
      [this, alive = std::weak_ptr(alive_)](boost::system::error_code error, asio::ip::tcp::socket socket) {
        if (alive.expired())
          return;
        if (!error)
          return on_accepted(std::move(socket));
        if (error == asio::error::connection_aborted)
          return accept();
        if (on_error_)
          on_error_(error);
        accept_later();
      });
}

/// An asynchronous accept would take only one connection for each round of all busy clients.
void listener::accept_backlog() {
  boost::system::error_code error;
  asio::ip::tcp::socket socket(acceptor_.get_executor());
  acceptor_.accept(socket, error);
  error ? accept() : on_accepted(std::move(socket));
}

void listener::on_accepted(asio::ip::tcp::socket socket) {
  paced_executor::on(acceptor_.get_executor()).execute([this, alive = std::weak_ptr(alive_)] {
    if (!alive.expired())
      accept_backlog();
  });
  close_on_exec(socket.native_handle());
  boost::system::error_code ignored;
  socket.set_option(asio::ip::tcp::no_delay(true), ignored);
  on_accept_(std::move(socket));
}

/// Backs off after a failed accept (EMFILE); an immediate retry would spin.
void listener::accept_later() {
  retry_timer_.expires_after(std::chrono::milliseconds(100));
  retry_timer_.async_wait([this](boost::system::error_code cancelled) {
    if (!cancelled)
      accept();
  });
}

} // namespace troupe::net
