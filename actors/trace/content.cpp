#include "actors/trace/content.hpp"

#include "protocol/utf8.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <xxhash.h>

namespace troupe::trace {

namespace {

/// JSON requires UTF-8, but values and malformed messages can contain arbitrary bytes.
void make_readable(std::string& text) {
  if (!is_utf8(text))
    std::replace_if(
        text.begin(), text.end(), [](char c) { return static_cast<unsigned char>(c) >= 0x80; }, '?');
}

/// Hashes ordinary messages in full. A snapshot can be hundreds of megabytes, so it is sampled to avoid
/// stalling the actor.
std::uint64_t digest(std::string_view text) {
  if (text.size() <= wholly_hashed_bytes)
    return XXH3_64bits(text.data(), text.size());
  constexpr std::size_t block = 4'096, blocks = wholly_hashed_bytes / block;
  const auto last = text.size() - block, step = last / (blocks - 1);
  XXH3_state_t state;
  XXH3_64bits_reset(&state);
  for (std::size_t i = 0; i + 1 < blocks; ++i)
    XXH3_64bits_update(&state, text.data() + i * step, block);
  XXH3_64bits_update(&state, text.data() + last, block);
  return XXH3_64bits_digest(&state);
}

/// Copies only the prefix, because the text may be an entire snapshot.
std::string shorten(std::string_view text) {
  auto kept = longest_text_bytes;
  while (kept > 0 && (static_cast<unsigned char>(text[kept]) & 0xC0U) == 0x80U)
    --kept; // back up to a character boundary
  std::string beginning(text.substr(0, kept));
  make_readable(beginning);
  return fmt::format("{}...({} bytes, {:x})", beginning, text.size(), digest(text));
}

} // namespace

void write_text(json_writer& json, std::string_view text) {
  if (text.size() > longest_text_bytes)
    return json.string(shorten(text));
  if (is_utf8(text))
    return json.string(text);
  std::string readable(text);
  make_readable(readable);
  json.string(readable);
}

// Strings are prefixed with 2 * size, plus 1 if they are already truncated.

void packer::any_text(std::string_view text) {
  if (text.size() <= longest_text_bytes) {
    count(text.size() * 2);
    return bytes_of(text);
  }
  const auto cut = shorten(text);
  count(cut.size() * 2 + 1);
  bytes_of(cut);
}

void packer::grow(std::size_t bytes) { bytes_.resize(2 * (size_ + bytes)); }

void unpacker::print_text(json_writer& json) {
  const auto size = count();
  const auto text = take(size / 2);
  if (size % 2 == 0)
    write_text(json, text);
  else
    json.string(text);
}

} // namespace troupe::trace
