#include "server/app/config_file.hpp"

#include "server/app/arguments.hpp"
#include "server/app/option_hints.hpp"
#include "server/app/redis_conf.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

namespace troupe::app {

namespace {

struct config_line {
  std::size_t number = 0;
  std::string name; ///< the first word
  bool is_assignment = false;
};

/// Skips comments, and the further lines of a list in brackets. CLI11's parser reports no line numbers.
std::vector<config_line> scan_config(const std::string& text) {
  std::vector<config_line> result;
  std::istringstream lines(text);
  std::size_t number = 0;
  bool is_in_list = false;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    const auto begin = line.find_first_not_of(" \t\r");
    if (is_in_list) {
      is_in_list = line.find(']') == line.npos;
    } else if (begin != line.npos && line[begin] != '#' && line[begin] != ';') {
      const auto name_end = std::min(line.find_first_of(" \t\r=:", begin), line.size());
      const auto rest = CLI::detail::trim_copy(line.substr(name_end, line.find('#', name_end) - name_end));
      result.push_back({number, line.substr(begin, name_end - begin), rest.starts_with('=')});
      is_in_list = rest.find('[') != rest.npos && rest.find(']') == rest.npos;
    }
  }
  return result;
}

/// Whether further lines with this name add to the first.
bool is_repeatable(std::string_view name) {
  return name == "bind" || name == "client-output-buffer-limit" || name == "initial-cluster" ||
         name == "save";
}

bool is_setting(const CLI::App& app, const std::string& name) {
  const auto* const option = app.get_option_no_throw("--" + name);
  return option != nullptr && option->get_configurable();
}

bool takes_one_value(const CLI::App& app, const std::string& name) {
  const auto* const option = app.get_option_no_throw("--" + name);
  return option != nullptr && option->get_items_expected_max() == 1 &&
         option->get_multi_option_policy() == CLI::MultiOptionPolicy::Throw;
}

/// The names of the options that an error mentions, in order.
std::vector<std::string> mentioned_options(const std::string& error) {
  std::vector<std::string> names;
  for (auto at = error.find("--"); at != error.npos; at = error.find("--", at + 2)) {
    const auto end = error.find_first_not_of("abcdefghijklmnopqrstuvwxyz-", at);
    names.push_back(error.substr(at, end - at));
  }
  return names;
}

} // namespace

class config_file::parser : public CLI::ConfigTOML {
 public:
  explicit parser(config_file& file) : file_(file) {}

  std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
    std::ostringstream text;
    text << input.rdbuf();
    constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";
    const auto bytes = text.str();
    return file_.parse(bytes.substr(bytes.starts_with(byte_order_mark) ? byte_order_mark.size() : 0));
  }

 private:
  config_file& file_;
};

config_file::config_file(CLI::App& app) : app_(app) {
  // CLI11 reads the environment only after the configuration file.
  const auto path = environment_value("TROUPE_CONFIG");
  app.set_config("--config", path, "configuration file with lines such as: port = 6379", !path.empty())
      ->envname("TROUPE_CONFIG");
  app.config_formatter(std::make_shared<parser>(*this));
}

std::vector<CLI::ConfigItem> config_file::parse(const std::string& text) {
  path_ = app_.get_config_ptr()->as<std::string>();
  const auto lines = scan_config(text);
  if (std::ranges::none_of(lines, &config_line::is_assignment))
    reject_redis_conf(app_, path_, text);
  for (const auto& [number, name, is_assignment] : lines) {
    if (name.starts_with('['))
      throw usage_error(position(number) + "there are no sections: remove this line");
    if (!is_setting(app_, name))
      throw usage_error(
          fmt::format("{}unknown setting {}: {}", position(number), name, advise_on_option(app_, name, "")));
    if (!is_assignment) // The value is not shown, because it may be a password.
      throw usage_error(fmt::format("{}expected `{} = VALUE`", position(number), name));
    add_name(name, number);
  }
  std::istringstream input(text);
  std::vector<CLI::ConfigItem> items;
  // CLI11 joins only adjacent lines of one name, and would ignore the others.
  for (auto& item : CLI::ConfigTOML().from_config(input))
    if (const auto first = std::ranges::find(items, item.name, &CLI::ConfigItem::name); first != items.end())
      first->inputs.insert(first->inputs.end(), item.inputs.begin(), item.inputs.end());
    else
      items.push_back(std::move(item));
  for (const auto& item : items)
    if (item.inputs.size() > 1 && takes_one_value(app_, item.name))
      throw usage_error(
          fmt::format("--{} takes one value: put it in quotes if it contains a space or a comma", item.name));
  return items;
}

void config_file::add_name(const std::string& name, std::size_t line) {
  const auto [first, is_new] = lines_.try_emplace(name, line);
  if (!is_new && !is_repeatable(name))
    throw usage_error(fmt::format("{}{} is already set in line {}: remove one of them", position(line), name,
                                  first->second));
}

std::string config_file::position(std::size_t line) const { return fmt::format("{}:{}: ", path_, line); }

std::string config_file::with_origin(const std::string& error, std::span<char* const> command_line) const {
  // The advice for an unknown name mentions options that are not at fault.
  if (app_.remaining_size() > 0 || (!path_.empty() && error.starts_with(path_ + ':')))
    return error;
  for (const auto& name : mentioned_options(error)) {
    const auto* const option = app_.get_option_no_throw(name);
    const auto line = lines_.find(name.substr(2));
    if (option == nullptr || (option->count() == 0 && line == lines_.end()))
      continue;
    const auto sets_option = [&name](std::string_view arg) { return arg.substr(0, arg.find('=')) == name; };
    if (std::ranges::any_of(command_line, sets_option))
      break;
    return (line != lines_.end() ? position(line->second) : option->get_envname() + ": ") + error;
  }
  return error;
}

} // namespace troupe::app
