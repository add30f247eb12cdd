#include "server/app/options/plain_text.hpp"

#include "protocol/utf8.hpp"
#include "server/app/options/arguments.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <filesystem>

namespace troupe::app {

namespace {

struct character_range {
  std::uint32_t first;
  std::uint32_t last;
  std::string_view kind;
  std::string_view remedy;
};

constexpr character_range invisible_range(std::uint32_t first, std::uint32_t last) {
  return {first, last, "an invisible character", "remove it"};
}
constexpr character_range space_range(std::uint32_t first, std::uint32_t last) {
  return {first, last, "a no-break or other special space", "remove it, or type a plain space"};
}
constexpr character_range quote_range(std::uint32_t first, std::uint32_t last) {
  return {first, last, "a curly or other typographic quote", "remove it, or type a straight quote"};
}
constexpr character_range dash_range(std::uint32_t first, std::uint32_t last) {
  return {first, last, "a typographic dash", "type a plain hyphen"};
}

constexpr std::array misleading_ranges{
    invisible_range(0x00, 0x08),     invisible_range(0x0A, 0x1F), invisible_range(0x7F, 0x9F),
    space_range(0xA0, 0xA0),         quote_range(0xAB, 0xAB),     invisible_range(0xAD, 0xAD),
    quote_range(0xB4, 0xB4),         quote_range(0xBB, 0xBB),     space_range(0x2000, 0x200A),
    invisible_range(0x200B, 0x200F), dash_range(0x2010, 0x2015),  quote_range(0x2018, 0x201F),
    invisible_range(0x2028, 0x202E), space_range(0x202F, 0x202F), quote_range(0x2032, 0x2033),
    quote_range(0x2039, 0x203A),     space_range(0x205F, 0x205F), invisible_range(0x2060, 0x206F),
    dash_range(0x2212, 0x2212),      space_range(0x3000, 0x3000), quote_range(0x300C, 0x300F),
    invisible_range(0xFEFF, 0xFEFF), quote_range(0xFF02, 0xFF02), quote_range(0xFF07, 0xFF07)};

/// Removes the first character. Precondition: the text is UTF-8, and not empty.
std::uint32_t take_code_point(std::string_view& text) {
  const auto lead = static_cast<unsigned char>(text.front());
  const auto ones = static_cast<std::size_t>(std::countl_one(lead));
  const auto size = std::max<std::size_t>(ones, 1);
  std::uint32_t code = lead & (0x7FU >> ones);
  for (const char byte : text.substr(1, size - 1))
    code = (code << 6U) | (static_cast<unsigned char>(byte) & 0x3FU);
  text.remove_prefix(size);
  return code;
}

/// A file of variables keeps quotes and spaces in its values, and other formats end a line with a semicolon.
std::string describe_stray_punctuation(std::string_view path) {
  constexpr std::string_view strays = " \t\"'`;";
  for (const char end : {path.front(), path.back()})
    if (strays.find(end) != strays.npos)
      return fmt::format("[{}] at its beginning or end: remove it", end);
  return {};
}

std::string describe_misleading_path(const std::filesystem::path& path) {
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored))
    return {};
  const bool has_parent = std::filesystem::exists(path.parent_path(), ignored);
  auto problem = describe_misleading_character((has_parent ? path.filename() : path).string());
  if (problem.empty())
    problem = describe_stray_punctuation(path.native());
  return problem.empty() ? "" : problem + ". If the name is meant that way, create it first";
}

} // namespace

std::string with_plain_lines(std::string_view text) {
  // The last three are U+0085, U+2028 and U+2029.
  constexpr std::array<std::string_view, 7> line_ends{"\r\n",     "\r",           "\v",          "\f",
                                                      "\xC2\x85", "\xE2\x80\xA8", "\xE2\x80\xA9"};
  std::string plain;
  while (!text.empty()) {
    const auto* const end =
        std::ranges::find_if(line_ends, [&](auto next) { return text.starts_with(next); });
    const bool is_end = end != line_ends.end();
    plain += is_end ? '\n' : text.front();
    text.remove_prefix(is_end ? end->size() : 1);
  }
  return plain;
}

std::string describe_misleading_character(std::string_view text) {
  if (!is_utf8(text))
    return "a character that is not UTF-8: type it again, and save the file as UTF-8";
  while (!text.empty()) {
    const auto code = take_code_point(text);
    for (const auto& range : misleading_ranges)
      if (range.first <= code && code <= range.last)
        return fmt::format("{} (U+{:04X}): {}", range.kind, code, range.remedy);
  }
  return {};
}

bool takes_path(const CLI::Option& option) {
  const auto type = option.get_type_name();
  return type.starts_with("DIR") || type.starts_with("FILE");
}

void require_plain_value(const CLI::Option& option, const std::string& value) {
  const auto name = "--" + option.get_lnames().front();
  const auto problem = takes_path(option) && !value.empty() ? describe_misleading_path(value)
                                                            : describe_misleading_character(value);
  if (!problem.empty())
    throw option_error(name, fmt::format("{}: the value has {}", name, problem));
}

} // namespace troupe::app
