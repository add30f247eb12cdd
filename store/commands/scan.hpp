#pragma once
// Cursor iteration shared by SCAN, HSCAN, SSCAN and ZSCAN.

#include "store/command_context.hpp"

namespace troupe::store {

struct scan_options {
  std::uint64_t cursor = 0;
  std::int64_t count = 10;
  std::optional<std::string_view> pattern;
  std::optional<std::string_view> type; ///< SCAN only

  /// @param first  the position of the cursor argument
  scan_options(const command_context& ctx, std::size_t first);
  /// Parses the options after the cursor.
  void parse_options(const command_context& ctx, std::size_t first, bool allows_type);

  bool matches(command_context& ctx, std::string_view name) const {
    ctx.budget().charge_steps(1);
    return !pattern || ctx.matches(*pattern, name);
  }
};

/// Calls `callback` with the next batch of entries. Returns the next cursor: the hash at which to resume, or
/// 0 at the end. An entry that exists throughout the scan is visited exactly once. Entries with equal hashes
/// are in the same batch.
/// @param exists  returns false for entries to skip
template <class Container, class Exists, class F>
std::uint64_t scan(const Container& collection, const scan_options& options, Exists exists, F callback) {
  std::int64_t seen = 0;
  std::uint64_t last_hash = 0;
  for (auto next = collection.lower_bound(hashed_key_view(options.cursor)); next != collection.end();
       ++next) {
    if (!exists(*next))
      continue;
    if (seen >= options.count && next->key.hash != last_hash)
      return next->key.hash;
    last_hash = next->key.hash;
    ++seen;
    callback(*next);
  }
  return 0;
}

/// Replies with `[cursor, [element ...]]`.
void reply_scan(command_context& ctx, std::uint64_t cursor, const std::vector<std::string_view>& found);

/// Implements HSCAN, SSCAN and ZSCAN. `add` appends a member's reply elements to the result.
template <class T, class F>
void scan_members(command_context& ctx, F add) {
  scan_options options(ctx, 2);
  const auto* const collection = ctx.find<T>(ctx[1]);
  std::vector<std::string_view> found;
  std::uint64_t cursor = 0;
  if (collection) {
    options.parse_options(ctx, 3, false);
    const auto exists = [](const auto&) { return true; };
    cursor = scan(scan_index(*collection), options, exists, [&](const auto& member) {
      if (options.matches(ctx, member.key.view()))
        add(found, member);
    });
  }
  reply_scan(ctx, cursor, found);
}

} // namespace troupe::store
