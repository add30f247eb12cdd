#include "app/command_line.hpp"

#include "app/version.hpp"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <fmt/format.h>
#include <memory>

namespace troupe::app {

namespace {

std::string validate_uint64(const std::string& text) {
  std::uint64_t number = 0;
  const auto* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  return error == std::errc() && stop == end ? "" : "must be a whole number from 0 to 18446744073709551615";
}

} // namespace

command_line::command_line(std::string description, std::string program)
    : CLI::App(std::move(description), std::move(program)) {}

command_line::~command_line() = default;

CLI::App* add_subcommand(CLI::App& parent, std::string name, std::string description) {
  return parent.add_subcommand(std::move(name), std::move(description));
}

namespace {

void reject_empty_values(CLI::App& app) {
  for (auto* option : app.get_options())
    if (option->get_items_expected_max() > 0)
      option->check([](const std::string& text) { return text.empty() ? "is empty" : std::string(); }, "");
  for (auto* command : app.get_subcommands({}))
    reject_empty_values(*command);
}

/// A word for an option's value, instead of CLI11's notation, such as `UINT:UINT in [1 - 256]`.
std::string placeholder_for(CLI::Option& option) {
  const auto notation = option.get_type_name();
  const auto type = notation.substr(0, notation.find(':'));
  if (const auto choices = notation.find(":{"); choices != notation.npos) {
    auto text = notation.substr(choices + 2, notation.find('}') - choices - 2);
    std::ranges::replace(text, ',', '|');
    return text;
  }
  if (notation.find(":SECONDS") != notation.npos)
    return "SECONDS";
  return type == "UINT" || type == "INT" ? "N" : type == "FLOAT" ? "NUMBER" : type;
}

void use_plain_placeholders(CLI::App& app) {
  for (auto* option : app.get_options()) {
    if (option->get_items_expected_max() == 0 || !option->get_option_text().empty())
      continue;
    auto text = placeholder_for(*option);
    if (option->get_expected_max() > 1 && !text.ends_with("..."))
      text += option->get_delimiter() == ',' ? ",..." : " ...";
    if (const auto usual = option->get_default_str(); !usual.empty())
      text += fmt::format(" (default: {})", usual);
    if (!option->get_envname().empty())
      text += fmt::format(" (or ${})", option->get_envname());
    option->option_text(text + (option->get_required() ? " (required)" : ""));
  }
  for (auto* command : app.get_subcommands({}))
    use_plain_placeholders(*command);
}

/// CLI11 2.4 silently drops an environment variable that fails validation. Throws that validation error.
void reject_dropped_variables(CLI::App& app) {
  for (auto* option : app.get_options()) {
    const char* const value = std::getenv(option->get_envname().c_str());
    if (option->count() == 0 && value != nullptr && *value != '\0')
      option->add_result(std::string(value))->run_callback();
  }
}

/// The options of a default action are many, and would push the subcommands off the screen.
class subcommands_first_formatter : public CLI::Formatter {
 public:
  std::string make_help(const CLI::App* app, std::string name, CLI::AppFormatMode mode) const override {
    return make_description(app) + make_usage(app, std::move(name)) + make_positionals(app) +
           make_subcommands(app, mode) + make_groups(app, mode) + '\n' + make_footer(app);
  }
};

/// Throws an error that lists the valid subcommands, unless `arg` is an option.
void reject_subcommand(const CLI::App& app, const std::string& arg) {
  std::string known;
  for (const auto* command : app.get_subcommands({}))
    known += fmt::format("{}{}", known.empty() ? "" : ", ", command->get_name());
  if (arg.empty())
    throw usage_error(fmt::format("missing subcommand, expected one of: {}", known));
  if (!arg.starts_with('-'))
    throw usage_error(fmt::format("unknown subcommand \"{}\", expected one of: {}", arg, known));
}

} // namespace

bool parse_command_line(CLI::App& app, int argc, char** argv) {
  app.set_version_flag("--version", fmt::format("{} {}", app.get_name(), version));
  reject_empty_values(app);
  try {
    app.parse(argc, argv);
    reject_dropped_variables(app);
    return true;
  } catch (const CLI::Success& help) {
    use_plain_placeholders(app);
    app.exit(help);
    return false;
  } catch (const CLI::ConfigError& error) { // its message lacks the file name
    throw usage_error(fmt::format("{}: {}", app.get_config_ptr()->as<std::string>(), one_line(error.what())));
  } catch (const CLI::ParseError& error) {
    if (app.get_require_subcommand_min() > 0 && app.get_subcommands().empty())
      reject_subcommand(app, argc > 1 ? argv[1] : "");
    throw usage_error(one_line(error.what()));
  }
}

bool parse_default_command(CLI::App& app, int argc, char** argv) {
  app.require_subcommand(0, 1);
  app.formatter(std::make_shared<subcommands_first_formatter>());
  for (auto* command : app.get_subcommands({}))
    command->preparse_callback([&app, command](std::size_t) {
      for (auto* option : app.get_options()) {
        if (option->count() > 0 && option != app.get_help_ptr())
          throw usage_error(fmt::format("the subcommand {} must be the first argument", command->get_name()));
        option->envname("");
      }
      app.set_config();
    });
  return parse_command_line(app, argc, argv) && app.get_subcommands().empty();
}

CLI::Validator seconds_validator(double min, double max) {
  const auto check = [min, max](const std::string& text) {
    char* end = nullptr;
    const double seconds = std::strtod(text.c_str(), &end);
    const bool is_number = !text.empty() && *end == '\0';
    return is_number && seconds >= min && seconds <= max
               ? std::string()
               : fmt::format("must be a number of seconds from {} to {}", min, max);
  };
  return {check, "SECONDS", "seconds"};
}

CLI::Validator uint64_validator() { return {validate_uint64, "", "whole number"}; }

} // namespace troupe::app
