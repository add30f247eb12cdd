#pragma once
// Cursor iteration shared by SCAN, HSCAN, SSCAN and ZSCAN.

#include "store/call.hpp"
#include "store/lua/meter.hpp"

namespace troupe::kv {

struct scan_options {
  std::uint64_t cursor = 0;
  std::int64_t count = 10;
  std::optional<std::string_view> pattern;
  std::optional<std::string_view> type; ///< SCAN only

  /// @param first  the position of the cursor argument
  scan_options(const call& c, std::size_t first);
  /// Parses the options after the cursor.
  void read_rest(const call& c, std::size_t first, bool has_type);

  bool allow(call& c, std::string_view name) const {
    c.budget().spend(1);
    return !pattern || c.matches(*pattern, name);
  }
};

/// Calls `callback` with the next batch of entries. Returns the next cursor: the hash at which to resume, or
/// 0 at the end. An entry that exists throughout the scan is visited exactly once. Entries with equal hashes
/// are in the same batch.
/// @param exists  returns false for entries to skip
template <class Names, class Exists, class F>
std::uint64_t scan(const Names& all, const scan_options& options, Exists exists, F f) {
  std::int64_t seen = 0;
  std::uint64_t last = 0;
  for (auto next = all.lower_bound(name_view(options.cursor)); next != all.end(); ++next) {
    if (!exists(*next))
      continue;
    if (seen >= options.count && next->key.hash != last)
      return next->key.hash;
    last = next->key.hash;
    ++seen;
    script::charge(script::meter::for_entry);
    f(*next);
  }
  return 0;
}

/// Replies with `[cursor, [element ...]]`.
void answer_scan(call& c, std::uint64_t cursor, const std::vector<std::string_view>& found);

/// Implements HSCAN, SSCAN and ZSCAN. `add` appends a member's reply elements to the result.
template <class T, class F>
void scan_members(call& c, F add) {
  scan_options options(c, 2);
  const auto* const all = c.find<T>(c[1]);
  std::vector<std::string_view> found;
  std::uint64_t cursor = 0;
  if (all) {
    options.read_rest(c, 3, false);
    const auto exists = [](const auto&) { return true; };
    cursor = scan(by_name(*all), options, exists, [&](const auto& member) {
      if (options.allow(c, member.key.view()))
        add(found, member);
    });
  }
  answer_scan(c, cursor, found);
}

} // namespace troupe::kv
