#pragma once
// The three transports that course simulators use. The messages are the same; docs/simulator.md has the rest.

#include <array>
#include <cstddef>
#include <optional>
#include <string_view>

namespace troupe::wire {

enum class transport_kind { datagram, stream, seqpacket };

/// As on command lines, in the order of `transport_kind`.
inline constexpr std::array<const char*, 3> transport_names{"datagram", "stream", "seqpacket"};

constexpr std::string_view to_string(transport_kind kind) {
  return transport_names[static_cast<std::size_t>(kind)];
}

/// Nothing if there is no transport of this name.
constexpr std::optional<transport_kind> parse_transport(std::string_view name) {
  for (std::size_t i = 0; i < transport_names.size(); ++i)
    if (name == transport_names[i])
      return static_cast<transport_kind>(i);
  return std::nullopt;
}

/// The longest message that a replica should send, in bytes: a UDP payload, or what the simulators with Unix
/// sockets read at a time, with a newline.
constexpr std::size_t max_message_bytes(transport_kind kind) {
  return kind == transport_kind::datagram ? 65'507 : 16'383;
}

/// Sends one whole message. It never blocks: what there is no room for is dropped and counted, as a network
/// may lose any message.
class transport {
 public:
  virtual ~transport() = default;
  virtual void send(std::string_view message) = 0;
  /// Whether the other side learns only from a greeting where this replica is. Whoever has accepted a
  /// connection knows, and would hand the greeting to replicas that may not be there yet.
  virtual bool needs_greeting() const { return false; }
};

} // namespace troupe::wire
