#pragma once

#include "actors/runtime/asio.hpp"
#include "protocol/cluster/framing.hpp"

#include <boost/asio/buffer.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace troupe::net {

inline constexpr std::size_t frame_buffer_bytes = 256 << 10;

/// Splits a byte stream into frames. Read into `prepare()`, call `commit`, then call `next` repeatedly.
class frame_reader {
 public:
  frame_reader() = default;
  /// @param buffer_bytes  the size of the buffer while no larger frame is being read
  /// @param kept_bytes  a buffer that has grown to at most this size is kept
  explicit frame_reader(std::size_t buffer_bytes, std::size_t kept_bytes = 0)
      : buffer_bytes_(buffer_bytes), kept_bytes_(kept_bytes) {}

  asio::mutable_buffer prepare() {
    if (end_ == buffer_.size()) {
      std::string larger(std::max(buffer_bytes_, frame_end_ > end_ ? frame_end_ : 2 * end_),
                         '\0'); // `resize` might double the capacity
      std::copy(buffer_.begin(), buffer_.end(), larger.begin());
      buffer_.swap(larger);
    }
    return asio::buffer(buffer_.data() + end_, buffer_.size() - end_);
  }
  void commit(std::size_t bytes) { end_ += bytes; }

  /// Returns nullopt if the next frame is incomplete or invalid. If it is invalid, `error` is set.
  /// @param decode  gets the frame without its length, and sets the error
  template <class Frame>
  std::optional<Frame> next(std::size_t max_bytes,
                            std::optional<Frame> (&decode)(std::string_view, std::string&)) {
    cluster::frame_length bytes = 0;
    if (end_ - begin_ >= sizeof bytes)
      std::memcpy(&bytes, buffer_.data() + begin_, sizeof bytes);
    constexpr cluster::frame_length tls_record_prefix = 0x0316; // TLS handshake record, major version 3
    if ((bytes & 0xFFFF) == tls_record_prefix && bytes > max_bytes)
      return fail("the peer uses TLS, but this node was started without peer certificates");
    if (bytes > max_bytes)
      return fail(fmt::format("frame too large: {} bytes", bytes));
    if (end_ - begin_ < sizeof bytes + bytes) {
      compact();
      frame_end_ = sizeof bytes + bytes;
      return std::nullopt;
    }
    auto decoded = decode(std::string_view(buffer_).substr(begin_ + sizeof bytes, bytes), error_);
    if (decoded)
      begin_ += sizeof bytes + bytes;
    return decoded;
  }
  /// Takes any frames without content that come next.
  void skip_empty_frames() {
    while (unread_bytes() >= cluster::empty_frame.size() &&
           std::string_view(buffer_).substr(begin_).starts_with(cluster::empty_frame))
      begin_ += cluster::empty_frame.size();
  }
  /// Once `next` has returned nullopt, these bytes belong to an incomplete frame.
  std::size_t unread_bytes() const { return end_ - begin_; }
  const std::string& error() const { return error_; }

 private:
  std::nullopt_t fail(std::string reason) {
    error_ = std::move(reason);
    return std::nullopt;
  }
  void compact() {
    if (begin_ == 0 && end_ > 0)
      return;
    std::memmove(buffer_.data(), buffer_.data() + begin_, end_ - begin_);
    end_ -= std::exchange(begin_, 0);
    if (end_ == 0 && buffer_.size() > std::max(buffer_bytes_, kept_bytes_)) {
      buffer_.clear();
      buffer_.shrink_to_fit();
    }
  }

  std::size_t buffer_bytes_ = frame_buffer_bytes, kept_bytes_ = 0;
  std::string buffer_;
  std::size_t begin_ = 0, end_ = 0; ///< the unread range of `buffer_`
  std::size_t frame_end_ = 0;       ///< of the incomplete frame, which begins the buffer
  std::string error_;
};

} // namespace troupe::net
