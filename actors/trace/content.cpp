#include "actors/trace/content.hpp"

#include "protocol/utf8.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <xxhash.h>

namespace troupe::trace {

namespace {

/// JSON requires UTF-8, but values and malformed messages can contain arbitrary bytes.
void sanitize_utf8(std::string& text) {
  if (!is_utf8(text))
    std::replace_if(
        text.begin(), text.end(), [](char ch) { return static_cast<unsigned char>(ch) >= 0x80; }, '?');
}

/// Hashes ordinary messages in full. A snapshot can be hundreds of megabytes, so it is sampled to avoid
/// stalling the actor.
std::uint64_t sampled_hash(std::string_view text) {
  if (text.size() <= max_hashed_bytes)
    return XXH3_64bits(text.data(), text.size());
  constexpr std::size_t block = 4'096, blocks = max_hashed_bytes / block;
  const auto last = text.size() - block, step = last / (blocks - 1);
  XXH3_state_t state;
  XXH3_64bits_reset(&state);
  for (std::size_t i = 0; i + 1 < blocks; ++i)
    XXH3_64bits_update(&state, text.data() + i * step, block);
  XXH3_64bits_update(&state, text.data() + last, block);
  return XXH3_64bits_digest(&state);
}

/// Copies only the prefix, because the text may be an entire snapshot.
std::string truncate_text(std::string_view text) {
  auto prefix_size = max_text_bytes;
  while (prefix_size > 0 && (static_cast<unsigned char>(text[prefix_size]) & 0xC0U) == 0x80U)
    --prefix_size; // back up to a character boundary
  std::string prefix(text.substr(0, prefix_size));
  sanitize_utf8(prefix);
  return fmt::format("{}...({} bytes, {:x})", prefix, text.size(), sampled_hash(text));
}

} // namespace

void write_text(json_writer& writer, std::string_view text) {
  if (text.size() > max_text_bytes)
    return writer.string(truncate_text(text));
  if (is_utf8(text))
    return writer.string(text);
  std::string readable(text);
  sanitize_utf8(readable);
  writer.string(readable);
}

// Strings are prefixed with 2 * size, plus 1 if they are already truncated.

void packer::append_text(std::string_view text) {
  if (text.size() <= max_text_bytes) {
    count(text.size() * 2);
    return append(text);
  }
  const auto truncated = truncate_text(text);
  count(truncated.size() * 2 + 1);
  append(truncated);
}

void packer::grow(std::size_t bytes) { bytes_.resize(2 * (size_ + bytes)); }

void unpacker::print_text(json_writer& writer) {
  const auto size = count();
  const auto text = take(size / 2);
  if (size % 2 == 0)
    write_text(writer, text);
  else
    writer.string(text);
}

} // namespace troupe::trace
