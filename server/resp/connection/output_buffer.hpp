#pragma once

#include "server/resp/client_sockets.hpp"
#include "server/resp/connection/shared_message.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/wire/reply_encoder.hpp"

#include <deque>
#include <list>
#include <string>

namespace troupe::resp {

/// The encoded output of one connection that the socket has not sent yet.
class output_buffer {
 public:
  bool has_output() const { return !is_held_ && (!tail_.empty() || !queue_.empty()); }
  /// While the output is held, the buffer only accepts more.
  void set_held(bool is_held) { is_held_ = is_held; }
  bool is_held() const { return is_held_; }
  /// Includes the chunk that is being written to the socket.
  std::size_t bytes() const { return sealed_bytes_ + tail_.size() + in_flight_bytes_ + shared_bytes_; }
  /// The part of `bytes` that has not been passed to the socket.
  std::size_t waiting_bytes() const {
    return bytes() - in_flight_bytes_ - (in_flight_message_ ? in_flight_message_->part()->size() : 0);
  }
  /// The part of `bytes` that is in shared messages.
  std::size_t shared_bytes() const { return shared_bytes_; }
  /// The memory that belongs to this buffer alone.
  std::size_t own_memory() const { return bytes() - shared_bytes_ + queue_.size() * sizeof(message_ptr); }

  /// Large replies get chunks of their own: a single growing buffer would need up to three times their size.
  void append_reply(std::string reply, protocol version) {
    if (tail_.size() + reply.size() > output_soft_limit)
      seal_tail();
    encode_reply(std::move(reply), version, tail_);
  }
  void append_encoded(std::string_view encoded) { tail_ += encoded; }
  void append(message_ptr message);

  /// Replaces the contents of `chunk`, which must have been sent, with the next output.
  void next_chunk(output_chunk& chunk);
  void discard();

 private:
  void seal_tail();
  /// Moves the next part of the queue to the chunk. Returns false if the chunk is complete.
  bool take_part(output_chunk& chunk);

  std::deque<message_ptr> queue_; ///< the output before `tail_`; null stands for the next of `sealed_`
  std::list<std::string> sealed_; ///< earlier tails
  std::string tail_;
  message_ptr in_flight_message_; ///< set if the socket is writing its first part
  std::size_t sealed_bytes_ = 0;
  std::size_t shared_bytes_ = 0;
  std::size_t in_flight_bytes_ = 0; ///< unless the chunk is shared
  bool is_held_ = false;
};

} // namespace troupe::resp
