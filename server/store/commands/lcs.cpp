// LCS: the longest common subsequence of two strings.

#include "server/store/commands/arguments.hpp"
#include "server/store/commands/strings.hpp"

#include <algorithm>
#include <vector>

namespace troupe::store {

namespace {

struct lcs_options {
  bool length_only = false;
  bool with_indexes = false;
  bool with_match_lengths = false;
  std::size_t min_match_length = 0;

  explicit lcs_options(const command_context& ctx) {
    for (option_cursor args(ctx, 3); !args.at_end();) {
      if (args.accept("MINMATCHLEN", 1))
        min_match_length = static_cast<std::size_t>(std::max<std::int64_t>(args.take_integer(), 0));
      else if (!args.accept_flag("LEN", length_only) && !args.accept_flag("IDX", with_indexes) &&
               !args.accept_flag("WITHMATCHLEN", with_match_lengths))
        throw command_error::syntax();
    }
    if (length_only && with_indexes)
      throw command_error{"ERR If you want both the length and indexes, please just use IDX."};
  }
};

/// A contiguous match of `size` bytes, with its offset in each string.
struct lcs_match {
  std::size_t left_offset;
  std::size_t right_offset;
  std::size_t size;
};

/// The dynamic programming table: the LCS length for each pair of prefixes.
class lcs_table {
 public:
  /// Throws `command_error` if the strings are too long.
  static std::size_t cells_for(std::size_t left_size, std::size_t right_size) {
    const auto cells = (left_size + 1) * (right_size + 1);
    if (cells > max_string_bytes / sizeof(std::uint32_t))
      throw command_error{"ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len"};
    return cells;
  }

  lcs_table(std::string_view left, std::string_view right, meter& usage) : width_(right.size() + 1) {
    lengths_.resize(cells_for(left.size(), right.size()));
    for (std::size_t i = 1; i <= left.size(); ++i) {
      usage.poll();
      for (std::size_t j = 1; j <= right.size(); ++j)
        lengths_[i * width_ + j] =
            left[i - 1] == right[j - 1] ? at(i - 1, j - 1) + 1 : std::max(at(i - 1, j), at(i, j - 1));
    }
  }
  std::uint32_t at(std::size_t i, std::size_t j) const { return lengths_[i * width_ + j]; }

 private:
  std::size_t width_;
  std::vector<std::uint32_t> lengths_;
};

/// Backtracks through the table, so the last match comes first.
std::vector<lcs_match> lcs_matches(std::string_view left, std::string_view right, const lcs_table& lengths) {
  std::vector<lcs_match> matches;
  bool in_match = false;
  for (auto i = left.size(), j = right.size(); i > 0 && j > 0;) {
    if (left[i - 1] == right[j - 1]) {
      --i;
      --j;
      if (in_match)
        matches.back() = {i, j, matches.back().size + 1};
      else
        matches.push_back({i, j, 1});
      in_match = true;
    } else {
      lengths.at(i - 1, j) > lengths.at(i, j - 1) ? --i : --j;
      in_match = false;
    }
  }
  return matches;
}

void reply_range(reply& out, std::size_t begin, std::size_t size) {
  out.array(2);
  out.integer(static_cast<std::int64_t>(begin));
  out.integer(static_cast<std::int64_t>(begin + size - 1));
}

byte_view lookup_string(const command_context& ctx, std::string_view key) {
  const auto stored = ctx.db().find(key);
  if (!stored)
    return {};
  const auto str = stored->value.as<byte_string>();
  if (!str)
    throw command_error{"ERR The specified keys must contain string values"};
  return *str;
}

} // namespace

void lcs(command_context& ctx) {
  const auto stored_left = lookup_string(ctx, ctx[1]);
  const auto stored_right = lookup_string(ctx, ctx[2]);
  const lcs_options options(ctx);
  const auto cells = lcs_table::cells_for(stored_left.size(), stored_right.size());
  ctx.meter().announce(cells * sizeof(std::uint32_t) + stored_left.size() + stored_right.size());
  const auto left = stored_left.substr(0);
  const auto right = stored_right.substr(0);
  const lcs_table lengths(left, right, ctx.meter());
  const auto length = lengths.at(left.size(), right.size());
  if (options.length_only) {
    ctx.out.integer(length);
    return;
  }
  auto matches = lcs_matches(left, right, lengths);
  if (!options.with_indexes) {
    std::string subsequence;
    for (auto match = matches.rbegin(); match != matches.rend(); ++match)
      subsequence.append(left, match->left_offset, match->size);
    ctx.out.bulk(subsequence);
    return;
  }
  std::erase_if(matches, [&](const lcs_match& match) { return match.size < options.min_match_length; });
  ctx.out.map(2);
  ctx.out.bulk("matches");
  ctx.out.array(matches.size());
  for (const auto& match : matches) {
    ctx.out.array(options.with_match_lengths ? 3 : 2);
    reply_range(ctx.out, match.left_offset, match.size);
    reply_range(ctx.out, match.right_offset, match.size);
    if (options.with_match_lengths)
      ctx.out.integer(static_cast<std::int64_t>(match.size));
  }
  ctx.out.bulk("len");
  ctx.out.integer(length);
}

} // namespace troupe::store
