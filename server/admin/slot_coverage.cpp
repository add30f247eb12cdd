#include "server/admin/slot_coverage.hpp"

#include "server/resp/monitoring/shard_summary.hpp"
#include "server/store/text/ascii.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::admin {

namespace {

void append_slot(slot_list& ranges, cluster::hash_slot slot) {
  if (!ranges.empty() && ranges.back().last + 1 == slot)
    ranges.back().last = slot;
  else
    ranges.push_back({slot, slot});
}

} // namespace

slot_list parse_slots(std::string_view text) {
  slot_list ranges;
  while (!text.empty()) {
    auto word = store::take_until(text, ' ');
    const auto first = store::parse_integer(store::take_until(word, '-'));
    const auto last = word.empty() ? first : store::parse_integer(word);
    if (first && last && *first <= *last && *last < std::int64_t{cluster::slot_count})
      ranges.push_back({static_cast<cluster::hash_slot>(*first), static_cast<cluster::hash_slot>(*last)});
  }
  return ranges;
}

bool contains_key(const slot_list& ranges, std::string_view key) {
  const auto slot = cluster::slot_of(key);
  return std::ranges::any_of(ranges,
                             [slot](const auto& range) { return range.first <= slot && slot <= range.last; });
}

std::string describe_slots(const slot_list& ranges) {
  constexpr std::size_t max_ranges = 8;
  if (ranges.empty())
    return "no slots";
  const auto count = resp::count_slots(ranges);
  const auto shown = std::span(ranges).first(std::min(ranges.size(), max_ranges));
  return fmt::format("{} {}{}", count == 1 ? "slot" : "slots", cluster::to_string(shown),
                     shown.size() < ranges.size() ? fmt::format(" ... ({} in all)", count) : "");
}

slot_coverage find_coverage(const slot_list& ranges) {
  std::vector<std::size_t> counts(cluster::slot_count);
  for (const auto& range : ranges)
    for (std::size_t slot = range.first; slot <= range.last && slot < counts.size(); ++slot)
      ++counts[slot];
  slot_coverage coverage;
  for (cluster::hash_slot slot = 0; slot < cluster::slot_count; ++slot)
    if (counts[slot] != 1)
      append_slot(counts[slot] == 0 ? coverage.missing : coverage.repeated, slot);
  return coverage;
}

} // namespace troupe::admin
