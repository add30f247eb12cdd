#include "actors/network/redis/redis_client.hpp"

#include <utility>

namespace troupe::net {

namespace {

/// Read buffer sizes. A client that fills the small buffer gets the large one.
constexpr std::size_t small_buffer_bytes = 4 << 10;
constexpr std::size_t large_buffer_bytes = 64 << 10;

std::string address_of(const asio::ip::tcp::socket& socket, bool own) {
  boost::system::error_code gone;
  const auto e = own ? socket.local_endpoint(gone) : socket.remote_endpoint(gone);
  return gone ? "?:0" : text_of(e);
}

} // namespace

redis_port::client::client(redis_port& port, std::unique_ptr<stream> s)
    : port_(port), stream_(std::move(s)),
      connection_(port.server(), address_of(stream_->socket(), false), address_of(stream_->socket(), true)),
      input_(small_buffer_bytes, '\0') {}

void redis_port::client::greet() {
  const bool is_certified = stream_->certified_name().has_value();
  if (const auto refusal = port_.server().refuse(connection_, is_certified)) {
    output_ = *refusal;
    is_writing_ = true;
    return stream_->write_all(asio::buffer(output_), [me = shared_from_this()](boost::system::error_code,
                                                                               std::size_t) { me->close(); });
  }
  if (is_certified)
    connection_.session().is_certified = connection_.session().is_known = true;
  port_.wake(connection_);
}

void redis_port::client::go_on() {
  if (closed_)
    return;
  while (!is_writing_ && connection_.has_output())
    write();
  if (!is_writing_ && connection_.is_over())
    close();
}

void redis_port::client::read_on() {
  if (!closed_ && !is_reading_ && connection_.wants_input())
    read();
}

void redis_port::client::read() {
  is_reading_ = true;
  stream_->read_some(asio::buffer(input_),
                     [me = shared_from_this()](boost::system::error_code error, std::size_t bytes) {
                       me->is_reading_ = false;
                       if (me->closed_)
                         return;
                       me->port_.tell_time();
                       if (bytes > 0)
                         me->connection_.receive(std::string_view(me->input_).substr(0, bytes));
                       if (bytes == me->input_.size() && bytes < large_buffer_bytes)
                         me->input_.resize(large_buffer_bytes);
                       if (error)
                         me->connection_.end_input();
                       me->port_.wake(me->connection_);
                     });
}

void redis_port::client::write() {
  connection_.next_output(output_);
  const auto rest = asio::buffer(output_) + stream_->write_now(asio::buffer(output_));
  if (rest.size() == 0)
    return note_sent();
  is_writing_ = true;
  stream_->write_all(rest, [me = shared_from_this()](boost::system::error_code error, std::size_t) {
    me->is_writing_ = false;
    if (error)
      return me->close();
    me->note_sent();
    me->port_.wake(me->connection_);
  });
}

void redis_port::client::note_sent() {
  if (!connection_.has_output())
    connection_.next_output(output_);
}

void redis_port::client::close() {
  if (std::exchange(closed_, true))
    return;
  stream_->close();
  port_.wake(connection_);
}

} // namespace troupe::net
