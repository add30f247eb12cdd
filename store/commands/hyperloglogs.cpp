// HyperLogLog commands: cardinality estimates with about 1 % error in at most 12 KB.
//
// An element's hash selects one of 16384 registers, which stores the longest run of zeros seen in the
// remaining hash bits. The hash function and the encoding match Redis, so values can be copied in both
// directions.

#include "store/call.hpp"
#include "store/commands.hpp"
#include "store/portable_numbers.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>

namespace troupe::kv::hyperloglogs {

namespace {

constexpr std::size_t registers = 16384;
constexpr unsigned index_bits = 14;
constexpr unsigned longest_run = 64 - index_bits + 1;
constexpr std::size_t bits_of_register = 6;

/// The header holds the magic, the encoding and Redis's cached cardinality, whose top bit marks it as stale.
constexpr std::string_view magic = "HYLL";
constexpr std::size_t header_size = 16;
constexpr std::size_t place_of_encoding = 4;
constexpr char dense = 0;
constexpr char sparse = 1;
constexpr std::size_t dense_size = header_size + registers * bits_of_register / 8;
/// The Redis default for `hll-sparse-max-bytes`.
constexpr std::size_t longest_sparse = 3000;

using runs = std::array<unsigned char, registers>;

std::string header(char encoding) {
  std::string bytes(magic);
  bytes.resize(header_size);
  bytes[place_of_encoding] = encoding;
  bytes.back() = '\x80';
  return bytes;
}

// ---- Dense encoding: six bits per register, least significant bit first

unsigned dense_run(std::string_view bytes, std::size_t index) {
  const auto bit = index * bits_of_register;
  const auto* const at = bytes.data() + header_size + bit / 8;
  const auto low = static_cast<unsigned char>(at[0]);
  const auto high = bit % 8 > 2 ? static_cast<unsigned char>(at[1]) : 0;
  return (low | high << 8) >> bit % 8 & 63;
}

void set_dense_run(std::string& bytes, std::size_t index, unsigned run) {
  const auto bit = index * bits_of_register;
  auto* const at = bytes.data() + header_size + bit / 8;
  const auto set = [&](char& byte, unsigned mask, unsigned value) {
    byte = static_cast<char>((static_cast<unsigned char>(byte) & ~mask) | value);
  };
  set(at[0], 63U << bit % 8 & 0xFF, run << bit % 8 & 0xFF);
  if (bit % 8 > 2)
    set(at[1], 63U >> (8 - bit % 8), run >> (8 - bit % 8));
}

std::string dense_bytes(const runs& all) {
  auto bytes = header(dense);
  bytes.resize(dense_size);
  for (std::size_t n = 0; n < registers; ++n)
    set_dense_run(bytes, n, all[n]);
  return bytes;
}

// ---- Sparse encoding: run-length opcodes
//
//   00nnnnnn            n + 1 registers with 0
//   01nnnnnn nnnnnnnn   the same, with a 14-bit length
//   1vvvvvnn            n + 1 registers with v + 1

constexpr unsigned most_in_sparse = 32;

refusal damaged() { return {"INVALIDOBJ Corrupted HLL object detected"}; }

runs read_sparse(std::string_view bytes) {
  runs all{};
  std::size_t index = 0;
  for (auto n = header_size; n < bytes.size(); ++n) {
    const auto code = static_cast<unsigned char>(bytes[n]);
    std::size_t count = (code & 0x3F) + 1U;
    unsigned run = 0;
    if ((code & 0x80) != 0) {
      count = (code & 3) + 1U;
      run = (code >> 2 & 31) + 1U;
    } else if ((code & 0x40) != 0) {
      if (++n == bytes.size())
        throw damaged();
      count = ((code & 0x3FU) << 8 | static_cast<unsigned char>(bytes[n])) + 1U;
    }
    if (count > registers - index)
      throw damaged();
    std::fill_n(all.begin() + static_cast<std::ptrdiff_t>(index), count, static_cast<unsigned char>(run));
    index += count;
  }
  if (index != registers)
    throw damaged();
  return all;
}

/// Stops early, with an incomplete result, once the size exceeds `max_sparse_bytes`.
std::string sparse_bytes(const runs& all) {
  auto bytes = header(sparse);
  for (std::size_t n = 0; n < registers && bytes.size() <= longest_sparse;) {
    const auto run = all[n];
    const auto most = run > 0 ? 4 : registers;
    std::size_t count = 1;
    while (count < most && n + count < registers && all[n + count] == run)
      ++count;
    n += count--;
    if (run > 0) {
      bytes += static_cast<char>(0x80 | (run - 1) << 2 | count);
    } else if (count < 64) {
      bytes += static_cast<char>(count);
    } else {
      bytes += static_cast<char>(0x40 | count >> 8);
      bytes += static_cast<char>(count);
    }
  }
  return bytes;
}

// ---- Both encodings

std::string bytes_of(const runs& all) {
  if (*std::max_element(all.begin(), all.end()) <= most_in_sparse)
    if (auto bytes = sparse_bytes(all); bytes.size() <= longest_sparse)
      return bytes;
  return dense_bytes(all);
}

bool is_dense(std::string_view bytes) { return bytes[place_of_encoding] == dense; }

/// Returns null if the key does not exist. Throws WRONGTYPE if the value is not a HyperLogLog.
const std::string* find(const call& c, std::string_view key) {
  const auto* const s = c.find<std::string>(key);
  if (s && (s->size() < header_size || !s->starts_with(magic) || (*s)[place_of_encoding] > sparse ||
            (*s)[place_of_encoding] < dense || (is_dense(*s) && s->size() != dense_size)))
    throw refusal{"WRONGTYPE Key is not a valid HyperLogLog string value."};
  return s;
}

runs read(std::string_view bytes) {
  if (!is_dense(bytes))
    return read_sparse(bytes);
  runs all;
  for (std::size_t n = 0; n < registers; ++n)
    all[n] = static_cast<unsigned char>(dense_run(bytes, n));
  return all;
}

/// The register-wise maximum over the keys.
runs merged(const call& c, word_span keys) {
  runs all{};
  for (const auto key : keys)
    if (const auto* const bytes = find(c, key)) {
      c.budget().visit(0, 2 * registers);
      const auto other = read(*bytes);
      for (std::size_t n = 0; n < registers; ++n)
        all[n] = std::max(all[n], other[n]);
    }
  return all;
}

// ---- Hashing

/// Austin Appleby's MurmurHash64A.
std::uint64_t murmur(std::string_view bytes) {
  constexpr std::uint64_t seed = 0xADC83B19;
  constexpr std::uint64_t factor = 0xC6A4A7935BD1E995;
  const auto mixed = [](std::uint64_t n) { return n ^ n >> 47; };
  std::uint64_t hash = seed ^ bytes.size() * factor;
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    std::uint64_t word = 0;
    std::memcpy(&word, bytes.data(), 8);
    hash = (hash ^ mixed(word * factor) * factor) * factor;
  }
  if (!bytes.empty()) {
    std::uint64_t rest = 0;
    std::memcpy(&rest, bytes.data(), bytes.size());
    hash = (hash ^ rest) * factor;
  }
  return mixed(mixed(hash) * factor);
}

struct place {
  std::size_t index;
  unsigned run;

  explicit place(std::string_view element) {
    const auto hash = murmur(element);
    index = hash % registers;
    run = std::min(static_cast<unsigned>(std::countr_zero(hash >> index_bits)) + 1, longest_run);
  }
};

// ---- Estimation: Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", 2017

/// The correction term for zero registers.
double sigma(double share) {
  if (share == 1)
    return INFINITY;
  double sum = share;
  double before = -1;
  for (double factor = 1; sum != before; factor *= 2) {
    share *= share;
    before = sum;
    sum += share * factor;
  }
  return sum;
}

/// The correction term for saturated registers.
double tau(double share) {
  if (share == 0 || share == 1)
    return 0;
  double sum = 1 - share;
  double before = -1;
  for (double factor = 0.5; sum != before; factor /= 2) {
    share = std::sqrt(share);
    before = sum;
    sum -= (1 - share) * (1 - share) * factor;
  }
  return sum / 3;
}

std::int64_t estimate(const runs& all) {
  std::array<unsigned, 64> counts{};
  for (const auto run : all)
    ++counts[run];
  constexpr double m = registers;
  double sum = m * tau((m - counts[longest_run]) / m);
  for (auto run = longest_run - 1; run >= 1; --run)
    sum = (sum + counts[run]) / 2;
  sum += m * sigma(counts[0] / m);
  return to_int64(std::round(m * m / (2 * std::log(2.0)) / sum));
}

// ---- Commands

void pfadd(call& c) {
  const auto* const found = find(c, c[1]);
  auto value = c.change<std::string>(c[1]);
  bool is_changed = !found;
  if (found && is_dense(*found)) {
    for (const auto element : c.from(2))
      if (const place p(element); dense_run(*value, p.index) < p.run) {
        set_dense_run(value.change(), p.index, p.run);
        is_changed = true;
      }
  } else {
    c.budget().visit(0, registers / 2);
    auto all = found ? read_sparse(*found) : runs{};
    for (const auto element : c.from(2))
      if (const place p(element); all[p.index] < p.run) {
        all[p.index] = static_cast<unsigned char>(p.run);
        is_changed = true;
      }
    if (is_changed)
      value.change() = bytes_of(all);
  }
  c.out.integer(is_changed);
}

void pfcount(call& c) { c.out.integer(estimate(merged(c, c.from(1)))); }

void pfmerge(call& c) {
  auto bytes = bytes_of(merged(c, c.from(1)));
  auto destination = c.change<std::string>(c[1]);
  c.budget().grow(destination->size(), bytes.size());
  destination.change() = std::move(bytes);
  c.out.ok();
}

constexpr command_info rows[] = {
    {"PFADD",
     -2,
     access::writes,
     {1, 1, 1},
     "hyperloglog",
     "key [element ...]",
     "Records elements in a HyperLogLog.",
     pfadd},
    {"PFCOUNT",
     -2,
     access::reads,
     {1, -1, 1},
     "hyperloglog",
     "key [key ...]",
     "Estimates the number of distinct elements across HyperLogLogs.",
     pfcount,
     false,
     true},
    {"PFMERGE",
     -2,
     access::writes,
     {1, -1, 1},
     "hyperloglog",
     "destkey [sourcekey ...]",
     "Merges HyperLogLogs into the destination.",
     pfmerge,
     false,
     true},
};

} // namespace

} // namespace troupe::kv::hyperloglogs

namespace troupe::kv {
std::span<const command_info> hyperloglog_commands() {
  static constexpr auto rows = since(3, hyperloglogs::rows);
  return rows;
}
} // namespace troupe::kv
