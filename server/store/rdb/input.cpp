#include "server/store/rdb/input.hpp"

#include "server/store/rdb/bytes.hpp"
#include "server/store/types/byte_string.hpp"

#include <lzf.h>

namespace troupe::store::rdb {

void input::refill() {
  crc_ = crc64(crc_, chunk_);
  chunk_offset_ += chunk_.size();
  position_ = 0;
  chunk_ = {}; // the source may free it, and then throw
  if (next_chunk_)
    chunk_ = next_chunk_();
  expect(!chunk_.empty(), "the data ends unexpectedly");
}

std::uint8_t input::byte() {
  if (position_ == chunk_.size())
    refill();
  return static_cast<std::uint8_t>(chunk_[position_++]);
}

void input::append_to(std::string& out, std::uint64_t size) {
  while (size > 0) {
    if (position_ == chunk_.size())
      refill();
    const auto part = chunk_.substr(position_, size);
    out += part;
    position_ += part.size();
    size -= part.size();
  }
}

std::string_view input::bytes(std::uint64_t size) {
  if (size <= unread().size()) {
    position_ += size;
    return chunk_.substr(position_ - size, size);
  }
  joined_.clear();
  append_to(joined_, size);
  return joined_;
}

std::uint64_t input::length_after(std::uint8_t first) {
  if (first < length_14)
    return first;
  if (first < length_32)
    return (first & 0x3FU) << 8U | byte();
  expect(first == length_32 || first == length_64, "invalid length encoding");
  return big_endian(bytes(first == length_32 ? 4 : 8));
}

std::int64_t input::int64() { return signed_little_endian(bytes(8)); }

std::uint64_t input::checked_string_size(std::uint64_t size) {
  // A file may have any string that a store can hold. The limit of RESTORE is part of the log's semantics.
  expect(size <= (next_chunk_ ? max_stored_string_bytes : max_string_bytes),
         "a string is longer than 512 MB");
  return size;
}

std::string input::string() {
  const auto first = byte();
  if (first >= string_int8 && first <= string_int32)
    return std::to_string(signed_little_endian(bytes(1U << (first - string_int8))));
  if (first == string_lzf)
    return decompress();
  std::string text;
  append_to(text, checked_string_size(length_after(first)));
  return text;
}

std::string input::decompress() {
  constexpr std::uint64_t max_ratio = 88; // a back reference of 3 bytes copies at most 264
  const auto compressed_size = checked_string_size(length());
  const auto size = checked_string_size(length());
  const auto compressed = bytes(compressed_size);
  expect(size > 0 && size <= max_ratio * compressed_size, "invalid size of a compressed string");
  meter_.announce(size);
  std::string text(size, '\0');
  expect(lzf_decompress(compressed.data(), static_cast<unsigned>(compressed_size), text.data(),
                        static_cast<unsigned>(size)) == size,
         "invalid compressed string");
  return text;
}

void input::check_value_size(std::uint64_t decoded_bytes) const {
  // The entries of a stream share their field names, so a few bytes can stand for any amount of memory.
  constexpr std::uint64_t free_bytes = 128 << 20;
  constexpr std::uint64_t max_expansion = 4'096;
  meter_.poll();
  meter_.check_data_growth(decoded_bytes);
  expect(decoded_bytes <= free_bytes + max_expansion * (offset() - value_offset_),
         "the value is more than 4096 times as large as its encoding");
}

} // namespace troupe::store::rdb
