#pragma once
// Argument parsing shared by several data types.

#include "server/store/dispatch/command_context.hpp"

namespace troupe::store {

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
std::size_t positive_arg(const command_context& ctx, std::size_t index, std::string_view name);
/// Parses an argument as an integer >= 0, or throws a `command_error` that mentions `name`.
std::size_t non_negative_arg(const command_context& ctx, std::size_t index, std::string_view name);
/// Parses an argument as an integer other than INT64_MIN.
std::int64_t negatable_arg(const command_context& ctx, std::size_t index);

/// `numkeys key [key ...] SIDE [COUNT count]`, as in LMPOP and ZMPOP.
struct multi_pop_args {
  arg_span keys;
  std::size_t end; ///< the position of SIDE, which follows the keys

  /// @param index  the position of `numkeys`
  multi_pop_args(const command_context& ctx, std::size_t index);
  /// Parses the COUNT option. The default is 1.
  std::size_t count(const command_context& ctx) const;
};

/// For `cheap`: `key [count]`, as in LPOP.
std::size_t elements_of_pop(arg_span args);
/// For `cheap`: a command that ends with `[COUNT count]`, as LMPOP does.
std::size_t elements_of_multi_pop(arg_span args);

/// Overwrites the key with a collection and replies with its size. An empty collection deletes the key.
template <class Collection>
void store_result(command_context& ctx, std::string_view key, Collection result) {
  ctx.out.integer(static_cast<std::int64_t>(result.size()));
  if (result.size() == 0)
    ctx.db().erase(key);
  else
    ctx.db().put(key, std::move(result));
}

} // namespace troupe::store
