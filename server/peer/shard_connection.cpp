#include "server/peer/shard_connection.hpp"

#include "server/peer/frames.hpp"
#include "server/peer/identity_check.hpp"

namespace troupe::peer {

namespace {

/// A leader has connections to hundreds of nodes, and most carry only statuses.
constexpr net::framing_options shard_framing{.read_buffer_bytes = 32 << 10, .write_buffer_bytes = 0};

} // namespace

shard_connection::shard_connection(asio::io_context& io, owner& user, remote_node remote,
                                   std::unique_ptr<net::stream> established,
                                   std::chrono::milliseconds idle_time)
    : framed_connection(std::move(established), shard_framing), owner_(user), remote_(std::move(remote)),
      idle_time_(idle_time), idle_timer_(io), receipt_timer_(io) {}

void shard_connection::start(std::string first_frames) {
  send_queue_ = std::move(first_frames);
  flush();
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
  if (!frames.empty())
    silence_.expect_answer(steady_now());
  send_queue_ += frames;
  flush();
}

void shard_connection::close() {
  phase_ = phase::closed;
  stream_->close();
  idle_timer_.cancel();
  receipt_timer_.cancel();
}

void shard_connection::end(const std::string& violation) {
  if (phase_ == phase::closed)
    return;
  close();
  owner_.on_closed(*this, violation);
}

bool shard_connection::on_read(boost::system::error_code error, std::size_t) {
  if (phase_ == phase::closed)
    return false;
  silence_.on_answer();
  std::vector<cluster::link_event> messages;
  while (auto message = next_message())
    messages.emplace_back(cluster::from_shard{remote_.contact, std::move(*message)});
  if (!messages.empty() || frames_.unread_bytes() >= cluster::empty_frame.size()) // more than receipts
    was_used_ = owes_receipt_ = true;
  if (!messages.empty()) {
    if (phase_ == phase::starting)
      open();
    owner_.on_received(*this, std::move(messages));
  }
  if (!error && frames_.error().empty())
    return true;
  has_ended_ = is_end_of_stream(error);
  end(frames_.error());
  return false;
}

std::optional<cluster::shard_message> shard_connection::next_message() {
  frames_.skip_empty_frames();
  return frames_.next(max_frame_bytes, decode_shard_frame);
}

/// A write that fails leaves the closing to the read, which first delivers what has arrived.
void shard_connection::on_written(boost::system::error_code error, std::size_t) {
  if (phase_ == phase::closed)
    return;
  if (error)
    phase_ = phase::retiring;
  else
    flush();
}

void shard_connection::use_receipts(const cluster::silence_detector& previous, duration timeout) {
  silence_ = previous;
  silence_.on_connected();
  watch_for_silence(timeout);
}

/// Any bytes count as an answer, because a receipt may wait behind them. If only this end's bytes are lost,
/// the other end therefore is the one that notices.
void shard_connection::watch_for_silence(duration timeout) {
  receipt_timer_.expires_after(std::chrono::seconds(1));
  receipt_timer_.async_wait([this, self = shared_from_this(), timeout](boost::system::error_code) {
    if (phase_ == phase::retiring || phase_ == phase::closed)
      return;
    if (silence_.check(steady_now(), timeout)) {
      reset_socket();
      return end("it is open, but nothing comes back");
    }
    if (!is_writing() && std::exchange(owes_receipt_, false)) {
      send_queue_ += cluster::empty_frame;
      flush();
    }
    watch_for_silence(timeout);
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

} // namespace troupe::peer
