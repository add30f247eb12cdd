#pragma once
// Arguments that several data types understand alike.

#include "store/call.hpp"

namespace troupe::kv {

/// From `begin` up to, but not with, `end`.
struct range {
  std::size_t begin = 0;
  std::size_t end = 0;
  std::size_t size() const { return end - begin; }
};

/// What `start` and `stop` mean: both are in the range, and count from the end if they are negative.
range rank_range(std::int64_t start, std::int64_t stop, std::size_t size);

/// The same for the bytes of a string: an end before the first byte means the first.
range byte_range(std::int64_t start, std::int64_t end, std::size_t size);

/// The nth word, from 1 on. `name` is in the refusal.
std::size_t positive(const call& c, std::size_t n, std::string_view name);
/// The nth word, from 0 on. `name` is in the refusal.
std::size_t not_negative(const call& c, std::size_t n, std::string_view name);

/// `numkeys key [key ...] SIDE [COUNT count]`, as in LMPOP and ZMPOP.
struct several_keys {
  word_span keys;
  std::size_t end; ///< the place of what follows them

  /// @param n  the place of `numkeys`
  several_keys(const call& c, std::size_t n);
  /// What stands behind SIDE; 1 if nothing does.
  std::size_t count(const call& c) const;
};

/// Puts a collection in place of what the key holds, and answers with its size. An empty one only removes the
/// key.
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
