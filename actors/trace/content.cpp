#include "actors/trace/content.hpp"

#include "protocol/utf8.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <xxhash.h>

namespace troupe::trace {

namespace {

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
  const auto prefix = to_utf8(text.substr(0, utf8_boundary(text, max_text_bytes)));
  return fmt::format("{}...({} bytes, {:x})", prefix, text.size(), sampled_hash(text));
}

} // namespace

void packer::custom(const raft::entry_data& data) {
  const auto printer_offset = size_;
  raw(member_printer{});
  if (const auto print = pack_entry_ ? pack_entry_(*this, data) : nullptr)
    patch(printer_offset, print);
  else
    text(data.view());
}

void printer<raft::entry_data>::print(unpacker& in, json_writer& writer) {
  writer.object([&] { print_members(in, writer); });
}

void printer<raft::entry_data>::print_members(unpacker& in, json_writer& writer) {
  if (const auto print_decoded = in.raw<member_printer>())
    return print_decoded(in, writer);
  writer.key("bytes");
  in.print_text(writer);
}

void write_text(json_writer& writer, std::string_view text) {
  if (text.size() > max_text_bytes)
    return writer.string(truncate_text(text));
  if (is_utf8(text))
    return writer.string(text);
  writer.string(to_utf8(text)); // values and malformed messages can contain arbitrary bytes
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
