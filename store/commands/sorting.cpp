// SORT and SORT_RO: sort a collection numerically, lexicographically, or by the values of other keys.

#include "store/commands.hpp"
#include "store/commands/arguments.hpp"
#include "store/lua/meter.hpp"
#include "store/numbers.hpp"

#include <bit>
#include <cmath>

namespace troupe::kv::sorting {

namespace {

struct sort_options {
  bool is_descending = false;
  bool compares_texts = false;
  std::int64_t offset = 0;
  std::int64_t limit = -1; ///< negative means unlimited
  std::optional<std::string_view> by;
  std::vector<std::string_view> wanted;
  std::optional<std::string_view> destination;

  sort_options(const call& c, bool may_store) {
    for (std::size_t n = 2; n < c.size(); ++n) {
      const auto left = c.size() - n - 1;
      if (c.is(n, "ASC")) {
        is_descending = false;
      } else if (c.is(n, "DESC")) {
        is_descending = true;
      } else if (c.is(n, "ALPHA")) {
        compares_texts = true;
      } else if (c.is(n, "LIMIT") && left >= 2) {
        offset = c.integer(++n);
        limit = c.integer(++n);
      } else if (c.is(n, "STORE") && left >= 1 && may_store) {
        destination = c[++n];
      } else if (c.is(n, "BY") && left >= 1) {
        by = c[++n];
      } else if (c.is(n, "GET") && left >= 1) {
        wanted.push_back(c[++n]);
      } else {
        throw refusal::syntax();
      }
    }
  }
  /// A BY pattern without `*` is constant, which disables sorting.
  bool is_unsorted() const { return by && by->find('*') == std::string_view::npos; }
};

std::vector<std::string_view> elements_of(const call& c, std::string_view key) {
  std::vector<std::string_view> all;
  const auto* const i = c.db().find(key);
  if (!i)
    return all;
  constexpr std::size_t bytes_per_element = 88; // includes the temporary vectors used for sorting
  const auto size = kv::elements_of(i->value);
  c.budget().require_memory(size * bytes_per_element);
  c.budget().spend(size);
  all.reserve(size);
  if (const auto* const l = i->value.as<list>())
    for (const auto& element : l->all())
      all.push_back(element.value.view());
  else if (const auto* const s = i->value.as<set>())
    for (const auto& member : s->all())
      all.push_back(member.key.view());
  else if (const auto* const z = i->value.as<sorted_set>())
    for (const auto& member : z->ranks())
      all.push_back(member.key.member.view());
  else
    throw refusal::wrong_type();
  return all;
}

/// Substitutes the element for `*` in a pattern such as `weight_*` or `user_*->name`, and looks up that key
/// or hash field. `#` yields the element itself.
std::optional<std::string_view> look_up(const call& c, std::string_view pattern, std::string_view element) {
  c.budget().visit(1, pattern.size() + element.size());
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
  const auto* const i = c.db().find(key);
  if (!i)
    return {};
  if (!has_field) {
    const auto* const s = i->value.as<std::string>();
    return s ? std::optional<std::string_view>(*s) : std::nullopt;
  }
  const auto* const h = i->value.as<hash>();
  const auto* const value = h ? h->find(pattern.substr(arrow + 2)) : nullptr;
  return value ? std::optional(value->view()) : std::nullopt;
}

/// An element and its sort key.
struct weighed {
  std::string_view element;
  std::optional<std::string_view> text;
  double number = 0;
};

void sort(const call& c, const sort_options& options, std::vector<std::string_view>& elements) {
  std::vector<weighed> all;
  all.reserve(elements.size());
  // An estimate: the real number depends on the standard library.
  const auto comparisons = static_cast<std::uint64_t>(std::bit_width(elements.size()));
  for (const auto element : elements) {
    weighed w{element, options.by ? look_up(c, *options.by, element) : element};
    c.budget().spend(comparisons *
                     (2 + script::meter::for_bytes(element.size() + w.text.value_or("").size())));
    if (!options.compares_texts && w.text) {
      const auto number = parse_loose_number(*w.text);
      const bool is_too_large =
          number && std::isinf(*number) && w.text->find_first_of("0123456789") != w.text->npos;
      if (!number || is_too_large)
        throw refusal{"ERR One or more scores can't be converted into double"};
      w.number = *number;
    }
    all.push_back(w);
  }
  std::stable_sort(all.begin(), all.end(), [&](const weighed& x, const weighed& y) {
    const auto& [a, b] = options.is_descending ? std::tie(y, x) : std::tie(x, y);
    if (options.compares_texts)
      return a.text < b.text;
    return a.number != b.number ? a.number < b.number : a.element < b.element;
  });
  for (std::size_t n = 0; n < all.size(); ++n)
    elements[n] = all[n].element;
}

/// Replies with, or stores, the elements or the results of their GET patterns.
void emit(call& command, const sort_options& options, word_span elements) {
  list stored;
  const auto add = [&](std::optional<std::string_view> found) {
    if (!options.destination)
      return found ? command.out.text(*found) : command.out.null();
    const auto bytes = found.value_or("");
    command.budget().require_memory(stored.bytes() + bytes.size());
    command.budget().visit(1, bytes.size());
    stored.insert(stored.size(), bytes);
  };
  if (!options.destination)
    command.out.array(elements.size() * std::max<std::size_t>(options.wanted.size(), 1));
  for (const auto element : elements) {
    if (options.wanted.empty())
      add(element);
    for (const auto pattern : options.wanted)
      add(look_up(command, pattern, element));
  }
  if (options.destination)
    store(command, *options.destination, std::move(stored));
}

void sort(call& c, bool may_store) {
  sort_options options(c, may_store);
  auto elements = elements_of(c, c[1]);
  const auto* const i = c.db().find(c[1]);
  if (options.is_unsorted() && i && i->value.as<set>() && (options.destination || script::running_meter)) {
    // Sets are unordered. As in Redis, sort them lexicographically if the result is stored or used by a
    // script.
    options.by.reset();
    options.compares_texts = true;
  }
  if (!options.is_unsorted())
    sort(c, options, elements);
  else if (options.is_descending)
    std::reverse(elements.begin(), elements.end());

  const auto size = static_cast<std::int64_t>(elements.size());
  const auto begin = std::clamp<std::int64_t>(options.offset, 0, size);
  const auto end = options.limit < 0 ? size : begin + std::min(options.limit, size - begin);
  emit(c, options,
       word_span(elements).subspan(static_cast<std::size_t>(begin), static_cast<std::size_t>(end - begin)));
}
void sort(call& c) { sort(c, true); }
void sort_ro(call& c) { sort(c, false); }

constexpr key_places first{1, 1, 1};

constexpr command_info rows[] = {
    {"SORT", -2, access::writes, first, "generic",
     "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA] [STORE "
     "destination]",
     "Sorts the elements of a list, set or sorted set, and returns or stores them.", sort, false, true},
    {"SORT_RO", -2, access::reads, first, "generic",
     "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]",
     "Sorts the elements of a list, set or sorted set.", sort_ro, false, true},
};

} // namespace

} // namespace troupe::kv::sorting

namespace troupe::kv {
std::span<const command_info> sorting_commands() { return sorting::rows; }
} // namespace troupe::kv
