#pragma once
// Cursor iteration shared by SCAN, HSCAN, SSCAN and ZSCAN.

#include "server/store/execution/command_context.hpp"

namespace troupe::store {

struct scan_options {
  std::uint64_t cursor = 0;
  std::int64_t count = 10;
  std::optional<std::string_view> pattern;
  std::optional<std::string_view> type; ///< SCAN only
  bool omits_values = false;            ///< NOVALUES of HSCAN, NOSCORES of ZSCAN

  /// @param first  the position of the cursor argument
  scan_options(const command_context& ctx, std::size_t first);
  /// Parses the options after the cursor.
  void parse_options(const command_context& ctx, std::size_t first);

  bool matches(command_context& ctx, std::string_view name) const {
    ctx.meter().poll();
    return !pattern || ctx.matches(*pattern, name);
  }
};

/// A cursor is a prefix of a hash. It is below 2^53, so that Lua and JavaScript clients do not round it.
inline constexpr unsigned cursor_bits = 53;
/// A scan returns only multiples of this. They have at most the 14 significant digits that Lua prints.
inline constexpr std::uint64_t cursor_step = 100;

/// Calls `callback` with the next batch of entries. Returns the cursor at which to resume, or 0 at the end.
/// An entry that exists throughout the scan is visited exactly once.
/// Entries with equal cursors are in the same batch.
/// @param exists  returns false for entries to skip
template <class Container, class Exists, class F>
std::uint64_t scan(const Container& collection, const scan_options& options, Exists exists, F callback) {
  constexpr unsigned dropped_bits = hash_bits - cursor_bits;
  if (options.cursor >> cursor_bits != 0)
    return 0;
  std::int64_t seen = 0;
  std::uint64_t last_cursor = 0;
  for (auto next = collection.lower_bound(hashed_key_view(options.cursor << dropped_bits));
       next != collection.end(); ++next) {
    if (!exists(*next))
      continue;
    const auto position = next->key.hash >> dropped_bits;
    const auto cursor = position - position % cursor_step;
    if (seen >= options.count && cursor != last_cursor)
      return cursor;
    last_cursor = cursor;
    ++seen;
    callback(*next);
  }
  return 0;
}

/// Replies with `[cursor, [element ...]]`.
void reply_scan(command_context& ctx, std::uint64_t cursor, const std::vector<std::string_view>& found);

inline std::string_view member_name(const hash::entry& entry) { return entry.field; }
inline std::string_view member_name(std::string_view member) { return member; }
inline std::string_view member_name(const scored_member& element) { return element.member; }

inline bool is_live(const hash::entry& entry, wall_time now) { return entry.expires_at > now; }
inline bool is_live(const auto&, wall_time) { return true; }

/// Implements HSCAN, SSCAN and ZSCAN. `add` appends a member's reply elements to the result. As in Redis, a
/// packed collection is returned whole, regardless of the cursor and COUNT.
template <class T, class F>
void scan_members(command_context& ctx, F add) {
  scan_options options(ctx, 2);
  const auto* const collection = ctx.find<T>(ctx[1]);
  std::vector<std::string_view> found;
  if (!collection)
    return reply_scan(ctx, 0, found);
  options.parse_options(ctx, 3);
  const auto visit = [&](const auto& member) {
    if (!options.matches(ctx, member_name(member)))
      return;
    if (options.omits_values)
      found.push_back(member_name(member));
    else
      add(found, member);
  };
  std::uint64_t cursor = 0;
  if (const auto* const index = collection->scan_index()) {
    const auto exists = [&](const auto& stored) { return is_live(collection->entry_of(stored), ctx.now()); };
    cursor = scan(*index, options, exists, [&](const auto& stored) { visit(collection->entry_of(stored)); });
  } else {
    collection->for_each(visit);
  }
  reply_scan(ctx, cursor, found);
}

} // namespace troupe::store
