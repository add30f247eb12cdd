#include "protocol/utf8.hpp"

#include <rapidjson/encodings.h>
#include <rapidjson/memorystream.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace troupe {
namespace {

/// Fast path for ASCII: skips eight bytes at a time. Returns false if the next eight are not all ASCII.
bool skip_ascii(rapidjson::MemoryStream& in) {
  std::uint64_t bytes = 0;
  if (in.size_ - in.Tell() < sizeof bytes)
    return false;
  std::memcpy(&bytes, in.src_, sizeof bytes);
  if ((bytes & 0x8080808080808080U) != 0)
    return false;
  in.src_ += sizeof bytes;
  return true;
}

/// RapidJSON's validator copies what it reads to a stream.
struct discarding_stream {
  void Put(char) {}
};

} // namespace

bool is_utf8(std::string_view text) {
  discarding_stream out;
  for (rapidjson::MemoryStream in(text.data(), text.size()); in.Tell() < text.size();)
    if (!skip_ascii(in) && !rapidjson::UTF8<>::Validate(in, out))
      return false;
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
