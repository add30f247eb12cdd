#include "testkit/cluster/chaos/reply_counts.hpp"

#include "protocol/quote.hpp"
#include "protocol/typed/print.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

namespace troupe::testkit::chaos {

namespace {

constexpr std::size_t max_shown_shapes = 5;

/// Replaces each number with `N`, and the contents of each string and list with `...`.
std::string without_values(std::string_view line) {
  std::string shape;
  int depth = 0;
  bool is_in_string = false;
  for (std::size_t at = 0; at < line.size(); ++at) {
    const char next = line[at];
    const bool was_shown = depth == 0 && !is_in_string;
    if (is_in_string && next == '\\')
      ++at;
    is_in_string ^= next == '"';
    depth += is_in_string ? 0 : (next == '[') - (next == ']');
    if (depth > 0 || is_in_string)
      shape += was_shown ? std::string{next} + "..." : "";
    else if ((next < '0' || next > '9') && next != '-')
      shape += next;
    else if (!shape.ends_with('N'))
      shape += 'N';
  }
  return printable(shape);
}

std::string shape_of(const tracked_request& request) {
  if (!request.reply)
    return fmt::format("({})", to_string(request.outcome.value_or(outcome::unknown)));
  const auto value = request.reply->value.value_or("");
  const auto shape = without_values(typed::print(value).value_or(value.substr(0, max_shown_bytes)));
  return shape.empty() ? "\"\"" : shape;
}

} // namespace

reply_counts count_replies(const std::deque<tracked_request>& requests) {
  reply_counts counts;
  for (const auto& request : requests)
    ++counts[printable(request.command[0])][shape_of(request)];
  return counts;
}

void add_counts(reply_counts& sum, const reply_counts& more) {
  for (const auto& [name, shapes] : more)
    for (const auto& [shape, count] : shapes)
      sum[name][shape] += count;
}

std::string describe(const reply_counts& counts) {
  std::string lines;
  for (const auto& [name, shapes] : counts) {
    std::vector<std::pair<std::string, std::size_t>> sorted(shapes.begin(), shapes.end());
    std::ranges::stable_sort(sorted, std::greater(), [](const auto& item) { return item.second; });
    const auto total = std::ranges::fold_left(sorted | std::views::values, std::size_t{0}, std::plus());
    while (sorted.size() > max_shown_shapes + 1) {
      const auto rarest = sorted.back().second;
      sorted.pop_back();
      sorted.back() = {"(others)", sorted.back().second + rarest};
    }
    lines += fmt::format("{}: {} requests", name, total);
    for (const auto& [shape, count] : sorted)
      lines += fmt::format("; {:.1f} % {}", 100.0 * static_cast<double>(count) / static_cast<double>(total),
                           shape);
    lines += '\n';
  }
  return lines;
}

} // namespace troupe::testkit::chaos
