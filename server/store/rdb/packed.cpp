#include "server/store/rdb/packed.hpp"

#include "server/store/rdb/bytes.hpp"
#include "server/store/rdb/input.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>
#include <charconv>

namespace troupe::store::rdb {

namespace {

constexpr char terminator = '\xFF';
constexpr std::size_t listpack_header_bytes = 6;
constexpr std::size_t ziplist_header_bytes = 10;
/// In the header of a listpack or ziplist that has too many elements for the field.
constexpr std::uint64_t unknown_count = UINT16_MAX;
/// In a ziplist or zipmap: a length of four bytes follows.
constexpr std::uint8_t long_length = 254;

/// The first byte of a listpack entry. The first four have data in their low bits.
enum listpack_prefix : std::uint8_t {
  lp_uint7 = 0x00,
  lp_string6 = 0x80,
  lp_int13 = 0xC0,
  lp_string12 = 0xE0,
  lp_string32 = 0xF0,
  lp_int16 = 0xF1,
  lp_int24 = 0xF2,
  lp_int32 = 0xF3,
  lp_int64 = 0xF4,
};

/// The layouts differ only for entries of 2^14 - 1, 2^21 - 1 or 2^28 - 1 bytes. Only Troupe reads both.
enum class listpack_layout : unsigned char {
  original, ///< the size at the end of such an entry has a leading zero byte
  compact,  ///< as Redis 8.8 and Valkey 9.1 write it
};

/// A listpack entry ends with its size, seven bits to a byte, so that it can be found from behind.
std::string back_length(std::uint64_t size, listpack_layout layout) {
  const auto padded_size = layout == listpack_layout::original && size > 127 ? size + 1 : size;
  std::size_t count = 1;
  while (padded_size >> (7 * count) != 0)
    ++count;
  std::string bytes;
  for (auto n = count; n-- > 0;)
    bytes += static_cast<char>((size >> (7 * n) & 0x7FU) | (bytes.empty() ? 0U : 0x80U));
  return bytes;
}

} // namespace

packed_element::packed_element(std::int64_t number) {
  const auto* const end = std::to_chars(digits_.data(), digits_.data() + digits_.size(), number).ptr;
  digit_count_ = static_cast<std::uint8_t>(end - digits_.data());
}

// ---- packed_reader

packed_reader::packed_reader(packing kind, std::string_view bytes) : kind_(kind), rest_(bytes) {
  if (kind == packing::intset) {
    entry_bytes_ = little_endian(take(4));
    expect(entry_bytes_ == 2 || entry_bytes_ == 4 || entry_bytes_ == 8, "invalid intset encoding");
    declared_count_ = little_endian(take(4));
    return;
  }
  take_terminator();
  if (kind == packing::zipmap) {
    if (const auto pairs = take_byte(); pairs < long_length)
      declared_count_ = 2U * pairs;
    return;
  }
  expect(little_endian(take(4)) == bytes.size(), "a packed sequence declares a wrong size");
  if (kind == packing::ziplist) {
    const auto tail_offset = little_endian(take(4));
    expect(tail_offset >= ziplist_header_bytes && tail_offset < bytes.size(), "invalid ziplist tail");
    last_entry_bytes_ = bytes.size() - 1 - tail_offset;
  }
  if (const auto count = little_endian(take(2)); count != unknown_count)
    declared_count_ = count;
}

void packed_reader::take_terminator() {
  expect(rest_.ends_with(terminator), "a packed sequence has no terminator");
  rest_.remove_suffix(1);
}

std::string_view packed_reader::take(std::uint64_t size) {
  expect(size <= rest_.size(), "a packed sequence ends unexpectedly");
  const auto taken = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return taken;
}

bool packed_reader::has_next() const {
  if (!rest_.empty())
    return true;
  expect(declared_count_.value_or(count_) == count_, "a packed sequence declares a wrong count");
  expect(kind_ != packing::ziplist || entry_bytes_ == last_entry_bytes_, "invalid ziplist tail");
  return false;
}

packed_element packed_reader::next() {
  ++count_;
  switch (kind_) {
  case packing::listpack:
    return listpack_entry();
  case packing::ziplist:
    return ziplist_entry();
  case packing::zipmap:
    return zipmap_entry();
  case packing::intset:
    break;
  }
  return intset_entry();
}

std::int64_t packed_reader::next_integer() {
  const auto number = parse_integer(next().view());
  expect(number.has_value(), "a packed sequence has a string in place of an integer");
  return *number;
}

packed_element packed_reader::listpack_entry() {
  const auto before = rest_.size();
  const auto element = listpack_content();
  const auto layout = rest_.starts_with('\0') ? listpack_layout::original : listpack_layout::compact;
  const auto expected = back_length(before - rest_.size(), layout);
  expect(take(expected.size()) == expected, "a listpack entry declares a wrong size");
  return element;
}

packed_element packed_reader::listpack_content() {
  const auto first = take_byte();
  if (first < lp_string6)
    return packed_element(std::int64_t{first});
  if (first < lp_int13)
    return packed_element(take(first & 0x3FU));
  if (first < lp_string12)
    return packed_element(sign_extend((first & 0x1FU) << 8U | take_byte(), 13));
  if (first < lp_string32)
    return packed_element(take((first & 0x0FU) << 8U | take_byte()));
  if (first == lp_string32)
    return packed_element(take(little_endian(take(4))));
  expect(first <= lp_int64, "invalid listpack entry");
  return packed_element(signed_little_endian(take(first == lp_int64 ? 8U : 2U + first - lp_int16)));
}

packed_element packed_reader::ziplist_entry() {
  const auto before = rest_.size();
  const auto first = take_byte();
  expect(first <= long_length && (first < long_length ? first : little_endian(take(4))) == entry_bytes_,
         "a ziplist entry declares a wrong size");
  const auto element = ziplist_content();
  entry_bytes_ = before - rest_.size();
  return element;
}

packed_element packed_reader::ziplist_content() {
  constexpr std::pair<std::uint8_t, std::size_t> integer_sizes[] = {
      {0xFE, 1}, {0xC0, 2}, {0xF0, 3}, {0xD0, 4}, {0xE0, 8}};
  constexpr std::uint8_t zero = 0xF1, twelve = 0xFD;
  const auto first = take_byte();
  if (first < length_14)
    return packed_element(take(first));
  if (first < length_32)
    return packed_element(take((first & 0x3FU) << 8U | take_byte()));
  if (first == length_32)
    return packed_element(take(big_endian(take(4))));
  for (const auto& [prefix, size] : integer_sizes)
    if (first == prefix)
      return packed_element(signed_little_endian(take(size)));
  expect(first >= zero && first <= twelve, "invalid ziplist entry");
  return packed_element(std::int64_t{first - zero});
}

packed_element packed_reader::zipmap_entry() {
  const auto first = take_byte();
  expect(first <= long_length, "invalid zipmap entry");
  const auto size = first < long_length ? first : little_endian(take(4));
  const bool is_value = count_ % 2 == 0;
  const auto padding = is_value ? take_byte() : std::uint8_t{0};
  const packed_element element(take(size));
  take(padding);
  return element;
}

packed_element packed_reader::intset_entry() {
  const auto number = signed_little_endian(take(entry_bytes_));
  expect(count_ == 1 || number > previous_integer_, "an intset is not in ascending order");
  previous_integer_ = number;
  return packed_element(number);
}

// ---- listpack_builder

void listpack_builder::add(std::string_view text) {
  // Redis compares an element that looks like an integer only with integers.
  if (const auto number = parse_integer(text))
    return add(*number);
  const auto begin = entries_.size();
  if (text.size() < 1U << 6U) {
    put_big_endian(entries_, lp_string6 | text.size(), 1);
  } else if (text.size() < 1U << 12U) {
    put_big_endian(entries_, std::uint64_t{lp_string12} << 8U | text.size(), 2);
  } else {
    put_big_endian(entries_, lp_string32, 1);
    put_little_endian(entries_, text.size(), 4);
  }
  entries_ += text;
  finish_entry(begin);
}

void listpack_builder::add(std::int64_t number) {
  const auto begin = entries_.size();
  const auto bits = static_cast<std::uint64_t>(number);
  const auto fits = [&](std::size_t width) { return sign_extend(bits, width) == number; };
  if (bits < lp_string6) {
    put_big_endian(entries_, bits, 1);
  } else if (fits(13)) {
    put_big_endian(entries_, std::uint64_t{lp_int13} << 8U | (bits & 0x1FFFU), 2);
  } else {
    const std::size_t size = fits(16) ? 2 : fits(24) ? 3 : fits(32) ? 4 : 8;
    put_big_endian(entries_, std::min<std::size_t>(lp_int16 + size - 2, lp_int64), 1);
    put_little_endian(entries_, bits, size);
  }
  finish_entry(begin);
}

void listpack_builder::finish_entry(std::size_t begin) {
  entries_ += back_length(entries_.size() - begin, listpack_layout::compact);
  ++count_;
}

std::string listpack_builder::finish() const {
  std::string bytes;
  put_little_endian(bytes, listpack_header_bytes + entries_.size() + 1, 4);
  put_little_endian(bytes, std::min(count_, unknown_count), 2);
  return (bytes += entries_) += terminator;
}

} // namespace troupe::store::rdb
