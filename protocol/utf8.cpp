#include "protocol/utf8.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace troupe {
namespace {

/// The length of the sequence at `offset`, or 0 if it is malformed (Unicode, table 3-7).
std::size_t sequence_length(std::string_view text, std::size_t offset) {
  const auto byte = [&](std::size_t index) -> unsigned {
    return offset + index < text.size() ? static_cast<unsigned char>(text[offset + index]) : 0U;
  };
  const auto is_continuation = [&](std::size_t index) { return (byte(index) & 0xC0U) == 0x80U; };
  const unsigned first = byte(0);
  if (first < 0x80) {
    return 1;
  }
  if (first >= 0xC2 && first <= 0xDF) {
    return is_continuation(1) ? 2 : 0;
  }
  if (first >= 0xE0 && first <= 0xEF) {
    const unsigned low = first == 0xE0 ? 0xA0 : 0x80;
    const unsigned high = first == 0xED ? 0x9F : 0xBF;
    return byte(1) >= low && byte(1) <= high && is_continuation(2) ? 3 : 0;
  }
  if (first >= 0xF0 && first <= 0xF4) {
    const unsigned low = first == 0xF0 ? 0x90 : 0x80;
    const unsigned high = first == 0xF4 ? 0x8F : 0xBF;
    return byte(1) >= low && byte(1) <= high && is_continuation(2) && is_continuation(3) ? 4 : 0;
  }
  return 0;
}

/// Fast path for ASCII: checks eight bytes at a time.
bool eight_ascii_bytes(std::string_view text, std::size_t offset) {
  std::uint64_t bytes = 0;
  if (text.size() - offset < sizeof bytes) {
    return false;
  }
  std::memcpy(&bytes, text.data() + offset, sizeof bytes);
  return (bytes & 0x8080808080808080U) == 0;
}

} // namespace

bool is_utf8(std::string_view text) {
  std::size_t offset = 0;
  while (offset < text.size()) {
    if (eight_ascii_bytes(text, offset)) {
      offset += 8;
      continue;
    }
    const std::size_t bytes = sequence_length(text, offset);
    if (bytes == 0) {
      return false;
    }
    offset += bytes;
  }
  return true;
}

std::size_t utf8_boundary(std::string_view text, std::size_t offset) {
  while (offset > 0 && offset < text.size() && (static_cast<unsigned char>(text[offset]) & 0xC0U) == 0x80U)
    --offset;
  return offset;
}

std::string to_utf8(std::string_view text) {
  std::string result(text);
  if (!is_utf8(text))
    std::replace_if(
        result.begin(), result.end(), [](char ch) { return static_cast<unsigned char>(ch) >= 0x80; }, '?');
  return result;
}

} // namespace troupe
