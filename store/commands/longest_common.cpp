// LCS: the longest common subsequence of two strings.

#include "store/commands/strings.hpp"
#include "store/lua/meter.hpp"

#include <algorithm>
#include <vector>

namespace troupe::kv {

namespace {

struct lcs_options {
  bool wants_length = false;
  bool wants_places = false;
  bool wants_match_lengths = false;
  std::size_t shortest_match = 0;

  explicit lcs_options(const call& c) {
    for (std::size_t n = 3; n < c.size(); ++n) {
      if (c.is(n, "LEN")) {
        wants_length = true;
      } else if (c.is(n, "IDX")) {
        wants_places = true;
      } else if (c.is(n, "WITHMATCHLEN")) {
        wants_match_lengths = true;
      } else if (c.is(n, "MINMATCHLEN") && n + 1 < c.size()) {
        shortest_match = static_cast<std::size_t>(std::max<std::int64_t>(c.integer(++n), 0));
      } else {
        throw refusal::syntax();
      }
    }
    if (wants_length && wants_places)
      throw refusal{"ERR If you want both the length and indexes, please just use IDX."};
  }
};

/// A contiguous match of `size` bytes, with its offset in each string.
struct common_part {
  std::size_t a;
  std::size_t b;
  std::size_t size;
};

/// The dynamic programming table: the LCS length for each pair of prefixes.
class length_table {
 public:
  length_table(std::string_view a, std::string_view b, budget& allowance) : width_(b.size() + 1) {
    const auto cells = (a.size() + 1) * width_;
    if (cells > longest_string / sizeof(std::uint32_t))
      throw refusal{"ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len"};
    allowance.require_memory(cells * sizeof(std::uint32_t));
    allowance.spend(cells);
    lengths_.resize(cells);
    for (std::size_t i = 1; i <= a.size(); ++i)
      for (std::size_t j = 1; j <= b.size(); ++j)
        lengths_[i * width_ + j] =
            a[i - 1] == b[j - 1] ? at(i - 1, j - 1) + 1 : std::max(at(i - 1, j), at(i, j - 1));
  }
  std::uint32_t at(std::size_t i, std::size_t j) const { return lengths_[i * width_ + j]; }

 private:
  std::size_t width_;
  std::vector<std::uint32_t> lengths_;
};

/// Backtracks through the table, so the last match comes first.
std::vector<common_part> common_parts(std::string_view a, std::string_view b, const length_table& lengths) {
  std::vector<common_part> parts;
  bool goes_on = false;
  for (auto i = a.size(), j = b.size(); i > 0 && j > 0;) {
    if (a[i - 1] == b[j - 1]) {
      --i;
      --j;
      if (goes_on)
        parts.back() = {i, j, parts.back().size + 1};
      else
        parts.push_back({i, j, 1});
      goes_on = true;
    } else {
      lengths.at(i - 1, j) > lengths.at(i, j - 1) ? --i : --j;
      goes_on = false;
    }
  }
  return parts;
}

void answer_range(reply& out, std::size_t begin, std::size_t size) {
  out.array(2);
  out.integer(static_cast<std::int64_t>(begin));
  out.integer(static_cast<std::int64_t>(begin + size - 1));
}

std::string_view string_of(const call& c, std::string_view key) {
  const auto* const i = c.db().find(key);
  if (!i)
    return {};
  const auto* const s = i->value.as<std::string>();
  if (!s)
    throw refusal{"ERR The specified keys must contain string values"};
  return *s;
}

} // namespace

void lcs(call& c) {
  const auto a = string_of(c, c[1]);
  const auto b = string_of(c, c[2]);
  const lcs_options options(c);
  const length_table lengths(a, b, c.budget());
  script::charge(a.size() * b.size());
  const auto length = lengths.at(a.size(), b.size());
  if (options.wants_length) {
    c.out.integer(length);
    return;
  }
  auto parts = common_parts(a, b, lengths);
  if (!options.wants_places) {
    std::string whole;
    for (auto part = parts.rbegin(); part != parts.rend(); ++part)
      whole += a.substr(part->a, part->size);
    c.out.text(whole);
    return;
  }
  std::erase_if(parts, [&](const common_part& p) { return p.size < options.shortest_match; });
  c.out.map(2);
  c.out.text("matches");
  c.out.array(parts.size());
  for (const auto& part : parts) {
    c.out.array(options.wants_match_lengths ? 3 : 2);
    answer_range(c.out, part.a, part.size);
    answer_range(c.out, part.b, part.size);
    if (options.wants_match_lengths)
      c.out.integer(static_cast<std::int64_t>(part.size));
  }
  c.out.text("len");
  c.out.integer(length);
}

} // namespace troupe::kv
