#include "server/peer/exchange.hpp"

namespace troupe::peer {

void peer_exchange::send(const frame& request, std::function<void(result<frame>)> on_done) {
  on_done_ = std::move(on_done);
  append_frame(send_queue_, request);
  deadline_timer_.async_wait([self = shared_from_this()](boost::system::error_code cancelled) {
    self->has_timed_out_ = !cancelled;
    if (!cancelled)
      self->finish(
          std::string(self->has_reached_listener()
                          ? "timed out after connecting: is this its peer port, not its client port? "
                            "If so, the node is paused or overloaded"
                          : "timed out"));
  });
  dialer_->start(names_, [self = shared_from_this()](std::unique_ptr<net::stream> established,
                                                     const std::string& error) {
    self->stream_ = std::move(established);
    self->stream_ ? self->flush() : self->finish(error);
  });
}

void peer_exchange::on_written(boost::system::error_code error, std::size_t) {
  error ? finish(error.message()) : read();
}

bool peer_exchange::on_read(boost::system::error_code error, std::size_t) {
  if (auto reply = frames_.next(net::frame_buffer_bytes, decode_frame))
    finish(std::move(*reply));
  else if (!frames_.error().empty())
    finish(std::string("invalid response: is this a peer port?"));
  else if (error)
    finish(
        fmt::format("no response ({}): is this its peer port, and do both nodes have certificates of one CA?",
                    error.message()));
  else
    return true;
  return false;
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

} // namespace troupe::peer
