#include "server/store/dispatch/key_spec.hpp"

#include "server/store/text/ascii.hpp"
#include "server/store/text/numbers.hpp"

#include <algorithm>
#include <optional>

namespace troupe::store {

namespace {

/// Positions from `first` up to, but not including, `end`.
struct key_run {
  std::ptrdiff_t first;
  std::ptrdiff_t end;
  std::ptrdiff_t step;
};

std::optional<std::ptrdiff_t> begin_search(const key_spec& spec, std::span<const std::string_view> args) {
  if (const auto* const index = std::get_if<key_spec::index>(&spec.begin_search))
    return index->position;
  if (const auto* const keyword = std::get_if<key_spec::keyword>(&spec.begin_search))
    for (std::ptrdiff_t n = keyword->start_from; n < std::ssize(args); ++n)
      if (equals_ignore_case(args.begin()[n], keyword->word))
        return n + 1;
  return std::nullopt;
}

std::optional<key_run> find_key_run(const key_spec& spec, std::span<const std::string_view> args) {
  const auto begin = begin_search(spec, args);
  if (!begin)
    return std::nullopt;
  const auto remaining = std::ssize(args) - *begin;
  if (const auto* const range = std::get_if<key_spec::range>(&spec.find_keys)) {
    const auto origin = range->last_key < 0 ? remaining / std::max(range->limit, 1) : 0;
    return key_run{*begin, std::min(*begin + origin + range->last_key + 1, std::ssize(args)), range->step};
  }
  const auto count = remaining > 0 ? parse_integer(args.begin()[*begin]) : std::nullopt;
  const auto* const keynum = std::get_if<key_spec::keynum>(&spec.find_keys);
  if (!keynum || !count || *count < 1 || *count >= remaining)
    return std::nullopt;
  const auto last = *begin + 1 + (*count - 1) * keynum->step;
  return last < std::ssize(args) ? std::optional(key_run{*begin + 1, last + 1, keynum->step}) : std::nullopt;
}

} // namespace

std::vector<key_reference> match_key_specs(const key_specs& specs, std::span<const std::string_view> args) {
  std::vector<key_reference> references;
  for (const auto& spec : specs) {
    const auto run = find_key_run(spec, args);
    if (!run)
      return {};
    for (auto n = run->first; n < run->end; n += run->step)
      references.push_back({static_cast<std::size_t>(n), spec.flags});
  }
  return references;
}

legacy_key_range to_legacy_range(const key_specs& specs) {
  legacy_key_range legacy;
  for (const auto& spec : specs) {
    const auto* const index = std::get_if<key_spec::index>(&spec.begin_search);
    const auto* const range = std::get_if<key_spec::range>(&spec.find_keys);
    if (!index || !range || (legacy.first != 0 && index->position != legacy.last + 1)) {
      legacy.has_movable_keys = true;
      continue;
    }
    if (legacy.first == 0)
      legacy.first = index->position;
    legacy.last = range->last_key < 0 ? range->last_key : index->position + range->last_key;
    legacy.step = range->step;
  }
  return legacy;
}

} // namespace troupe::store
