#pragma once
// Argument parsing shared by several data types.

#include "store/call.hpp"

namespace troupe::kv {

/// The half-open range [begin, end).
struct range {
  std::size_t begin = 0;
  std::size_t end = 0;
  std::size_t size() const { return end - begin; }
};

/// Resolves the inclusive indexes `start` and `stop`, as in LRANGE. Negative indexes count from the end.
range rank_range(std::int64_t start, std::int64_t stop, std::size_t size);

/// Like `rank_range`, but an `end` before the start of the string is clamped to the first byte, as in
/// GETRANGE.
range byte_range(std::int64_t start, std::int64_t end, std::size_t size);

/// Parses an argument as an integer >= 1, or throws a `command_error` that mentions `name`.
std::size_t positive(const call& c, std::size_t n, std::string_view name);
/// Parses an argument as an integer >= 0, or throws a `command_error` that mentions `name`.
std::size_t not_negative(const call& c, std::size_t n, std::string_view name);

/// `numkeys key [key ...] SIDE [COUNT count]`, as in LMPOP and ZMPOP.
struct several_keys {
  word_span keys;
  std::size_t end; ///< the position of the argument after the keys

  /// @param index  the position of `numkeys`
  several_keys(const call& c, std::size_t n);
  /// Parses the COUNT option. The default is 1.
  std::size_t count(const call& c) const;
};

/// Overwrites the key with a collection and replies with its size. An empty collection deletes the key.
template <class Collection>
void store(call& c, std::string_view key, Collection all) {
  c.budget().allocate(all.bytes());
  c.out.integer(static_cast<std::int64_t>(all.size()));
  if (all.size() == 0)
    c.db().erase(key);
  else
    c.db().put(key, std::move(all));
}

} // namespace troupe::kv
