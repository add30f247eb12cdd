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
  protocol_ = endpoint.protocol();
  if (const auto error = open_private(acceptor_, protocol_))
    throw boost::system::system_error(error);
  acceptor_.set_option(asio::socket_base::reuse_address(true));
  if (endpoint.address().is_v6() && endpoint.address().is_unspecified()) // leaves IPv4 to another listener
    acceptor_.set_option(asio::ip::v6_only(true));
  acceptor_.bind(endpoint);
  acceptor_.listen();
  acceptor_.non_blocking(true);
  await_connection();
}

/// A child process that has not called `exec` yet would keep the port if the socket were only closed.
listener::~listener() { ::shutdown(acceptor_.native_handle(), SHUT_RDWR); }

/// The listener may be destroyed after the handler has been queued.
auto listener::accept_if_alive() {
  return [this, alive = std::weak_ptr(alive_)](auto... /*error*/) {
    if (!alive.expired())
      accept();
  };
}

void listener::await_connection() { acceptor_.async_wait(asio::socket_base::wait_read, accept_if_alive()); }

/// Asio's own accept lets child processes inherit the socket, and takes only one connection for each round of
/// all busy clients.
void listener::accept() {
  const int descriptor =
      above_standard_streams(::accept4(acceptor_.native_handle(), nullptr, nullptr, SOCK_CLOEXEC));
  boost::system::error_code error(descriptor < 0 ? errno : 0, boost::system::system_category());
  if (error == asio::error::would_block)
    return await_connection();
  if (error && error != asio::error::connection_aborted)
    return accept_later(error);
  paced_executor::on(acceptor_.get_executor()).execute(accept_if_alive());
  if (error)
    return;
  asio::ip::tcp::socket socket(acceptor_.get_executor());
  socket.assign(protocol_, descriptor, error);
  if (error) {
    ::close(descriptor);
    return;
  }
  socket.set_option(asio::ip::tcp::no_delay(true), error);
  on_accept_(std::move(socket));
}

/// Backs off after a failed accept (EMFILE); an immediate retry would spin.
void listener::accept_later(boost::system::error_code error) {
  if (on_error_)
    on_error_(error);
  retry_timer_.expires_after(std::chrono::milliseconds(100));
  retry_timer_.async_wait(accept_if_alive());
}

bool lacks_ipv6(std::string_view address, boost::system::error_code error) {
  return (address == "::1" || address == "::") &&
         (error.value() == EADDRNOTAVAIL || error.value() == EAFNOSUPPORT);
}

} // namespace troupe::net
