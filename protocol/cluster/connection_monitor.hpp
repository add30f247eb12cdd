#pragma once
// Tells a slow connection from a silent one. The real and the simulated links both decide with these classes.
// See server/docs/design/links.md.

#include "protocol/fields.hpp"
#include "protocol/messages.hpp"
#include "protocol/types.hpp"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>

namespace troupe::cluster {

/// Tells the sender of a connection how much has arrived. It travels against the flow of that connection, so
/// it waits behind no other frame.
struct receipt {
  std::uint64_t bytes = 0;    ///< since the handshake
  bool is_backlogged = false; ///< the receiver's responses wait behind data that it is sending itself
  TROUPE_CODED_FIELDS("receipt", 30, bytes, is_backlogged);
};

/// Decides when to replace a connection on which nothing comes back. The timeout doubles with each
/// replacement, until a connection has worked for a while.
class silence_detector {
 public:
  silence_detector() = default;
  /// @param max_scale  the largest multiple of the timeout
  explicit silence_detector(int max_scale) : max_scale_(max_scale) {}

  /// Starts to watch a new connection, and keeps the backoff.
  void on_connected();
  /// Records that something was sent which the peer must answer.
  void expect_answer(instant now);
  void on_answer();
  /// Returns whether to replace the connection. Call once per second. A longer interval does not count in
  /// full, because the answer may be waiting for this node to read it.
  bool check(instant now, duration timeout);

 private:
  std::optional<instant> counted_until_; ///< set while an answer is expected
  duration silence_{0};
  int max_scale_ = 8;
  int scale_ = 1;
  int good_checks_ = 0; ///< of this connection, at which an answer had arrived since the previous one
  bool has_answer_ = false;
};

/// Watches the two connections between this node and one member of its cluster. It outlasts them.
class connection_monitor {
 public:
  /// Fewer bytes than this are neither progress nor a backlog. It is the size of a TLS record.
  static constexpr std::size_t min_progress_bytes = 16 << 10;
  /// The shortest time between two receipts.
  static constexpr duration receipt_interval = std::chrono::milliseconds(25);

  // ---- the connection on which this node receives

  struct read_result {
    std::optional<receipt> reply; ///< to send back on the connection
    bool is_progress = false;     ///< report `raft::link_progress` of the kind `arriving`
  };
  void on_accepted() { inbound_ = {}; }
  /// Call after each read, once its complete frames have been taken.
  /// @param partial_bytes  how much has arrived of the frame that is still incomplete
  read_result on_read(std::size_t bytes, std::size_t partial_bytes, instant now);

  // ---- the connection on which this node sends

  void on_connected();
  /// Call for each frame that is queued after the handshake.
  void on_queued(std::size_t bytes) { outbound_.queued += bytes; }
  /// Call also for each Raft message, which shows whether this node leads.
  void on_raft_message(const peer_message& message) {
    outbound_.has_led |=
        std::holds_alternative<append_request>(message) || std::holds_alternative<snapshot_chunk>(message);
  }
  /// Returns whether to report `raft::link_progress` of the kind `reported`.
  bool on_receipt(const receipt& received, instant now);
  /// Call once per second while connected. If it returns true, replace the connection. Otherwise send an
  /// echo.
  bool check_silence(instant now, duration timeout);
  /// Call when an echo has come back.
  void on_echo();

 private:
  struct inbound_state {
    std::uint64_t received = 0;
    std::uint64_t counted = 0; ///< `received` when it had last grown by `min_progress_bytes`
    instant reported_at{};
  };
  struct outbound_state {
    std::uint64_t queued = 0;
    std::uint64_t confirmed = 0; ///< the bytes that are known to have arrived
    std::uint64_t counted = 0;   ///< `confirmed` when it had last grown by `min_progress_bytes`
    instant backlogged_until{};
    bool has_led = false; ///< since the last check
    instant led_at{};     ///< as of that check
  };

  bool is_backlog_obsolete(instant now, duration timeout);

  inbound_state inbound_;
  outbound_state outbound_;
  silence_detector silence_;
  silence_detector echo_silence_{1 << 10}; ///< ignores receipts. Its backoff must outgrow any frame
};

} // namespace troupe::cluster
