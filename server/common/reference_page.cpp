#include "server/common/reference_page.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <set>

namespace troupe::common::reference {

namespace {

bool is_flag(const CLI::Option& option) { return option.get_items_expected_max() == 0; }

option_text split_default(const std::string& description, const std::string& actual_default) {
  constexpr std::string_view opening = " (default: ";
  const auto at = description.rfind(opening);
  if (at == description.npos || !description.ends_with(')'))
    return {code(actual_default), sentence(description)};
  const auto begin = at + opening.size();
  return {description.substr(begin, description.size() - begin - 1), sentence(description.substr(0, at))};
}

/// Such as ` Needs --tls-key.`. CLI11 orders these sets by address, so the names are sorted again.
std::string relation(std::string_view verb, const std::set<CLI::Option*>& others) {
  std::set<std::string> names;
  for (const auto* other : others)
    names.insert(code(other->get_name()));
  return names.empty() ? "" : fmt::format(" {} {}.", verb, fmt::join(names, ", "));
}

} // namespace

std::string code(std::string_view text) { return text.empty() ? "" : fmt::format("`{}`", text); }

std::string table_row(const std::vector<std::string>& cells) {
  std::string line = "|";
  for (const auto& cell : cells) {
    line += ' ';
    for (const char letter : cell)
      line += letter == '|' ? std::string("\\|") : std::string(1, letter);
    line += " |";
  }
  return line + '\n';
}

std::string table_head(const std::vector<std::string>& titles) {
  return table_row(titles) + table_row(std::vector<std::string>(titles.size(), "---"));
}

std::string sentence(std::string text) {
  if (text.empty())
    return text;
  text.front() = static_cast<char>(std::toupper(static_cast<unsigned char>(text.front())));
  return text.ends_with('.') ? text : text + '.';
}

std::string with_value(std::string_view name, std::string_view type_name) {
  std::string value(type_name);
  if (const auto brace = value.find('{'); brace != value.npos) {
    value = value.substr(brace + 1, value.find('}') - brace - 1);
    std::ranges::replace(value, ',', '|');
  }
  return code(fmt::format("{} {}", name, value));
}

std::string synopsis(const CLI::Option& option) {
  return option.get_positional() || is_flag(option) ? code(option.get_name())
                                                    : with_value(option.get_name(), option.get_type_name());
}

option_text describe_option(const CLI::Option& option) {
  auto text = split_default(option.get_description(), is_flag(option) ? "" : option.get_default_str());
  text.description += relation("Needs", option.get_needs()) + relation("Excludes", option.get_excludes());
  return text;
}

std::vector<const CLI::Option*> listed_options(const CLI::App& command) {
  return command.get_options([](const CLI::Option* option) {
    return !option->get_group().empty() && !option->check_lname("help") && !option->check_lname("version");
  });
}

std::string fill_page(std::string_view page, const std::function<std::string(const std::string&)>& generate) {
  constexpr std::string_view opening = "<!-- generated: ", after_name = " -->\n", closing = "<!-- end -->";
  std::string filled;
  for (auto at = page.find(opening); at != page.npos; at = page.find(opening)) {
    const auto name_begin = at + opening.size();
    const auto name_end = page.find(after_name, name_begin);
    const auto end = page.find(closing, name_end);
    if (end == page.npos)
      throw app::usage_error(fmt::format("a generated part lacks its {}", closing));
    filled += page.substr(0, name_end + after_name.size());
    filled += generate(std::string(page.substr(name_begin, name_end - name_begin))) + '\n';
    page.remove_prefix(end);
  }
  return filled.append(page);
}

} // namespace troupe::common::reference
