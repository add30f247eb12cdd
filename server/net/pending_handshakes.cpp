#include "server/net/pending_handshakes.hpp"

#include <utility>

namespace troupe::net {

void pending_handshakes::start(asio::ip::tcp::socket accepted, asio::ssl::context& tls,
                               std::function<void(std::unique_ptr<stream>)> on_done) {
  const auto id = ++last_id_;
  sockets_[id] = accept_tls(std::move(accepted), tls,
                            [this, id, on_done = std::move(on_done)](std::unique_ptr<stream> established,
                                                                     boost::system::error_code) {
                              sockets_.erase(id);
                              if (established) // failures are not logged: a port scan would flood the log
                                on_done(std::move(established));
                            });
}

void pending_handshakes::evict_oldest() {
  const auto socket = sockets_.begin()->second.lock();
  sockets_.erase(sockets_.begin());
  boost::system::error_code ignored;
  if (socket)
    socket->close(ignored);
}

} // namespace troupe::net
