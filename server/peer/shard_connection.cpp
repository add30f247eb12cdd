#include "server/peer/shard_connection.hpp"

#include "server/peer/shard_frames.hpp"

namespace troupe::network {

namespace {

/// A leader has connections to hundreds of nodes, and most carry only statuses.
constexpr std::size_t shard_read_buffer_bytes = 32 << 10;

} // namespace

shard_connection::shard_connection(asio::io_context& io, owner& user, remote_node remote,
                                   std::unique_ptr<stream> established, std::chrono::milliseconds idle_time)
    : owner_(user), remote_(std::move(remote)), stream_(std::move(established)),
      frames_(shard_read_buffer_bytes), idle_time_(idle_time), idle_timer_(io) {}

void shard_connection::start(std::string first_frames) {
  send_queue_ = std::move(first_frames);
  write();
  read();
  watch_for_idleness();
  if (!remote_.dialed_address.empty())
    open();
}

void shard_connection::open() {
  phase_ = phase::open;
  owner_.on_opened(*this);
}

void shard_connection::send(std::string_view frames) {
  was_used_ = true;
  send_queue_ += frames;
  write();
}

void shard_connection::close() {
  phase_ = phase::closed;
  stream_->close();
  idle_timer_.cancel();
}

void shard_connection::end(const std::string& violation) {
  if (phase_ == phase::closed)
    return;
  close();
  owner_.on_closed(*this, violation);
}

void shard_connection::read() {
  stream_->read_some(frames_.prepare(),
                     [self = shared_from_this()](boost::system::error_code error, std::size_t bytes) {
                       self->on_read(error.failed(), bytes);
                     });
}

void shard_connection::on_read(bool has_failed, std::size_t bytes) {
  if (phase_ == phase::closed)
    return;
  was_used_ = true;
  frames_.commit(bytes);
  std::vector<cluster::link_event> messages;
  while (auto message = frames_.next(max_frame_bytes, decode_shard_frame))
    messages.emplace_back(cluster::from_shard{remote_.contact, std::move(*message)});
  if (!messages.empty()) {
    if (phase_ == phase::starting)
      open();
    owner_.on_received(std::move(messages));
  }
  if (has_failed || !frames_.error().empty())
    return end(frames_.error());
  read();
}

/// A write that fails leaves the closing to the read, which first delivers what has arrived.
void shard_connection::write() {
  if (!write_buffer_.empty() || send_queue_.empty())
    return;
  write_buffer_.swap(send_queue_);
  stream_->write_all(asio::buffer(write_buffer_),
                     [self = shared_from_this()](boost::system::error_code error, std::size_t) {
                       std::string().swap(self->write_buffer_);
                       if (self->phase_ == phase::closed)
                         return;
                       if (error)
                         self->phase_ = phase::retiring;
                       else
                         self->write();
                     });
}

void shard_connection::watch_for_idleness() {
  idle_timer_.expires_after(idle_time_);
  idle_timer_.async_wait([self = shared_from_this()](boost::system::error_code) {
    if (self->phase_ == phase::closed)
      return;
    if (!std::exchange(self->was_used_, false))
      self->on_idle();
    if (self->phase_ != phase::closed)
      self->watch_for_idleness();
  });
}

/// Closing both directions at once would lose a message that the other end has just sent.
void shard_connection::on_idle() {
  if (phase_ != phase::open)
    return end({});
  if (queued_bytes() > 0) // TCP_USER_TIMEOUT ends a write that makes no progress
    return;
  phase_ = phase::retiring;
  boost::system::error_code ignored; // the read reports it
  stream_->socket().shutdown(asio::socket_base::shutdown_send, ignored);
}

} // namespace troupe::network
