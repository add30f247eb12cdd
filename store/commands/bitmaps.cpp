// Bitmap commands. Bit 0 is the most significant bit of the first byte.

#include "store/commands.hpp"
#include "store/commands/arguments.hpp"
#include "store/commands/strings.hpp"
#include "store/numbers.hpp"

#include <bit>

namespace troupe::kv::bitmaps {

namespace {

bool bit_of(std::string_view bytes, std::size_t n) {
  return n / 8 < bytes.size() && (static_cast<unsigned char>(bytes[n / 8]) >> (7 - n % 8) & 1) != 0;
}

/// Precondition: the string is long enough.
void set_bit(std::string& bytes, std::size_t n, bool bit) {
  const auto mask = static_cast<unsigned char>(0x80 >> n % 8);
  const auto old = static_cast<unsigned char>(bytes[n / 8]);
  bytes[n / 8] = static_cast<char>(bit ? old | mask : old & ~mask);
}

std::string_view string_of(const call& c, std::string_view key) {
  const auto* const s = c.find<std::string>(key);
  return s ? std::string_view(*s) : std::string_view();
}

/// @param width  the field width that `#N` is multiplied by; 0 disallows that syntax
std::size_t bit_offset(std::string_view word, std::size_t width = 0) {
  const bool counts_fields = width > 0 && word.starts_with('#');
  const auto n = parse_integer(word.substr(counts_fields));
  std::int64_t offset = 0;
  if (!n || *n < 0 ||
      __builtin_mul_overflow(*n, counts_fields ? static_cast<std::int64_t>(width) : 1, &offset) ||
      static_cast<std::size_t>(offset) / 8 >= longest_string)
    throw refusal{"ERR bit offset is not an integer or out of range"};
  return static_cast<std::size_t>(offset);
}

void setbit(call& c) {
  const auto offset = bit_offset(c[2]);
  if (c[3] != "0" && c[3] != "1")
    throw refusal{"ERR bit is not an integer or out of range"};
  auto value = c.change<std::string>(c[1]);
  const bool old = bit_of(*value, offset);
  const bool bit = c[3] == "1";
  if (old != bit || offset / 8 >= value->size()) {
    c.budget().grow(value->size(), offset / 8 + 1);
    auto& bytes = value.change();
    extend_string(bytes, offset / 8 + 1);
    set_bit(bytes, offset, bit);
  }
  c.out.integer(old);
}

void getbit(call& c) {
  const auto offset = bit_offset(c[2]);
  c.out.integer(bit_of(string_of(c, c[1]), offset));
}

/// Parses the unit of a range: true for BIT, false for BYTE.
bool counts_bits(const call& c, std::size_t n) {
  if (!c.is(n, "BIT") && !c.is(n, "BYTE"))
    throw refusal::syntax();
  return c.is(n, "BIT");
}

/// Parses `[start [end [BYTE | BIT]]]` at argument `index` into a range of bits.
/// @param checks_order  whether `-1 -2` is always empty; otherwise it selects a one-byte string entirely
range bit_range(const call& c, std::size_t n, std::size_t bytes, bool checks_order) {
  if (c.size() > n + 3)
    throw refusal::syntax();
  const auto start = c.size() > n ? c.integer(n) : 0;
  const auto end = c.size() > n + 1 ? c.integer(n + 1) : -1;
  if (checks_order && start < 0 && end < 0 && start > end)
    return {};
  const bool is_in_bits = c.size() == n + 3 && counts_bits(c, n + 2);
  const auto [first, last] = byte_range(start, end, is_in_bits ? bytes * 8 : bytes);
  return is_in_bits ? range{first, last} : range{first * 8, last * 8};
}

/// Returns a byte with the bits outside the range cleared.
unsigned char masked(std::string_view bytes, std::size_t byte, const range& bits) {
  auto value = static_cast<unsigned char>(bytes[byte]);
  if (byte * 8 < bits.begin)
    value = static_cast<unsigned char>(value & 0xFF >> (bits.begin - byte * 8));
  if (byte * 8 + 8 > bits.end)
    value = static_cast<unsigned char>(value & 0xFF << (byte * 8 + 8 - bits.end));
  return value;
}

void bitcount(call& c) {
  const auto* const s = c.find<std::string>(c[1]);
  if (!s) {
    c.out.integer(0);
    return;
  }
  if (c.size() == 3)
    throw refusal::syntax();
  const auto bits = bit_range(c, 2, s->size(), true);
  c.budget().visit(0, bits.size() / 8);
  std::int64_t count = 0;
  for (auto byte = bits.begin / 8; byte * 8 < bits.end; ++byte)
    count += std::popcount(masked(*s, byte, bits));
  c.out.integer(count);
}

void bitpos(call& c) {
  const auto bit = c.integer(2);
  if (bit != 0 && bit != 1)
    throw refusal{"ERR The bit argument must be 1 or 0."};
  const auto* const s = c.find<std::string>(c[1]);
  if (!s) {
    c.out.integer(bit == 1 ? -1 : 0);
    return;
  }
  if (c.size() == 6) { // Redis validates the unit before the end offset
    c.integer(3);
    counts_bits(c, 5);
  }
  const auto bits = bit_range(c, 3, s->size(), false);
  const char other = bit == 1 ? '\x00' : '\xFF';
  for (auto n = bits.begin; n < bits.end;) {
    if (n % 64 == 0)
      c.budget().spend(1);
    if (n % 8 == 0 && (*s)[n / 8] == other) {
      n += 8; // skip a byte with no matching bit
    } else if (bit_of(*s, n) == (bit == 1)) {
      c.out.integer(static_cast<std::int64_t>(n));
      return;
    } else {
      ++n;
    }
  }
  // Without an explicit end, the string is treated as padded with zeros.
  const bool is_behind = bit == 0 && c.size() < 5 && bits.size() > 0;
  c.out.integer(is_behind ? static_cast<std::int64_t>(s->size() * 8) : -1);
}

void bitop(call& c) {
  const bool is_and = c.is(1, "AND");
  const bool is_not = c.is(1, "NOT");
  const bool is_xor = c.is(1, "XOR");
  if (!is_and && !is_not && !is_xor && !c.is(1, "OR"))
    throw refusal::syntax();
  if (is_not && c.size() != 4)
    throw refusal{"ERR BITOP NOT must be called with a single source key."};
  std::size_t size = 0;
  for (const auto key : c.from(3))
    size = std::max(size, string_of(c, key).size());
  c.budget().require_memory(size);
  c.budget().visit(0, size * c.from(3).size());
  const auto* const replaced = c.db().find(c[2]); // a replaced string is freed immediately
  c.budget().grow(replaced && replaced->value.as<std::string>() ? bytes_of(replaced->value) : 0, size);
  std::string result(string_of(c, c[3]));
  result.resize(size);
  for (const auto key : c.from(4)) {
    const auto other = string_of(c, key);
    for (std::size_t n = 0; n < size; ++n) {
      const char byte = n < other.size() ? other[n] : '\0';
      result[n] = static_cast<char>(is_and ? result[n] & byte : is_xor ? result[n] ^ byte : result[n] | byte);
    }
  }
  if (is_not)
    for (char& byte : result)
      byte = static_cast<char>(~byte);
  c.out.integer(static_cast<std::int64_t>(size));
  if (size == 0)
    c.db().erase(c[2]);
  else
    c.db().put(c[2], std::move(result));
}

// ---- BITFIELD

enum class overflow : unsigned char { wrap, saturate, fail };

/// A BITFIELD encoding, such as `i16` or `u8`.
struct field_type {
  bool is_signed;
  unsigned width;

  explicit field_type(std::string_view word) {
    is_signed = word.starts_with('i');
    const auto bits = parse_integer(word.substr(std::min<std::size_t>(word.size(), 1)));
    if ((!is_signed && !word.starts_with('u')) || !bits || *bits < 1 || *bits > (is_signed ? 64 : 63))
      throw refusal{
          "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."};
    width = static_cast<unsigned>(*bits);
  }
  std::int64_t most() const { return INT64_MAX >> (is_signed ? 64 - width : 63 - width); }
  std::int64_t least() const { return is_signed ? -most() - 1 : 0; }
  /// Truncates to the field width, and sign-extends if the field is signed.
  std::int64_t wrapped(std::uint64_t n) const {
    const auto shift = (64 - width) % 64; // the modulo is for static analyzers: width is at least 1
    return is_signed ? static_cast<std::int64_t>(n << shift) >> shift
                     : static_cast<std::int64_t>(n << shift >> shift);
  }
  std::int64_t read(std::string_view bytes, std::size_t offset) const {
    std::uint64_t n = 0;
    for (unsigned i = 0; i < width; ++i)
      n = n << 1 | std::uint64_t{bit_of(bytes, offset + i)};
    return wrapped(n);
  }
  /// Precondition: the string is long enough.
  void write(std::string& bytes, std::size_t offset, std::int64_t n) const {
    for (unsigned i = 0; i < width; ++i)
      set_bit(bytes, offset + i, (static_cast<std::uint64_t>(n) >> (width - 1 - i) & 1) != 0);
  }
};

struct field_operation {
  char kind; ///< `G` for GET, `S` for SET, `I` for INCRBY
  field_type type;
  std::size_t offset;
  std::int64_t operand;
  overflow how;

  /// Returns the new value, or nullopt on overflow with OVERFLOW FAIL.
  std::optional<std::int64_t> result(std::int64_t old) const {
    std::int64_t sum = operand;
    const bool is_beyond = kind == 'I' && __builtin_add_overflow(old, operand, &sum);
    // A negative value for an unsigned field is reinterpreted as unsigned, so it overflows upwards.
    const bool is_huge = kind == 'S' && !type.is_signed && operand < 0;
    const bool is_too_large = is_huge || (is_beyond ? operand > 0 : sum > type.most());
    const bool is_too_small = is_beyond ? operand < 0 : sum < type.least();
    if (how == overflow::wrap || (!is_too_large && !is_too_small))
      return type.wrapped(static_cast<std::uint64_t>(sum));
    if (how == overflow::fail)
      return {};
    return is_too_large ? type.most() : type.least();
  }
};

std::vector<field_operation> field_operations(const call& c) {
  std::vector<field_operation> all;
  auto how = overflow::wrap;
  for (std::size_t n = 2; n < c.size();) {
    const auto left = c.size() - n - 1;
    if (c.is(n, "OVERFLOW") && left >= 1) {
      if (c.is(n + 1, "WRAP"))
        how = overflow::wrap;
      else if (c.is(n + 1, "SAT"))
        how = overflow::saturate;
      else if (c.is(n + 1, "FAIL"))
        how = overflow::fail;
      else
        throw refusal{"ERR Invalid OVERFLOW type specified"};
      n += 2;
      continue;
    }
    const bool is_get = c.is(n, "GET") && left >= 2;
    if (!is_get && !((c.is(n, "SET") || c.is(n, "INCRBY")) && left >= 3))
      throw refusal::syntax();
    const field_type type(c[n + 1]);
    const auto offset = bit_offset(c[n + 2], type.width);
    all.push_back({capital(c[n][0]), type, offset, is_get ? 0 : c.integer(n + 3), how});
    n += is_get ? 3 : 4;
  }
  return all;
}

void bitfield(call& c) {
  const auto operations = field_operations(c);
  auto value = c.change<std::string>(c[1]);
  // As in Redis, the string is extended even if an overflow later prevents the write.
  std::size_t size = 0;
  for (const auto& o : operations)
    if (o.kind != 'G')
      size = std::max(size, (o.offset + o.type.width + 7) / 8);
  c.budget().grow(value->size(), size);
  if (size > value->size())
    extend_string(value.change(), size);
  c.out.array(operations.size());
  for (const auto& o : operations) {
    const auto old = o.type.read(*value, o.offset);
    const auto fresh = o.kind == 'G' ? old : o.result(old);
    if (o.kind != 'G' && fresh)
      o.type.write(value.change(), o.offset, *fresh);
    if (fresh)
      c.out.integer(o.kind == 'S' ? old : *fresh);
    else
      c.out.null();
  }
}

void bitfield_ro(call& c) {
  const auto operations = field_operations(c);
  for (const auto& o : operations)
    if (o.kind != 'G')
      throw refusal{"ERR BITFIELD_RO only supports the GET subcommand"};
  const auto bytes = string_of(c, c[1]);
  c.out.array(operations.size());
  for (const auto& o : operations)
    c.out.integer(o.type.read(bytes, o.offset));
}

constexpr key_places first{1, 1, 1};

constexpr command_info rows[] = {
    {"BITCOUNT", -2, access::reads, first, "bitmap", "key [start end [BYTE | BIT]]",
     "Counts the bits that are set.", bitcount, false, true},
    {"BITFIELD", -2, access::writes, first, "bitmap",
     "key [GET encoding offset | OVERFLOW <WRAP | SAT | FAIL> | SET encoding offset value | INCRBY encoding "
     "offset "
     "increment ...]",
     "Reads and modifies integer fields of any bit width in a string.", bitfield},
    {"BITFIELD_RO", -2, access::reads, first, "bitmap", "key [GET encoding offset ...]",
     "Reads integer fields of any bit width from a string.", bitfield_ro},
    {"BITOP",
     -4,
     access::writes,
     {2, -1, 1},
     "bitmap",
     "<AND | OR | XOR | NOT> destkey key [key ...]",
     "Stores the bitwise AND, OR, XOR or NOT of strings.",
     bitop,
     false,
     true},
    {"BITPOS", -3, access::reads, first, "bitmap", "key bit [start [end [BYTE | BIT]]]",
     "Returns the position of the first 1 or 0 bit.", bitpos, false, true},
    {"GETBIT", 3, access::reads, first, "bitmap", "key offset", "Returns the bit at an offset.", getbit},
    {"SETBIT", 4, access::writes, first, "bitmap", "key offset value",
     "Sets a bit and returns its previous value.", setbit},
};

} // namespace

} // namespace troupe::kv::bitmaps

namespace troupe::kv {
std::span<const command_info> bitmap_commands() { return bitmaps::rows; }
} // namespace troupe::kv
