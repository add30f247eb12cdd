// Bitmap commands. Bit 0 is the most significant bit of the first byte.

#include "server/store/commands/arguments.hpp"
#include "server/store/commands/strings.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/text/numbers.hpp"

#include <array>
#include <bit>
#include <cstring>
#include <functional>

namespace troupe::store::bitmaps {

namespace {

bool get_bit(std::string_view bytes, std::size_t index) {
  return index / 8 < bytes.size() &&
         (static_cast<unsigned char>(bytes[index / 8]) >> (7 - index % 8) & 1) != 0;
}

bool get_bit(byte_view str, std::size_t index) { return get_bit(str.piece_at(index / 8), index % 8); }

char with_bit(char byte, std::size_t index, bool bit) {
  const auto mask = static_cast<unsigned char>(0x80 >> index % 8);
  const auto old = static_cast<unsigned char>(byte);
  return static_cast<char>(bit ? old | mask : old & ~mask);
}

byte_view lookup_string(const command_context& ctx, std::string_view key) {
  return ctx.find<byte_string>(key).value_or(byte_view());
}

/// @param width  the field width that `#N` is multiplied by; 0 disallows that syntax
std::size_t bit_offset(std::string_view arg, std::size_t width = 0) {
  const bool is_field_index = width > 0 && arg.starts_with('#');
  const auto parsed = parse_integer(arg.substr(is_field_index));
  std::int64_t offset = 0;
  if (!parsed || *parsed < 0 ||
      __builtin_mul_overflow(*parsed, is_field_index ? static_cast<std::int64_t>(width) : 1, &offset) ||
      static_cast<std::size_t>(offset) / 8 >= max_string_bytes)
    throw command_error{"ERR bit offset is not an integer or out of range"};
  return static_cast<std::size_t>(offset);
}

void setbit(command_context& ctx) {
  const auto offset = bit_offset(ctx[2]);
  if (ctx[3] != "0" && ctx[3] != "1")
    throw command_error{"ERR bit is not an integer or out of range"};
  auto value = ctx.open_for_write<byte_string>(ctx[1]);
  const bool old = get_bit(*value, offset);
  const bool bit = ctx[3] == "1";
  if (old != bit || offset / 8 >= value->size()) {
    auto& bytes = value.mutate_range(offset / 8, 1);
    bytes.extend(offset / 8 + 1);
    auto& byte = bytes.mutable_piece_at(offset / 8).front();
    byte = with_bit(byte, offset, bit);
  }
  ctx.out.integer(old);
}

void getbit(command_context& ctx) {
  const auto offset = bit_offset(ctx[2]);
  ctx.out.integer(get_bit(lookup_string(ctx, ctx[1]), offset));
}

/// Parses the unit of a range: true for BIT, false for BYTE.
bool parse_bit_unit(const command_context& ctx, std::size_t index) {
  if (!ctx.arg_is(index, "BIT") && !ctx.arg_is(index, "BYTE"))
    throw command_error::syntax();
  return ctx.arg_is(index, "BIT");
}

/// `[start [end [BYTE | BIT]]]`
struct bit_range {
  std::int64_t start = 0;
  std::int64_t end = -1;
  bool is_in_bits = false;

  bit_range(const command_context& ctx, std::size_t index) {
    if (ctx.size() > index + 3)
      throw command_error::syntax();
    if (ctx.size() > index)
      start = ctx.integer_arg(index);
    is_in_bits = ctx.size() == index + 3 && parse_bit_unit(ctx, index + 2); // Redis checks it before `end`
    if (ctx.size() > index + 1)
      end = ctx.integer_arg(index + 1);
  }

  /// The selected bits of a string.
  range resolve(std::size_t bytes) const {
    const auto [first, last] = byte_range(start, end, is_in_bits ? bytes * 8 : bytes);
    return is_in_bits ? range{first, last} : range{first * 8, last * 8};
  }
};

std::uint64_t word_at(const char* bytes) {
  std::uint64_t word = 0;
  std::memcpy(&word, bytes, sizeof word);
  return word;
}

std::size_t count_ones(std::string_view bytes) {
  std::size_t count = 0;
  const auto words = bytes.size() / sizeof(std::uint64_t);
#pragma GCC unroll 4
  for (std::size_t n = 0; n < words; ++n)
    count += static_cast<std::size_t>(std::popcount(word_at(bytes.data() + n * sizeof(std::uint64_t))));
  for (const char byte : bytes.substr(words * sizeof(std::uint64_t)))
    count += static_cast<std::size_t>(std::popcount(static_cast<unsigned char>(byte)));
  return count;
}

#ifdef __x86_64__
/// The oldest processors lack the instruction, so `std::popcount` is otherwise a function call.
[[gnu::target("popcnt"), gnu::flatten]] std::size_t count_with_popcnt(std::string_view bytes) {
  return count_ones(bytes);
}
auto fastest_counter() { return __builtin_cpu_supports("popcnt") ? count_with_popcnt : count_ones; }
#else
auto fastest_counter() { return count_ones; }
#endif

/// Precondition: `bits` is not empty.
std::size_t count_bits(meter& usage, byte_view text, range bits) {
  std::size_t count = 0;
  text.for_each_piece(bits.begin / 8, (bits.end + 7) / 8 - bits.begin / 8, [&](std::string_view piece) {
    usage.poll();
    count += fastest_counter()(piece);
  });
  for (auto bit = bits.begin / 8 * 8; bit < bits.begin; ++bit)
    count -= get_bit(text, bit);
  for (auto bit = bits.end; bit % 8 != 0; ++bit)
    count -= get_bit(text, bit);
  return count;
}

/// How many bytes at the start have this value.
std::size_t count_leading(std::string_view bytes, char value) {
  constexpr std::size_t block_bytes = 128;
  std::array<char, block_bytes> block;
  block.fill(value);
  std::size_t n = 0;
  while (bytes.substr(n).starts_with({block.data(), block_bytes}))
    n += block_bytes;
  return std::min(bytes.find_first_not_of(value, n), bytes.size());
}

/// The offset of the first of these bytes that has another value, or their end.
std::size_t skip_bytes(meter& usage, byte_view str, range bytes, char value) {
  while (bytes.begin < bytes.end) {
    usage.poll();
    const auto piece = str.piece_at(bytes.begin).substr(0, bytes.size());
    const auto skipped = count_leading(piece, value);
    bytes.begin += skipped;
    if (skipped < piece.size())
      break;
  }
  return bytes.begin;
}

void bitcount(command_context& ctx) {
  const bit_range requested(ctx, 2);
  const auto str = ctx.find<byte_string>(ctx[1]);
  // Unlike in BITPOS, `-1 -2` is empty even for a string of one byte.
  if (!str || (requested.start < 0 && requested.end < requested.start))
    return ctx.out.integer(0);
  const auto bits = requested.resolve(str->size());
  reply_size(ctx, bits.size() == 0 ? 0 : count_bits(ctx.meter(), *str, bits));
}

void bitpos(command_context& ctx) {
  const auto bit = ctx.integer_arg(2);
  if (bit != 0 && bit != 1)
    throw command_error{"ERR The bit argument must be 1 or 0."};
  const bit_range requested(ctx, 3);
  const auto str = ctx.find<byte_string>(ctx[1]);
  if (!str) {
    ctx.out.integer(bit == 1 ? -1 : 0);
    return;
  }
  const auto bits = requested.resolve(str->size());
  const char skip_byte = bit == 1 ? '\x00' : '\xFF';
  for (auto n = bits.begin; n < bits.end; ++n) {
    if (n % 8 == 0)
      n = 8 * skip_bytes(ctx.meter(), *str, {n / 8, bits.end / 8}, skip_byte);
    if (n < bits.end && get_bit(*str, n) == (bit == 1))
      return reply_size(ctx, n);
  }
  // Without an explicit end, the string is treated as padded with zeros.
  const bool is_in_padding = bit == 0 && ctx.size() < 5 && bits.size() > 0;
  ctx.out.integer(is_in_padding ? static_cast<std::int64_t>(str->size() * 8) : -1);
}

/// Replaces the start of `target` with the result of `operation` on it and on `other`, which is not longer.
template <class Operation>
void combine(char* target, std::string_view other, Operation operation) {
  std::size_t n = 0;
  for (; n + sizeof(std::uint64_t) <= other.size(); n += sizeof(std::uint64_t)) {
    const std::uint64_t word = operation(word_at(target + n), word_at(other.data() + n));
    std::memcpy(target + n, &word, sizeof word);
  }
  for (; n < other.size(); ++n)
    target[n] = static_cast<char>(operation(target[n], other[n]));
}

/// The same for strings, whose pages begin at the same offsets.
template <class Operation>
void combine(byte_string& target, byte_view other, Operation operation) {
  for (std::size_t offset = 0; offset < other.size(); offset += byte_string::page_bytes) {
    char* const page = target.mutable_piece_at(offset).data(); // first, because `other` may be the target
    combine(page, other.piece_at(offset), operation);
  }
}

void bitop(command_context& ctx) {
  const bool is_and = ctx.arg_is(1, "AND");
  const bool is_not = ctx.arg_is(1, "NOT");
  const bool is_xor = ctx.arg_is(1, "XOR");
  if (!is_and && !is_not && !is_xor && !ctx.arg_is(1, "OR"))
    throw command_error::syntax();
  if (is_not && ctx.size() != 4)
    throw command_error{"ERR BITOP NOT must be called with a single source key."};
  std::size_t size = 0;
  for (const auto key : ctx.args_from(3))
    size = std::max(size, lookup_string(ctx, key).size());
  if (size > byte_string::page_bytes)
    ctx.meter().allow_long_string(allocation_size(size));
  ctx.meter().announce(allocation_size(size));
  auto result = lookup_string(ctx, ctx[3]).copy();
  result.extend(size);
  auto common_size = size;
  for (const auto key : ctx.args_from(4)) {
    ctx.meter().check();
    const auto& other = lookup_string(ctx, key); // as if it were padded with zeros
    common_size = std::min(common_size, other.size());
    if (is_and)
      combine(result, other, std::bit_and());
    else
      is_xor ? combine(result, other, std::bit_xor()) : combine(result, other, std::bit_or());
  }
  if (is_and) { // the padding clears the rest
    result.resize(common_size);
    result.extend(size);
  }
  if (is_not)
    combine(result, result, [](auto bits, auto) { return ~bits; });
  ctx.out.integer(static_cast<std::int64_t>(size));
  if (size == 0)
    ctx.db().erase(ctx[2]);
  else
    ctx.db().put(ctx[2], std::move(result));
}

// ---- BITFIELD

enum class overflow : unsigned char { wrap, saturate, fail };

/// A BITFIELD encoding, such as `i16` or `u8`.
struct field_type {
  bool is_signed;
  unsigned width;

  explicit field_type(std::string_view arg) {
    is_signed = arg.starts_with('i');
    const auto bits = parse_integer(arg.substr(std::min<std::size_t>(arg.size(), 1)));
    if ((!is_signed && !arg.starts_with('u')) || !bits || *bits < 1 || *bits > (is_signed ? 64 : 63))
      throw command_error{
          "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."};
    width = static_cast<unsigned>(*bits);
  }
  std::int64_t max_value() const { return INT64_MAX >> (is_signed ? 64 - width : 63 - width); }
  std::int64_t min_value() const { return is_signed ? -max_value() - 1 : 0; }
  /// Truncates to the field width, and sign-extends if the field is signed.
  std::int64_t wrapped(std::uint64_t bits) const {
    const auto shift = (64 - width) % 64; // the modulo is for static analyzers: width is at least 1
    return is_signed ? static_cast<std::int64_t>(bits << shift) >> shift
                     : static_cast<std::int64_t>(bits << shift >> shift);
  }
  /// The number of bytes that a field at this bit offset touches.
  std::size_t bytes_at(std::size_t offset) const { return (offset % 8 + width + 7) / 8; }
  std::int64_t read(byte_view str, std::size_t offset) const {
    const auto bytes = str.substr(offset / 8, bytes_at(offset));
    std::uint64_t bits = 0;
    for (unsigned bit = 0; bit < width; ++bit)
      bits = bits << 1 | std::uint64_t{get_bit(bytes, offset % 8 + bit)};
    return wrapped(bits);
  }
  /// Precondition: the string is long enough.
  void write(byte_string& str, std::size_t offset, std::int64_t bits) const {
    auto bytes = str.substr(offset / 8, bytes_at(offset));
    expects(bytes.size() == bytes_at(offset));
    for (unsigned bit = 0; bit < width; ++bit) {
      auto& byte = bytes[(offset % 8 + bit) / 8];
      byte = with_bit(byte, offset + bit, (static_cast<std::uint64_t>(bits) >> (width - 1 - bit) & 1) != 0);
    }
    str.write_at(offset / 8, bytes);
  }
};

struct field_operation {
  char kind; ///< `G` for GET, `S` for SET, `I` for INCRBY
  field_type type;
  std::size_t offset;
  std::int64_t operand;
  overflow on_overflow;

  /// Returns the new value, or nullopt on overflow with OVERFLOW FAIL.
  std::optional<std::int64_t> result(std::int64_t old) const {
    std::int64_t sum = operand;
    const bool overflows_int64 = kind == 'I' && __builtin_add_overflow(old, operand, &sum);
    // A negative value for an unsigned field is reinterpreted as unsigned, so it overflows upwards.
    const bool is_negative_unsigned = kind == 'S' && !type.is_signed && operand < 0;
    const bool is_too_large =
        is_negative_unsigned || (overflows_int64 ? operand > 0 : sum > type.max_value());
    const bool is_too_small = overflows_int64 ? operand < 0 : sum < type.min_value();
    if (on_overflow == overflow::wrap || (!is_too_large && !is_too_small))
      return type.wrapped(static_cast<std::uint64_t>(sum));
    if (on_overflow == overflow::fail)
      return {};
    return is_too_large ? type.max_value() : type.min_value();
  }
};

std::vector<field_operation> parse_field_operations(const command_context& ctx) {
  std::vector<field_operation> result;
  auto on_overflow = overflow::wrap;
  for (option_cursor args(ctx, 2); !args.at_end();) {
    const auto name = ctx[args.position()];
    if (args.accept("OVERFLOW", 1)) {
      if (args.accept("WRAP"))
        on_overflow = overflow::wrap;
      else if (args.accept("SAT"))
        on_overflow = overflow::saturate;
      else if (args.accept("FAIL"))
        on_overflow = overflow::fail;
      else
        throw command_error{"ERR Invalid OVERFLOW type specified"};
      continue;
    }
    const bool is_get = args.accept("GET", 2);
    if (!is_get && !args.accept("SET", 3) && !args.accept("INCRBY", 3))
      throw command_error::syntax();
    const field_type type(args.take_text());
    const auto offset = bit_offset(args.take_text(), type.width);
    result.push_back({ascii_upper(name[0]), type, offset, is_get ? 0 : args.take_integer(), on_overflow});
  }
  return result;
}

void bitfield(command_context& ctx) {
  const auto operations = parse_field_operations(ctx);
  auto value = ctx.open_for_write<byte_string>(ctx[1]);
  // As in Redis, the string is extended even if an overflow later prevents the write.
  std::size_t size = 0;
  for (const auto& operation : operations)
    if (operation.kind != 'G')
      size = std::max(size, (operation.offset + operation.type.width + 7) / 8);
  const bool is_extended = size > value->size();
  if (is_extended)
    value.mutate_range(value->size(), size - value->size()).extend(size);
  value.report_as(key_change::unannounced);
  ctx.out.array(operations.size());
  for (const auto& operation : operations) {
    const auto old = operation.type.read(*value, operation.offset);
    const auto updated = operation.kind == 'G' ? old : operation.result(old);
    if (operation.kind != 'G' && updated) {
      operation.type.write(
          value.mutate_range(operation.offset / 8, operation.type.bytes_at(operation.offset)),
          operation.offset, *updated);
      if (is_extended || *updated != old)
        value.report_as(key_change::written);
    }
    if (updated)
      ctx.out.integer(operation.kind == 'S' ? old : *updated);
    else
      ctx.out.null();
  }
}

void bitfield_ro(command_context& ctx) {
  const auto operations = parse_field_operations(ctx);
  for (const auto& operation : operations)
    if (operation.kind != 'G')
      throw command_error{"ERR BITFIELD_RO only supports the GET subcommand"};
  const auto& bytes = lookup_string(ctx, ctx[1]);
  ctx.out.array(operations.size());
  for (const auto& operation : operations)
    ctx.out.integer(operation.type.read(bytes, operation.offset));
}

std::size_t elements_of_setbit(arg_span args) {
  return parse_integer(args[2]).value_or(0) / 8 <= max_cheap_offset ? 0 : not_cheap;
}

/// BITFIELD only reads if all its operations are GET or OVERFLOW.
std::vector<key_reference> find_bitfield_key(arg_span args) {
  using enum key_flag;
  for (auto rest = args.subspan(2); !rest.empty();) {
    const std::size_t length = equals_ignore_case(rest[0], "GET")        ? 3
                               : equals_ignore_case(rest[0], "OVERFLOW") ? 2
                                                                         : 0;
    if (length == 0 || length > rest.size())
      return {{1, RW | access | update}};
    rest = rest.subspan(length);
  }
  return {{1, RO | access}};
}

using enum command_flag;
using enum key_flag;

constexpr command_info command_defs[] = {
    {"BITCOUNT", -2, bitcount, readonly, key_at(1, RO | access), "bitmap", "key [start [end [BYTE | BIT]]]",
     "Counts the bits that are set."},
    {"BITFIELD", -2, bitfield, write | denyoom, key_at(1, RW | access | update | variable_flags), "bitmap",
     "key [GET encoding offset | OVERFLOW <WRAP | SAT | FAIL> | SET encoding offset value | INCRBY encoding "
     "offset increment ...]",
     "Reads and modifies integer fields of any bit width in a string.", find_bitfield_key},
    {"BITFIELD_RO", -2, bitfield_ro, readonly | fast, key_at(1, RO | access), "bitmap",
     "key [GET encoding offset ...]", "Reads integer fields of any bit width from a string."},
    {"BITOP", -4, bitop, write | denyoom, key_at(2, OW | update) + keys_from(3, RO | access), "bitmap",
     "<AND | OR | XOR | NOT> destkey key [key ...]", "Stores the bitwise AND, OR, XOR or NOT of strings."},
    {"BITPOS", -3, bitpos, readonly, key_at(1, RO | access), "bitmap", "key bit [start [end [BYTE | BIT]]]",
     "Returns the position of the first 1 or 0 bit."},
    {"GETBIT", 3, getbit, readonly | fast, key_at(1, RO | access), "bitmap", "key offset",
     "Returns the bit at an offset.", cheap()},
    {"SETBIT", 4, setbit, write | denyoom, key_at(1, RW | access | update), "bitmap", "key offset value",
     "Sets a bit and returns its previous value.", cheap(elements_of_setbit)},
};

} // namespace

} // namespace troupe::store::bitmaps

namespace troupe::store {
std::span<const command_info> bitmap_commands() { return bitmaps::command_defs; }
} // namespace troupe::store
