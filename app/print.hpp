#pragma once
// Prints for people. Text from a file, a peer or an argument can neither control the terminal nor forge a
// line.

#include "protocol/quote.hpp"

#include <fmt/format.h>

#include <cstdio>
#include <string>
#include <string_view>
#include <type_traits>

namespace troupe::app {

/// An argument of `print` whose newlines and tabs are meant, such as a report.
struct lines {
  std::string_view text;
  /// Also keeps the codes for colours. The users' text in such a report must already be `printable`.
  bool has_colour = false;
};

/// What `print` shows for an argument.
inline std::string shown(lines report) {
  std::string out;
  for (auto text = report.text; !text.empty();) {
    const auto part = text.substr(0, text.find_first_of("\n\t\033"));
    out += printable(part, part.size());
    text.remove_prefix(part.size());
    if (text.empty())
      break;
    const auto last = text.find_first_not_of("0123456789;", 2);
    const bool is_colour =
        report.has_colour && text.starts_with("\033[") && last != text.npos && text[last] == 'm';
    out += text.front() != '\033' || is_colour ? text.substr(0, 1) : "\\x1b";
    text.remove_prefix(1);
  }
  return out;
}

template <class T>
auto shown(const T& value) {
  if constexpr (std::is_arithmetic_v<T>)
    return value;
  else
    return printable(fmt::to_string(value), std::string::npos);
}

template <class... Args>
using shown_format = fmt::format_string<decltype(app::shown(std::declval<const Args&>()))...>;

/// Like `fmt::print`, but each argument becomes `printable`, at its full length.
template <class... Args>
void print(std::FILE* out, shown_format<Args...> format, const Args&... args) {
  fmt::print(out, format, app::shown(args)...);
}

template <class... Args>
void print(shown_format<Args...> format, const Args&... args) {
  fmt::print(format, app::shown(args)...);
}

} // namespace troupe::app
