#include "testkit/diagnosis/finding.hpp"

#include "testkit/diagnosis/causes/causes.hpp"

namespace troupe::diagnosis {

std::span<const rule_description> all_rules() {
  static const auto descriptions = [] {
    std::vector<rule_description> list;
    for (const auto& item : rules::all())
      list.push_back(item.description);
    return list;
  }();
  return descriptions;
}

const rule_description& describe(rule which) {
  const auto found = std::ranges::find(all_rules(), which, &rule_description::id);
  return found != all_rules().end() ? *found
                                    : *std::ranges::find(causes::symptoms(), which, &rule_description::id);
}

bool needs_positions(rule which) {
  return std::ranges::any_of(rules::all(), [&](const rules::definition& item) {
    return item.description.id == which && std::ranges::count(item.inputs, rules::input::positions) > 0;
  });
}

std::vector<rule> likely_cause::blame(const std::function<bool(rule)>& is_broken) const {
  std::vector<rule> blamed;
  for (const auto suspect : suspects)
    if (is_broken(suspect) && (act_together || blamed.empty()))
      blamed.push_back(suspect);
  return blamed;
}

std::optional<rule> rule_named(std::string_view name) {
  const auto found = std::ranges::find(all_rules(), name, &rule_description::name);
  return found == all_rules().end() ? std::nullopt : std::optional(found->id);
}

std::string format_span(duration span) {
  const auto seconds = in_seconds(span);
  if (seconds >= 1)
    return fmt::format("{:.1f} s", seconds);
  return fmt::format("{:.{}f} ms", seconds * 1000, seconds >= 0.01 ? 0 : 2);
}

} // namespace troupe::diagnosis
