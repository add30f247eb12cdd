#pragma once
// The wire format between nodes: a 4-byte length, then a `frame` in the binary encoding that the log uses. A
// connection starts with `hello`. The golden bytes are in test/actors/network/frames_test.cpp.

#include "actors/network/asio.hpp"
#include "protocol/cluster/link.hpp"
#include "protocol/cluster/messages.hpp"
#include "protocol/cluster/rejoin.hpp"
#include "protocol/cluster/report.hpp"
#include "protocol/contradiction.hpp"
#include "protocol/encoding.hpp"
#include "protocol/messages.hpp"

#include <boost/asio/buffer.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

namespace troupe::net {

inline constexpr std::uint32_t link_version = 3;

struct hello {
  static constexpr std::string_view type_name = "hello";
  static constexpr std::uint8_t code = 1;
  std::uint32_t version = 0;
  std::string cluster;
  replica_id id;
  std::string name;
  std::uint16_t port = 0; ///< the sender's peer port
  static constexpr auto fields() {
    return std::tuple{field{"version", &hello::version}, field{"cluster", &hello::cluster},
                      field{"id", &hello::id}, field{"name", &hello::name}, field{"port", &hello::port}};
  }
};
struct from_raft {
  static constexpr std::string_view type_name = "raft_frame";
  static constexpr std::uint8_t code = 2;
  peer_message message;
  static constexpr auto fields() { return std::tuple{field{"message", &from_raft::message}}; }
};
struct from_router {
  static constexpr std::string_view type_name = "router_frame";
  static constexpr std::uint8_t code = 3;
  nodes::message message;
  static constexpr auto fields() { return std::tuple{field{"message", &from_router::message}}; }
};
/// Rejects a `hello`. It is the last frame on the connection.
struct goodbye {
  static constexpr std::string_view type_name = "rejection";
  static constexpr std::uint8_t code = 4;
  std::string why;
  bool is_final = false; ///< the receiver must not retry
  static constexpr auto fields() {
    return std::tuple{field{"reason", &goodbye::why}, field{"is_final", &goodbye::is_final}};
  }
};
/// Gossips the last known peer addresses. Without it, two nodes that both moved might never reconnect.
struct whereabouts {
  static constexpr std::string_view type_name = "peer_addresses";
  static constexpr std::uint8_t code = 6;
  std::vector<nodes::contact> servers;
  static constexpr auto fields() { return std::tuple{field{"peers", &whereabouts::servers}}; }
};
/// Measures the round-trip time. The receiver sends it back unchanged on the same connection.
struct echo {
  static constexpr std::string_view type_name = "echo";
  static constexpr std::uint8_t code = 7;
  instant sent; ///< on the sender's clock
  static constexpr auto fields() { return std::tuple{field{"sent", &echo::sent}}; }
};
/// Sent instead of `hello` by a node that has lost data. The receiver sends one `rejoin_response` and closes.
struct rejoin_request {
  static constexpr std::string_view type_name = "rejoin_request";
  static constexpr std::uint8_t code = 11;
  hello sender; ///< with its old id
  static constexpr auto fields() { return std::tuple{field{"sender", &rejoin_request::sender}}; }
};
/// The reply to a `hello` from a node that was rolled back to before its last change of id.
struct superseded {
  static constexpr std::string_view type_name = "superseded";
  static constexpr std::uint8_t code = 13;
  replica_id current_id;
  static constexpr auto fields() { return std::tuple{field{"current_id", &superseded::current_id}}; }
};
using frame = std::variant<hello, from_raft, from_router, goodbye, nodes::report, nodes::record_request,
                           nodes::recorded, whereabouts, echo, nodes::state_digest, rejoin_request,
                           nodes::rejoin_response, superseded>;

using length = std::uint32_t;
/// Large enough for a log entry with the largest command.
inline constexpr std::size_t longest_frame = 64 << 20;
inline constexpr std::size_t longest_frame_of_a_stranger = 4 << 10;
inline constexpr std::size_t buffer_bytes = 256 << 10;

inline void append(std::string& out, const frame& f) {
  const auto begin = out.size();
  out.append(sizeof(length), '\0');
  encoding::write(out, f);
  const auto bytes = static_cast<length>(out.size() - begin - sizeof(length));
  std::memcpy(out.data() + begin, &bytes, sizeof bytes);
}

/// Splits a byte stream into frames. Read into `prepare()`, call `commit`, then call `next` repeatedly.
class frame_reader {
 public:
  asio::mutable_buffer room() {
    if (end_ == buffer_.size())
      buffer_.resize(std::max(buffer_bytes, buffer_.size() * 2));
    return asio::buffer(buffer_.data() + end_, buffer_.size() - end_);
  }
  void add(std::size_t bytes) { end_ += bytes; }

  /// Returns nullopt if the next frame is incomplete or invalid. If it is invalid, `error` is set.
  std::optional<frame> next(std::size_t longest) {
    length bytes = 0;
    if (end_ - begin_ >= sizeof bytes)
      std::memcpy(&bytes, buffer_.data() + begin_, sizeof bytes);
    constexpr length beginning_of_tls = 0x0316; // TLS handshake record, major version 3
    if ((bytes & 0xFFFF) == beginning_of_tls && bytes > longest)
      return fail("the peer uses TLS, but this node was started without --peer-certs");
    if (bytes > longest)
      return fail(fmt::format("frame too large: {} bytes", bytes));
    if (end_ - begin_ < sizeof bytes + bytes) {
      compact();
      return std::nullopt;
    }
    encoding::reader in(std::string_view(buffer_).substr(begin_ + sizeof bytes, bytes));
    frame f;
    encoding::form<frame>::read(in, f);
    if (!in.is_at_end())
      return fail("malformed frame");
    if (const auto* const m = std::get_if<from_raft>(&f))
      if (const auto wrong = contradiction(m->message); !wrong.empty())
        return fail(fmt::format("invalid {}: {}",
                                std::visit([](const auto& what) { return what.type_name; }, m->message),
                                wrong));
    begin_ += sizeof bytes + bytes;
    return f;
  }
  const std::string& fault() const { return fault_; }

 private:
  std::nullopt_t fail(std::string why) {
    fault_ = std::move(why);
    return std::nullopt;
  }
  void compact() {
    if (begin_ == 0 && end_ > 0)
      return;
    std::memmove(buffer_.data(), buffer_.data() + begin_, end_ - begin_);
    end_ -= std::exchange(begin_, 0);
    if (end_ == 0 && buffer_.size() > buffer_bytes) {
      buffer_.clear();
      buffer_.shrink_to_fit();
    }
  }

  std::string buffer_;
  std::size_t begin_ = 0, end_ = 0; ///< the unread range of `buffer_`
  std::string fault_;
};

} // namespace troupe::net
