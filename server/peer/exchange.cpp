#include "server/peer/exchange.hpp"

namespace troupe::network {

void peer_exchange::send(const frame& request, std::function<void(result<frame>)> on_done) {
  on_done_ = std::move(on_done);
  append_frame(request_, request);
  deadline_timer_.async_wait([self = shared_from_this()](boost::system::error_code cancelled) {
    if (!cancelled)
      self->finish(std::string(self->has_reached_listener()
                                   ? "timed out after connecting: is this its peer port, not its client port?"
                                   : "timed out"));
  });
  dialer_->start(names_,
                 [self = shared_from_this()](std::unique_ptr<stream> established, const std::string& error) {
                   established ? self->write(std::move(established)) : self->finish(error);
                 });
}

void peer_exchange::write(std::unique_ptr<stream> established) {
  stream_ = std::move(established);
  stream_->write_all(asio::buffer(request_),
                     [self = shared_from_this()](boost::system::error_code error, std::size_t) {
                       error ? self->finish(error.message()) : self->read();
                     });
}

void peer_exchange::read() {
  stream_->read_some(
      response_.prepare(), [self = shared_from_this()](boost::system::error_code error, std::size_t bytes) {
        self->response_.commit(bytes);
        auto reply = self->response_.next(frame_buffer_bytes);
        if (reply)
          return self->finish(std::move(*reply));
        if (!self->response_.error().empty())
          return self->finish(std::string("invalid response: is this a peer port?"));
        if (error)
          return self->finish(fmt::format(
              "no response ({}): is this its peer port, and do both nodes have certificates of one CA?",
              error.message()));
        self->read();
      });
}

void peer_exchange::finish(result<frame> outcome) {
  if (const auto on_done = std::exchange(on_done_, nullptr))
    on_done(std::move(outcome));
  cancel();
}

void peer_exchange::cancel() {
  on_done_ = nullptr;
  dialer_->cancel();
  deadline_timer_.cancel();
  if (stream_)
    stream_->close();
}

} // namespace troupe::network
