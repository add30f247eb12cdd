#pragma once
// The reading and writing that all connections between nodes share.

#include "actors/net/frame_reader.hpp"
#include "actors/net/stream.hpp"

namespace troupe::net {

struct framing_options {
  std::size_t read_buffer_bytes = frame_buffer_bytes; ///< while no larger frame is being read
  std::size_t kept_read_buffer_bytes = 0; ///< a buffer that has grown beyond both is freed once it is empty
  std::size_t write_buffer_bytes = frame_buffer_bytes; ///< a larger buffer is freed once it is written
  bool writes_inline = false; ///< a write that the socket takes whole ends before `flush` returns
};

/// Has at most one read and one write in progress. Each keeps the connection alive, and ends by calling
/// `Derived`:
///
///     bool on_read(error_code, std::size_t bytes);    // takes frames from `frames_`; true reads again
///     void on_written(error_code, std::size_t bytes); // may call `flush` again
template <class Derived>
class framed_connection : public std::enable_shared_from_this<Derived> {
 public:
  /// Includes those that are being written.
  std::size_t queued_bytes() const { return send_queue_.size() + write_buffer_.size(); }

 protected:
  void read() {
    stream_->read_some(frames_.prepare(),
                       [self = this->shared_from_this()](boost::system::error_code error, std::size_t bytes) {
                         self->frames_.commit(bytes);
                         if (self->on_read(error, bytes))
                           self->read();
                       });
  }

  bool is_writing() const { return !write_buffer_.empty(); }
  /// Writes all of `send_queue_`, unless a write is in progress.
  void flush() {
    if (is_writing() || send_queue_.empty())
      return;
    write_buffer_.swap(send_queue_);
    asio::const_buffer rest = asio::buffer(write_buffer_);
    if (options_.writes_inline)
      rest += stream_->try_write(rest);
    if (rest.size() == 0)
      return end_write({});
    stream_->write_all(rest, [self = this->shared_from_this()](boost::system::error_code error, std::size_t) {
      self->end_write(error);
    });
  }

  /// Closes the socket with a reset. The peer would take an orderly close for the end of this process.
  void reset_socket() {
    boost::system::error_code ignored;
    stream_->socket().set_option(asio::socket_base::linger(true, 0), ignored);
    stream_->socket().close(ignored);
  }

  std::unique_ptr<stream> stream_;
  frame_reader frames_;
  std::string send_queue_; ///< encoded frames

 private:
  friend Derived;

  explicit framed_connection(std::unique_ptr<stream> established = nullptr, framing_options options = {})
      : stream_(std::move(established)), frames_(options.read_buffer_bytes, options.kept_read_buffer_bytes),
        options_(options) {}

  void end_write(boost::system::error_code error) {
    const auto bytes = write_buffer_.size();
    write_buffer_.clear();
    if (write_buffer_.capacity() > options_.write_buffer_bytes)
      std::string().swap(write_buffer_);
    static_cast<Derived&>(*this).on_written(error, bytes);
  }

  framing_options options_;
  std::string write_buffer_; ///< empty unless a write is in progress
};

} // namespace troupe::net
