#pragma once

#include "server/resp/limits.hpp"
#include "server/resp/wire/reply_encoder.hpp"

#include <list>
#include <string>
#include <utility>

namespace troupe::redis {

/// The encoded output of one connection that the socket has not sent yet.
class output_buffer {
 public:
  bool has_output() const { return !is_held_ && (!tail_.empty() || !full_.empty()); }
  /// While the output is held, the buffer only accepts more.
  void set_held(bool is_held) { is_held_ = is_held; }
  bool is_held() const { return is_held_; }
  /// Includes the chunk that is being written to the socket.
  std::size_t bytes() const { return full_bytes_ + tail_.size() + in_flight_bytes_; }

  /// Large replies get chunks of their own: a single growing buffer would need up to three times their size.
  void append_reply(std::string reply, protocol version) {
    if (!tail_.empty() && tail_.size() + reply.size() > output_soft_limit) {
      full_bytes_ += tail_.size();
      full_.push_back(std::exchange(tail_, {}));
    }
    encode_reply(std::move(reply), version, tail_);
  }
  void append_encoded(std::string_view encoded) { tail_ += encoded; }

  /// Replaces the contents of `chunk`, which must have been sent, with the next output.
  void next_chunk(std::string& chunk) {
    chunk.clear();
    if (chunk.capacity() > retained_buffer_bytes)
      std::string().swap(chunk);
    in_flight_bytes_ = 0;
    if (is_held_)
      return;
    if (full_.empty()) {
      chunk.swap(tail_);
    } else {
      chunk = std::move(full_.front());
      full_.pop_front();
      full_bytes_ -= chunk.size();
    }
    in_flight_bytes_ = chunk.size();
  }

  void discard() {
    std::string().swap(tail_);
    full_.clear();
    full_bytes_ = 0;
  }

 private:
  std::list<std::string> full_; ///< output that precedes `tail_`
  std::size_t full_bytes_ = 0;
  std::string tail_;
  std::size_t in_flight_bytes_ = 0;
  bool is_held_ = false;
};

} // namespace troupe::redis
