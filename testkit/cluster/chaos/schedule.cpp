// The text forms of selections and of targets.

#include "testkit/cluster/chaos/schedule.hpp"

#include <charconv>
#include <stdexcept>

namespace troupe::testkit::chaos {

namespace {

/// A schedule can shrink to nothing, because the checks after the fault phase can fail on their own.
constexpr std::string_view empty_selection = "none";

std::size_t parse_number(std::string_view text, std::string_view item) {
  std::size_t number = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || stop != text.data() + text.size())
    throw std::invalid_argument(
        fmt::format("\"{}\" is not a valid schedule item; expected e.g. f3, f3-7 or r12", item));
  return number;
}

/// Appends the numbers as ranges, such as "f0-2,f5".
void add_ranges(std::string& text, char letter, const std::vector<std::size_t>& numbers) {
  for (std::size_t i = 0; i < numbers.size();) {
    std::size_t last = i;
    while (last + 1 < numbers.size() && numbers[last + 1] == numbers[last] + 1)
      ++last;
    text += fmt::format("{}{}{}", text.empty() ? "" : ",", letter, numbers[i]);
    if (last > i)
      text += fmt::format("-{}", numbers[last]);
    i = last + 1;
  }
}

} // namespace

std::string describe_targets(const std::vector<replica_id>& ids, bool targets_leader) {
  if (targets_leader && ids.size() == 1)
    return std::string(the_leader);
  auto text = targets_leader ? fmt::format("{} in place of the first of", the_leader) : "";
  for (const auto id : ids)
    text += (text.empty() ? "" : " ") + to_string(id);
  return text;
}

std::string selection::text() const {
  std::string ranges;
  add_ranges(ranges, 'f', faults);
  add_ranges(ranges, 'r', requests);
  return ranges.empty() ? std::string(empty_selection) : ranges;
}

selection selection::parse(std::string_view text, std::size_t fault_count, std::size_t request_count) {
  std::set<std::size_t> named_faults, named_requests;
  if (text == empty_selection)
    text = {};
  while (!text.empty()) {
    const auto item = text.substr(0, text.find(','));
    text.remove_prefix(std::min(text.size(), item.size() + 1));
    const auto dash = item.find('-');
    const bool is_fault = item.starts_with('f');
    if (!is_fault && !item.starts_with('r'))
      parse_number("", item);
    const auto first = parse_number(item.substr(1, dash == item.npos ? dash : dash - 1), item);
    const auto last = dash == item.npos ? first : parse_number(item.substr(dash + 1), item);
    const auto count = is_fault ? fault_count : request_count;
    if (last < first)
      throw std::invalid_argument(fmt::format("\"{}\" ends before it begins", item));
    if (last >= count)
      throw std::invalid_argument(fmt::format("\"{}\" is not in the schedule, which has {} {}", item, count,
                                              is_fault ? "faults" : "requests"));
    for (auto i = first; i <= last; ++i)
      (is_fault ? named_faults : named_requests).insert(i);
  }
  return {{named_faults.begin(), named_faults.end()}, {named_requests.begin(), named_requests.end()}};
}

} // namespace troupe::testkit::chaos
