#pragma once
// Argument parsing shared by several data types.

#include "server/store/execution/command_context.hpp"
#include "server/store/precondition.hpp"

#include <utility>

namespace troupe::store {

/// The half-open range [begin, end).
struct range {
  std::size_t begin = 0;
  std::size_t end = 0;
  std::size_t size() const { return end - begin; }
};

/// Reads the options of a command from left to right. A caller tests its own conditions before `accept`,
/// because that consumes the keyword.
class option_cursor {
 public:
  option_cursor(const command_context& ctx, std::size_t first) : option_cursor(ctx, {first, ctx.size()}) {}
  option_cursor(const command_context& ctx, range options)
      : ctx_(ctx), next_(options.begin), end_(std::max(options.begin, options.end)) {}

  std::size_t position() const { return next_; }
  std::size_t remaining() const { return end_ - next_; }
  bool at_end() const { return next_ == end_; }

  /// Consumes the next argument if it is this keyword, and if at least that many values follow it.
  bool accept(std::string_view keyword, std::size_t values = 0) {
    const bool is_found = remaining() > values && ctx_.arg_is(next_, keyword);
    next_ += is_found ? 1 : 0;
    return is_found;
  }
  /// Like `accept`, and sets `flag` if it returns true.
  bool accept_flag(std::string_view keyword, bool& flag) { return accept(keyword) && (flag = true); }
  /// For options that may be repeated, but exclude each other. Also consumes the values.
  /// @param chosen  the position of the keyword that has been accepted last
  bool accept_one_of(std::optional<std::size_t>& chosen, std::initializer_list<std::string_view> keywords,
                     std::size_t values = 0);

  /// Consumes arguments that are known to exist, and returns the position of the first.
  std::size_t take(std::size_t count = 1) {
    expects(count <= remaining());
    return std::exchange(next_, next_ + count);
  }
  std::string_view take_text() { return ctx_[take()]; }
  std::int64_t take_integer() { return ctx_.integer_arg(take()); }

 private:
  const command_context& ctx_;
  std::size_t next_;
  std::size_t end_;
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

/// Throws `command_error` unless the payload of RESTORE has a known version and the right checksum.
void check_payload_footer(std::string_view payload);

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
