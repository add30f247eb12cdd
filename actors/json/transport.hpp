#pragma once
// The three transports of the course simulators. All carry the same messages; see docs/simulator.md.

#include <array>
#include <cstddef>
#include <optional>
#include <string_view>

namespace troupe::json {

enum class transport_kind { datagram, stream, seqpacket };

/// Command-line names, indexed by `transport_kind`.
inline constexpr std::array<const char*, 3> transport_names{"datagram", "stream", "seqpacket"};

constexpr std::string_view to_string(transport_kind kind) {
  return transport_names[static_cast<std::size_t>(kind)];
}

/// Returns nullopt for an unknown name.
constexpr std::optional<transport_kind> parse_transport(std::string_view name) {
  for (std::size_t i = 0; i < transport_names.size(); ++i)
    if (name == transport_names[i])
      return static_cast<transport_kind>(i);
  return std::nullopt;
}

/// Maximum message size: the UDP payload limit, or the read buffer of the Unix socket simulators minus a
/// newline.
constexpr std::size_t max_message_bytes(transport_kind kind) {
  return kind == transport_kind::datagram ? 65'507 : 16'383;
}

/// Sends whole messages without blocking. When buffers are full, the message is dropped and counted.
class transport {
 public:
  virtual ~transport() = default;
  virtual void send(std::string_view message) = 0;
  /// Whether the simulator needs a hello to learn this replica's address. A connection-oriented simulator
  /// does not, and would broadcast it to replicas that may not have connected yet.
  virtual bool needs_hello() const { return false; }
};

} // namespace troupe::json
