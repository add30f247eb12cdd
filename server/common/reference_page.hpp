#pragma once
// Markdown for the generated parts of server/docs/reference. See server/scripts/reference.

#include "app/command_line.hpp"

namespace troupe::common::reference {

/// Puts the text in backticks, unless it is empty.
std::string code(std::string_view text);
/// Turns a line of --help into a sentence.
std::string sentence(std::string text);
std::string table_head(const std::vector<std::string>& titles);
std::string table_row(const std::vector<std::string>& cells);

/// Two cells of an option's row.
struct option_text {
  std::string default_value;
  std::string description;
};

/// A description that ends in `(default: ...)` overrides the actual default, which depends on the machine.
option_text describe_option(const CLI::Option& option);

/// Appends a unit such as `SIZE` to the name. Choices, which CLI11 writes as `TEXT:{a,b}`, become `a|b`.
std::string with_value(std::string_view name, std::string_view type_name);
/// The option's name, and the unit of its value if it takes one.
std::string synopsis(const CLI::Option& option);

/// Leaves out the hidden options, --help and --version.
std::vector<const CLI::Option*> listed_options(const CLI::App& command);

/// Replaces what lies between `<!-- generated: NAME -->` and `<!-- end -->` with `generate(NAME)`. Throws
/// usage_error.
std::string fill_page(std::string_view page, const std::function<std::string(const std::string&)>& generate);

} // namespace troupe::common::reference
