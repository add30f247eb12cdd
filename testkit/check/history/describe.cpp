#include "testkit/check/history/describe.hpp"

#include "protocol/quote.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <iterator>

namespace troupe::history {

namespace {

constexpr std::size_t max_rows = 20;

/// Sorted, distinct call and return times. The timeline shows only their order.
std::vector<std::int64_t> event_times(const operations& shown) {
  std::vector<std::int64_t> times;
  for (const auto& op : shown) {
    times.push_back(op.call_time);
    if (op.completion != completion::unknown)
      times.push_back(op.return_time);
  }
  std::sort(times.begin(), times.end());
  times.erase(std::unique(times.begin(), times.end()), times.end());
  return times;
}

std::string draw_bar(const operation& op, const std::vector<std::int64_t>& times) {
  const auto column = [&](std::int64_t time) {
    return static_cast<std::size_t>(std::lower_bound(times.begin(), times.end(), time) - times.begin()) * 2;
  };
  std::string drawn(times.size() * 2, ' ');
  const auto begin = column(op.call_time);
  const auto end = op.completion == completion::unknown ? drawn.size() - 1 : column(op.return_time);
  std::fill(drawn.begin() + static_cast<std::ptrdiff_t>(begin),
            drawn.begin() + static_cast<std::ptrdiff_t>(end), '-');
  drawn[begin] = '|';
  drawn[end] = op.completion == completion::unknown ? '>' : '|';
  return drawn;
}

std::string format_interval(const operation& op, time_unit unit) {
  const bool pending = op.completion == completion::unknown;
  if (unit == time_unit::line_numbers)
    return pending ? fmt::format("line {}, never returned", op.call_time)
                   : fmt::format("lines {} to {}", op.call_time, op.return_time);
  const auto line = op.line == 0 ? "" : fmt::format("line {}, ", op.line);
  return pending ? fmt::format("{}from {}, never returned", line, op.call_time)
                 : fmt::format("{}from {} to {}", line, op.call_time, op.return_time);
}

std::string client_prefix(const operation& op) {
  return op.client.empty() ? "" : fmt::format("client {}: ", printable(op.client));
}

/// The request ID, client and line number, where known.
std::string format_origin(const operation& op) {
  std::string text;
  if (!op.id.empty())
    text += fmt::format(" {}", printable(op.id));
  if (!op.client.empty())
    text += fmt::format(" of client {}", printable(op.client));
  if (op.line != 0)
    text += fmt::format(" (line {})", op.line);
  return text;
}

std::string draw_row(const operation& op, const std::vector<std::int64_t>& times, time_unit unit,
                     std::string_view remark) {
  return fmt::format("  {} {}{} ({}){}\n", draw_bar(op, times), client_prefix(op), format_operation(op),
                     format_interval(op, unit), remark);
}

/// The range of rows around the offending operation, for conflicts too large to print.
std::pair<std::size_t, std::size_t> visible_rows(const counterexample& example) {
  const auto end = std::min(example.offending_index + 1 + max_rows / 4, example.conflict.size());
  return {end - std::min(end, max_rows), end};
}

/// Draws the conflict and the matching writes on one time axis.
std::string draw_timeline(const counterexample& example, time_unit unit) {
  const auto [first, last] = visible_rows(example);
  operations shown(example.conflict.begin() + static_cast<std::ptrdiff_t>(first),
                   example.conflict.begin() + static_cast<std::ptrdiff_t>(last));
  shown.insert(shown.end(), example.matching_writes.begin(), example.matching_writes.end());
  const auto times = event_times(shown);
  std::string out;
  for (auto i = first; i < last; ++i)
    out += draw_row(example.conflict[i], times, unit,
                    i == example.offending_index && example.conflict.size() > 1 ? "  <--" : "");
  if (last - first < example.conflict.size())
    out += fmt::format("and {} others\n", example.conflict.size() - (last - first));
  if (!example.matching_writes.empty())
    out += "writes of that value:\n";
  for (const auto& op : example.matching_writes)
    out += draw_row(op, times, unit, "");
  return out;
}

/// Points out the first difference between values too long to compare by eye.
std::string format_difference(const std::string& observed, const std::string& legal) {
  constexpr std::size_t readable_bytes = 24;
  if (std::max(observed.size(), legal.size()) <= readable_bytes)
    return "";
  const auto [a, b] = std::mismatch(observed.begin(), observed.end(), legal.begin(), legal.end());
  const auto offset = static_cast<std::size_t>(a - observed.begin());
  const auto excerpt = [&](const std::string& text) {
    return text.size() == offset ? "end of value"
                                 : quote(std::string_view(text).substr(offset, readable_bytes));
  };
  return fmt::format("first difference at byte {}: {} observed, {} expected\n", offset + 1, excerpt(observed),
                     excerpt(legal));
}

std::string format_legal_values(const counterexample& example) {
  if (example.legal_values.empty())
    return "";
  std::string list;
  for (const auto& value : example.legal_values)
    list += fmt::format("{}{}", list.empty() ? "" : ", ", quote(value));
  const auto& offender = example.conflict[example.offending_index];
  if (offender.kind != operation_kind::get)
    return fmt::format("possible values of the key: {}\n", list);
  return fmt::format("legal results: {}\n", list) +
         format_difference(*offender.result, example.legal_values.front());
}

} // namespace

std::string format_operation(const operation& op) {
  auto text = std::string(to_string(op.kind));
  if (op.kind == operation_kind::cas)
    text += fmt::format(" {} ->", quote(op.expected));
  if (op.kind != operation_kind::get && op.kind != operation_kind::erase)
    text += fmt::format(" {}", quote(op.value));
  if (op.completion == completion::refused)
    return text + ", refused";
  if (op.completion == completion::unknown)
    return text + ", no reply";
  if (op.kind == operation_kind::get)
    return op.result ? fmt::format("{} -> {}", text, quote(*op.result)) : text;
  if (!op.applied)
    text += op.result ? fmt::format(", not applied, found {}", quote(*op.result)) : ", not applied";
  return text;
}

std::string name_of(const operation& op) {
  return fmt::format("the {}{}", to_string(op.kind), format_origin(op));
}

std::string format_with_origin(const operation& op) { return format_operation(op) + format_origin(op); }

std::string describe(const counterexample& example, time_unit unit) {
  auto out = fmt::format("key {}: {}\n", quote(example.key), example.message);
  if (example.conflict.empty())
    return out;
  out += draw_timeline(example, unit) + format_legal_values(example);
  if (example.limit_reached)
    out += "limit reached: the counterexample may not be minimal\n";
  return out;
}

} // namespace troupe::history
