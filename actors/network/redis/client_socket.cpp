#include "actors/network/redis/client_socket.hpp"

#include <utility>

namespace troupe::network {

namespace {

/// Read buffer sizes. A client that fills the small buffer gets the large one.
constexpr std::size_t small_buffer_bytes = 4 << 10;
constexpr std::size_t large_buffer_bytes = 64 << 10;

std::string address_of(const asio::ip::tcp::socket& socket, bool is_local) {
  boost::system::error_code error;
  const auto endpoint = is_local ? socket.local_endpoint(error) : socket.remote_endpoint(error);
  return error ? "?:0" : format_endpoint(endpoint);
}

} // namespace

redis_server::client::client(redis_server& owner, std::unique_ptr<stream> accepted)
    : owner_(owner), stream_(std::move(accepted)),
      connection_(owner.server(), address_of(stream_->socket(), false), address_of(stream_->socket(), true)),
      input_(small_buffer_bytes, '\0') {}

void redis_server::client::start() {
  const bool has_certificate = stream_->peer_common_name().has_value();
  if (const auto error_reply = owner_.server().check_admission(connection_, has_certificate)) {
    output_ = *error_reply;
    is_writing_ = true;
    return stream_->write_all(
        asio::buffer(output_),
        [self = shared_from_this()](boost::system::error_code, std::size_t) { self->close(); });
  }
  if (has_certificate)
    connection_.session().has_certificate = connection_.session().is_authenticated = true;
  owner_.wake(connection_);
}

void redis_server::client::flush() {
  if (closed_)
    return;
  while (!is_writing_ && connection_.has_output())
    write();
  if (!is_writing_ && connection_.is_finished())
    close();
}

void redis_server::client::resume_reading() {
  if (!closed_ && !is_reading_ && connection_.wants_input())
    read();
}

void redis_server::client::read() {
  is_reading_ = true;
  stream_->read_some(asio::buffer(input_),
                     [self = shared_from_this()](boost::system::error_code error, std::size_t bytes) {
                       self->is_reading_ = false;
                       if (self->closed_)
                         return;
                       self->owner_.update_time();
                       if (bytes > 0)
                         self->connection_.receive(std::string_view(self->input_).substr(0, bytes));
                       if (bytes == self->input_.size() && bytes < large_buffer_bytes)
                         self->input_.resize(large_buffer_bytes);
                       if (error)
                         self->connection_.end_input();
                       self->owner_.wake(self->connection_);
                     });
}

void redis_server::client::write() {
  connection_.next_output(output_);
  const auto rest = asio::buffer(output_) + stream_->try_write(asio::buffer(output_));
  if (rest.size() == 0)
    return on_write_done();
  is_writing_ = true;
  stream_->write_all(rest, [self = shared_from_this()](boost::system::error_code error, std::size_t) {
    self->is_writing_ = false;
    if (error)
      return self->close();
    self->on_write_done();
    self->owner_.wake(self->connection_);
  });
}

void redis_server::client::on_write_done() {
  if (!connection_.has_output())
    connection_.next_output(output_);
}

void redis_server::client::close() {
  if (std::exchange(closed_, true))
    return;
  stream_->close();
  owner_.wake(connection_);
}

} // namespace troupe::network
