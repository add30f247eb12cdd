#include "actors/network/peer/bootstrap_exchange.hpp"

#include <boost/asio/connect.hpp>

namespace troupe::network {

bootstrap_exchange::bootstrap_exchange(asio::io_context& io, asio::ssl::context* tls,
                                       cluster::listed_member contact, std::function<void(result)> on_done)
    : tls_(tls), contact_(std::move(contact)), on_done_(std::move(on_done)), resolver_(io), socket_(io),
      deadline_timer_(io) {}

void bootstrap_exchange::start(const bootstrap_hello& request) {
  append_frame(request_, request);
  const auto colon = contact_.address.rfind(':');
  auto host = contact_.address.substr(0, colon);
  if (host.starts_with('['))
    host = host.substr(1, host.size() - 2);
  // No deadline yet: lookups share one thread, so a slow one delays the others.
  resolver_.async_resolve(host, contact_.address.substr(colon + 1), asio::ip::tcp::resolver::numeric_service,
                          [self = shared_from_this()](boost::system::error_code error, const auto& found) {
                            if (error)
                              return self->finish("cannot resolve the host name: " + error.message());
                            self->connect({found.begin(), found.end()});
                          });
}

void bootstrap_exchange::connect(std::vector<asio::ip::tcp::endpoint> endpoints) {
  if (tls_ == nullptr)
    std::erase_if(endpoints, [](const auto& endpoint) { return !endpoint.address().is_loopback(); });
  if (endpoints.empty() || !on_done_)
    return finish("an address other than loopback requires --peer-certs");
  deadline_timer_.expires_after(std::chrono::seconds(5));
  deadline_timer_.async_wait([self = shared_from_this()](boost::system::error_code cancelled) {
    if (!cancelled)
      self->finish("timed out");
  });
  asio::async_connect(socket_, endpoints,
                      [self = shared_from_this()](boost::system::error_code error, const auto&) {
                        if (error || !self->on_done_)
                          return self->finish(error.message());
                        self->handshake();
                      });
}

void bootstrap_exchange::handshake() {
  if (tls_ == nullptr)
    return send(make_plain_stream(std::move(socket_)));
  connect_tls_to_member(
      std::move(socket_), *tls_, contact_.name,
      [self = shared_from_this()](std::unique_ptr<stream> established, boost::system::error_code error) {
        if (!established || !self->on_done_)
          return self->finish("TLS handshake failed: " + error.message());
        self->send(std::move(established));
      });
}

void bootstrap_exchange::send(std::unique_ptr<stream> established) {
  stream_ = std::move(established);
  stream_->write_all(asio::buffer(request_),
                     [self = shared_from_this()](boost::system::error_code error, std::size_t) {
                       error ? self->finish(error.message()) : self->read();
                     });
}

void bootstrap_exchange::read() {
  stream_->read_some(
      response_.prepare(), [self = shared_from_this()](boost::system::error_code error, std::size_t bytes) {
        self->response_.commit(bytes);
        auto reply = self->response_.next(frame_buffer_bytes);
        if (auto* const response = reply ? std::get_if<cluster::bootstrap_response>(&*reply) : nullptr)
          return self->finish(std::move(*response));
        if (const auto* const rejected = reply ? std::get_if<rejection>(&*reply) : nullptr)
          return self->finish("rejected: " + rejected->reason);
        if (reply || !self->response_.error().empty())
          return self->finish("invalid response: is this a peer port?");
        if (error)
          return self->finish(fmt::format(
              "no response ({}): is this its peer port, and do both nodes have certificates of one CA?",
              error.message()));
        self->read();
      });
}

void bootstrap_exchange::finish(result outcome) {
  const auto on_done = std::move(on_done_);
  cancel();
  if (on_done)
    on_done(std::move(outcome));
}

void bootstrap_exchange::cancel() {
  on_done_ = nullptr;
  resolver_.cancel();
  deadline_timer_.cancel();
  boost::system::error_code ignored;
  socket_.close(ignored);
  if (stream_)
    stream_->close();
}

} // namespace troupe::network
