#include "testkit/check/history/read.hpp"

#include "actors/disk/input_file.hpp"
#include "protocol/quote.hpp"
#include "protocol/utf8.hpp"
#include "testkit/check/history/edn.hpp"
#include "testkit/check/history/readers.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::history {

namespace {

std::string_view first_line(std::string_view text) {
  const auto begin = text.find_first_not_of(" \t\r\n");
  return begin == text.npos ? std::string_view{} : text.substr(begin, text.find('\n', begin) - begin);
}

operations read_as(std::string_view text, format file_format) {
  switch (file_format) {
  case format::troupe:
    return read_troupe(text);
  case format::jepsen:
    return read_jepsen(text);
  case format::edn:
    return read_edn(text);
  }
  return {};
}

} // namespace

void check_utf8(std::string_view text) {
  if (is_utf8(text))
    return;
  for_each_line(text, [](std::string_view line, std::size_t number) {
    if (!is_utf8(line))
      throw read_error(number, "is not UTF-8 text");
  });
}

std::string_view to_string(format file_format) {
  switch (file_format) {
  case format::troupe:
    return "troupe";
  case format::jepsen:
    return "jepsen";
  case format::edn:
    return "edn";
  }
  return "";
}

std::optional<format> detect_format(std::string_view text) {
  const auto line = first_line(text);
  if (line.find_first_of("{#;(") != line.find_first_not_of(" \t[") && has_jepsen_operation(text))
    return format::jepsen;
  edn_reader start(text, 1);
  start.open_sequence();
  start.skip_tag();
  if (!start.at('{'))
    return std::nullopt;
  start.expect('{');
  if (start.at(':'))
    return format::edn;
  return (line.starts_with('{') || line.starts_with('[')) && start.at('"') ? std::optional(format::troupe)
                                                                           : std::nullopt;
}

operations read(std::string_view text, std::optional<format> file_format) {
  text.remove_prefix(text.starts_with(disk::byte_order_mark) ? disk::byte_order_mark.size() : 0);
  const auto first = first_line(text);
  if (first.empty())
    throw read_error(1, "empty history");
  check_utf8(text);
  if (!file_format)
    file_format = detect_format(text);
  if (!file_format) {
    const auto before = text.substr(0, static_cast<std::size_t>(first.data() - text.data()));
    throw read_error(1 + static_cast<std::size_t>(std::count(before.begin(), before.end(), '\n')),
                     fmt::format("unknown history format: {}", quote(first, 40)));
  }
  auto history = read_as(text, *file_format);
  if (history.empty())
    throw read_error(1, "no operations in the history");
  return history;
}

} // namespace troupe::history
