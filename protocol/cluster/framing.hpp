#pragma once
// A connection between nodes carries frames: a 4-byte length, and then that many bytes.

#include "protocol/encoding.hpp"

namespace troupe::cluster {

using frame_length = std::uint32_t;
/// A frame without content, which only shows that its sender is alive.
inline constexpr std::string_view empty_frame{"\0\0\0\0", sizeof(frame_length)};

/// Encodes a payload as one frame.
template <class Payload>
void append_with_length(std::string& out, const Payload& payload) {
  const auto begin = out.size();
  out.append(sizeof(frame_length), '\0');
  encoding::write(out, payload);
  const auto bytes = static_cast<frame_length>(out.size() - begin - sizeof(frame_length));
  std::memcpy(out.data() + begin, &bytes, sizeof bytes);
}

} // namespace troupe::cluster
