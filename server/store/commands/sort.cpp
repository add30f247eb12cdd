// SORT and SORT_RO: sort a collection numerically, lexicographically, or by the values of other keys.

#include "server/store/acl/user.hpp"
#include "server/store/commands/arguments.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/keyspace_state.hpp"
#include "server/store/text/numbers.hpp"

#include <bit>
#include <cmath>
#include <map>

namespace troupe::store::sort_command {

namespace {

/// The keys that a pattern reads are not known in advance.
void require_all_keys(const command_context& ctx, const std::string& option) {
  const auto args = ctx.args_from(0);
  if (ctx.restricted_user() &&
      !can_read_any_key(*ctx.restricted_user(), *find_command(args), args, ctx.acl_steps_left()))
    throw command_error{"ERR " + option + " option of SORT denied due to insufficient ACL permissions."};
}

/// They may also be in any slot.
void refuse_pattern_in_shard(const command_context& ctx, const std::string& option) {
  if (ctx.state().shard)
    throw command_error{"ERR " + option + " option of SORT denied in Cluster mode."};
}

struct sort_options {
  bool is_descending = false;
  bool is_alpha = false;
  std::int64_t offset = 0;
  std::int64_t limit = -1; ///< negative means unlimited
  std::optional<std::string_view> by_pattern;
  std::vector<std::string_view> get_patterns;
  std::optional<std::string_view> destination;

  sort_options(const command_context& ctx, bool may_store) {
    for (option_cursor args(ctx, 2); !args.at_end();) {
      if (args.accept("ASC")) {
        is_descending = false;
      } else if (args.accept("LIMIT", 2)) {
        offset = args.take_integer();
        limit = args.take_integer();
      } else if (may_store && args.accept("STORE", 1)) {
        destination = args.take_text();
      } else if (args.accept("BY", 1)) {
        by_pattern = args.take_text();
      } else if (args.accept("GET", 1)) {
        get_patterns.push_back(args.take_text());
      } else if (!args.accept_flag("DESC", is_descending) && !args.accept_flag("ALPHA", is_alpha)) {
        throw command_error::syntax();
      }
    }
    if (by_pattern && !is_unsorted()) {
      refuse_pattern_in_shard(ctx, "BY");
      require_all_keys(ctx, "BY");
    }
    if (std::ranges::any_of(get_patterns, [](std::string_view pattern) { return pattern != "#"; }))
      refuse_pattern_in_shard(ctx, "GET");
    if (!get_patterns.empty())
      require_all_keys(ctx, "GET");
  }
  /// A BY pattern without `*` is constant, which disables sorting.
  bool is_unsorted() const { return by_pattern && by_pattern->find('*') == std::string_view::npos; }
};

std::vector<std::string_view> collect_elements(const command_context& ctx,
                                               const std::optional<item_view>& stored) {
  std::vector<std::string_view> result;
  if (!stored)
    return result;
  constexpr std::size_t bytes_per_element = 88; // includes the temporary vectors used for sorting
  const auto size = store::element_count(stored->value);
  ctx.meter().announce(size * bytes_per_element);
  result.reserve(size);
  if (const auto* const elements = stored->value.as<list>())
    result.assign(elements->begin(), elements->end());
  else if (const auto* const set_value = stored->value.as<set>())
    set_value->for_each([&](std::string_view member) { result.push_back(member); });
  else if (const auto* const zset = stored->value.as<sorted_set>())
    zset->for_each([&](const scored_member& element) { result.push_back(element.member); });
  else
    throw command_error::wrong_type();
  return result;
}

/// Gives contiguous views of stored strings, by copying those that have several pages.
class string_copies {
 public:
  /// Valid as long as this object and the string are.
  std::string_view view(meter& usage, byte_view str) {
    if (str.page_count() == 0)
      return str.first_page();
    auto& copy = copies_[str.owner()];
    if (copy.empty()) {
      usage.announce(str.size());
      copy = str.substr(0);
    }
    return copy;
  }

 private:
  std::map<const byte_string*, std::string> copies_;
};

/// Substitutes the element for `*` in a pattern such as `weight_*` or `user_*->name`, and looks up that key
/// or hash field. `#` yields the element itself.
std::optional<std::string_view> lookup_by_pattern(const command_context& ctx, std::string_view pattern,
                                                  std::string_view element, string_copies& copies) {
  ctx.meter().poll();
  if (pattern == "#")
    return element;
  const auto star = pattern.find('*');
  if (star == std::string_view::npos)
    return {};
  const auto arrow = pattern.find("->", star);
  const bool has_field = arrow != std::string_view::npos && arrow + 2 < pattern.size();
  const auto key_end = has_field ? arrow : pattern.size();
  std::string key(pattern.substr(0, star));
  (key += element) += pattern.substr(star + 1, key_end - star - 1);
  const auto stored = ctx.db().find(key);
  if (!stored)
    return {};
  if (!has_field) {
    const auto str = stored->value.as<byte_string>();
    return str ? std::optional(copies.view(ctx.meter(), *str)) : std::nullopt;
  }
  const auto* const fields = stored->value.as<hash>();
  if (!fields)
    return {};
  return fields->find(pattern.substr(arrow + 2), ctx.now());
}

/// An element and its sort key.
struct sort_entry {
  std::string_view element;
  std::optional<std::string_view> text;
  double number = 0;
};

void sort(const command_context& ctx, const sort_options& options, std::vector<std::string_view>& elements) {
  std::vector<sort_entry> entries;
  entries.reserve(elements.size());
  string_copies copies;
  for (const auto element : elements) {
    sort_entry entry{
        element, options.by_pattern ? lookup_by_pattern(ctx, *options.by_pattern, element, copies) : element};
    ctx.meter().poll();
    if (!options.is_alpha && entry.text) {
      const auto number = parse_double_lenient(*entry.text);
      const bool is_too_large =
          number && std::isinf(*number) && entry.text->find_first_of("0123456789") != entry.text->npos;
      if (!number || is_too_large)
        throw command_error{"ERR One or more scores can't be converted into double"};
      entry.number = *number;
    }
    entries.push_back(entry);
  }
  std::stable_sort(entries.begin(), entries.end(), [&](const sort_entry& x, const sort_entry& y) {
    ctx.meter().poll();
    const auto& [a, b] = options.is_descending ? std::tie(y, x) : std::tie(x, y);
    if (options.is_alpha)
      return a.text < b.text;
    return a.number != b.number ? a.number < b.number : a.element < b.element;
  });
  for (std::size_t n = 0; n < entries.size(); ++n)
    elements[n] = entries[n].element;
}

/// Replies with, or stores, the elements or the results of their GET patterns.
void emit(command_context& ctx, const sort_options& options, arg_span elements) {
  list stored;
  const auto add = [&](std::optional<std::string_view> found) {
    if (!options.destination)
      return found ? ctx.out.bulk(*found) : ctx.out.null();
    const auto bytes = found.value_or("");
    ctx.meter().poll();
    ctx.meter().announce(bytes.size());
    stored.insert(stored.size(), bytes);
  };
  if (!options.destination)
    ctx.out.array(elements.size() * std::max<std::size_t>(options.get_patterns.size(), 1));
  for (const auto element : elements) {
    if (options.get_patterns.empty())
      add(element);
    for (const auto pattern : options.get_patterns) {
      string_copies copies;
      add(lookup_by_pattern(ctx, pattern, element, copies));
    }
  }
  if (options.destination)
    store_result(ctx, *options.destination, std::move(stored));
}

void sort(command_context& ctx, bool may_store) {
  sort_options options(ctx, may_store);
  const auto stored = ctx.db().find(ctx[1]);
  auto elements = collect_elements(ctx, stored);
  if (options.is_unsorted() && stored && stored->value.as<set>() &&
      (options.destination || ctx.is_in_script())) {
    // Sets are unordered. As in Redis, sort them lexicographically if the result is stored or used by a
    // script.
    options.by_pattern.reset();
    options.is_alpha = true;
  }
  if (!options.is_unsorted())
    sort(ctx, options, elements);
  else if (options.is_descending)
    std::reverse(elements.begin(), elements.end());

  const auto size = static_cast<std::int64_t>(elements.size());
  const auto begin = std::clamp<std::int64_t>(options.offset, 0, size);
  const auto end = options.limit < 0 ? size : begin + std::min(options.limit, size - begin);
  emit(ctx, options,
       arg_span(elements).subspan(static_cast<std::size_t>(begin), static_cast<std::size_t>(end - begin)));
}
void sort(command_context& ctx) { sort(ctx, true); }
void sort_ro(command_context& ctx) { sort(ctx, false); }

/// The keys that BY and GET read depend on the data, so they cannot be reported.
std::vector<key_reference> find_sort_ro_key(arg_span) { return {{1, key_flag::RO | key_flag::access}}; }

/// Adds the value of the last STORE option.
std::vector<key_reference> find_sort_keys(arg_span args) {
  auto references = find_sort_ro_key(args);
  for (std::size_t n = 2; n + 1 < args.size(); ++n) {
    if (equals_ignore_case(args[n], "STORE")) {
      references.resize(1);
      references.push_back({++n, key_flag::OW | key_flag::update});
    } else if (equals_ignore_case(args[n], "BY") || equals_ignore_case(args[n], "GET")) {
      ++n;
    } else if (equals_ignore_case(args[n], "LIMIT")) {
      n += 2;
    }
  }
  return references;
}

using enum command_flag;
using enum key_flag;

constexpr command_info command_defs[] = {
    {"SORT", -2, sort, write | denyoom,
     key_at(1, RO | access) + unknown_keys(RO | access) + unknown_keys(OW | update), "generic",
     "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA] [STORE "
     "destination]",
     "Sorts the elements of a list, set or sorted set, and returns or stores them.",
     acl::set | acl::sortedset | acl::list | acl::dangerous, find_sort_keys},
    {"SORT_RO", -2, sort_ro, readonly | follows_patterns, key_at(1, RO | access) + unknown_keys(RO | access),
     "generic", "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]",
     "Sorts the elements of a list, set or sorted set.",
     acl::set | acl::sortedset | acl::list | acl::dangerous, find_sort_ro_key},
};

} // namespace

} // namespace troupe::store::sort_command

namespace troupe::store {
std::span<const command_info> sort_commands() { return sort_command::command_defs; }
} // namespace troupe::store
