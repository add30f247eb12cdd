#include "server/app/options/config_file.hpp"

#include "server/app/options/option_hints.hpp"
#include "server/app/options/plain_text.hpp"
#include "server/app/options/redis_conf.hpp"
#include "server/common/passwords.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

namespace troupe::app {

namespace {

/// A setting. A list in brackets can continue on further lines.
struct config_line {
  std::size_t number = 0;
  std::string name; ///< the first word
  bool is_assignment = false;
  std::vector<std::string> words{}; ///< of the value
  bool is_in_list = false;          ///< the closing bracket is still to come
  bool has_cut_word = false;        ///< a comment follows an unquoted word without a space
  std::string error{};
};

std::string_view skip_any(std::string_view text, std::string_view letters) {
  return text.substr(std::min(text.find_first_not_of(letters), text.size()));
}

/// Removes a word from the front of `text`, and adds it to the value.
void take_word(std::string_view& text, config_line& line) {
  constexpr std::string_view unclosed_quote = "a quote is not closed";
  if (text.starts_with('"') || text.starts_with('\'')) {
    const auto end = text.find(text.front(), 1);
    if (end == text.npos) {
      line.error = unclosed_quote;
      return;
    }
    line.words.emplace_back(text.substr(1, end - 1));
    text.remove_prefix(end + 1);
    return;
  }
  auto word = text.substr(0, text.find_first_of(" \t,#"));
  text.remove_prefix(word.size());
  line.has_cut_word = text.starts_with('#');
  if (const auto quote = word.find('"'); quote != word.npos) {
    const auto cause = describe_misleading_character(word.substr(0, quote));
    line.error = cause.empty() ? std::string(unclosed_quote) : "a quote follows " + cause + ',';
  }
  // An IPv6 address in the list has brackets of its own.
  if (line.is_in_list && word.ends_with(']') &&
      std::ranges::count(word, ']') > std::ranges::count(word, '[')) {
    line.is_in_list = false;
    word.remove_suffix(1);
  }
  if (!word.empty())
    line.words.emplace_back(word);
}

/// Spaces and commas separate the words, and `#` begins a comment, except in quotes.
void add_words(std::string_view text, config_line& line) {
  while (line.error.empty()) {
    text = skip_any(text, " \t,");
    if (text.empty() || text.starts_with('#'))
      return;
    take_word(text, line);
  }
}

/// A value such as `[::1]:6379` is an address.
bool opens_list(std::string_view value) {
  const auto bracket = std::min(value.find_first_of("[]", 1), value.size());
  return value.starts_with('[') && !value.substr(bracket).starts_with("]:");
}

config_line parse_config_line(std::size_t number, std::string_view text) {
  const auto name = text.substr(0, text.find_first_of(" \t=:"));
  const auto rest = skip_any(text.substr(name.size()), " \t");
  config_line line{number, std::string(name), rest.starts_with('=')};
  if (line.is_assignment) {
    const auto value = skip_any(rest.substr(1), " \t");
    line.is_in_list = opens_list(value);
    add_words(value.substr(line.is_in_list ? 1 : 0), line);
  }
  return line;
}

/// CLI11's own parser reports no line numbers and no syntax errors, and differs between its versions.
std::vector<config_line> scan_config(const std::string& text) {
  std::vector<config_line> result;
  std::istringstream lines(text);
  std::size_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    const auto content = skip_any(line, " \t");
    if (content.empty() || content.starts_with('#') || content.starts_with(';'))
      continue;
    if (!result.empty() && result.back().is_in_list)
      add_words(content, result.back());
    else
      result.push_back(parse_config_line(number, content));
  }
  if (!result.empty() && result.back().is_in_list && result.back().error.empty())
    result.back().error = "a [ is not closed";
  return result;
}

/// Further lines with the same name add to its item.
void add_config_item(std::vector<CLI::ConfigItem>& items, const config_line& line) {
  auto item = std::ranges::find(items, line.name, &CLI::ConfigItem::name);
  if (item == items.end()) {
    item = items.emplace(items.end());
    item->name = line.name;
  }
  item->inputs.insert(item->inputs.end(), line.words.begin(), line.words.end());
  if (line.words.empty())
    item->inputs.emplace_back();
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

} // namespace

class config_file::parser : public CLI::ConfigTOML {
 public:
  explicit parser(config_file& file) : file_(file) {}

  std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
    file_.path_ = file_.app_.get_config_ptr()->as<std::string>();
    return file_.parse(with_plain_lines(disk::input_file(input, file_.path_, config_text).read_rest()));
  }

 private:
  config_file& file_;
};

config_file::config_file(CLI::App& app) : app_(app) {
  // CLI11 reads the environment only after the configuration file.
  const auto path = common::environment_value("TROUPE_CONFIG");
  app.set_config("--config", path, "configuration file with lines such as: port = 6379", !path.empty())
      ->envname("TROUPE_CONFIG")
      ->type_name("FILE");
  app.config_formatter(std::make_shared<parser>(*this));
}

std::vector<CLI::ConfigItem> config_file::parse(const std::string& text) {
  const auto lines = scan_config(text);
  if (std::ranges::none_of(lines, &config_line::is_assignment))
    reject_redis_conf(app_, path_, text);
  std::vector<CLI::ConfigItem> items;
  for (const auto& line : lines) {
    const auto& name = line.name;
    const auto number = line.number;
    if (name.starts_with('['))
      throw usage_error(position(number) + "there are no sections: remove this line");
    if (const auto problem = describe_misleading_character(name); !problem.empty())
      throw usage_error(fmt::format("{}the line has {}", position(number), problem));
    if (!is_setting(app_, name))
      throw usage_error(
          fmt::format("{}unknown setting {}: {}", position(number), name, advise_on_option(app_, name, "")));
    if (!line.is_assignment) // The value is not shown, because it may be a password.
      throw usage_error(fmt::format("{}expected `{} = VALUE`", position(number), name));
    if (!line.error.empty())
      throw usage_error(fmt::format("{}{} in the value of {}", position(number), line.error, name));
    if (line.has_cut_word && takes_path(*app_.get_option("--" + name)))
      throw usage_error(fmt::format("{}a # cuts off the value of {}: put the value in quotes, or a space "
                                    "before the comment",
                                    position(number), name));
    add_name(name, number);
    add_config_item(items, line);
  }
  for (const auto& item : items)
    if (item.inputs.size() > 1 && takes_one_value(app_, item.name))
      throw usage_error(
          fmt::format("{}--{} takes one value: put it in quotes if it contains a space or a comma",
                      origin("--" + item.name), item.name));
  return items;
}

void config_file::add_name(const std::string& name, std::size_t line) {
  const auto [first, is_new] = lines_.try_emplace(name, line);
  if (!is_new && !is_repeatable(name))
    throw usage_error(fmt::format("{}{} is already set in line {}: remove one of them", position(line), name,
                                  first->second));
}

std::string config_file::position(std::size_t line) const { return fmt::format("{}:{}: ", path_, line); }

std::string config_file::origin(const std::string& name) const {
  const auto* const option = app_.get_option(name);
  if (std::ranges::count(app_.parse_order(), option) > 0) // it is on the command line
    return "";
  if (const auto line = lines_.find(name.substr(2)); line != lines_.end())
    return position(line->second);
  return option->count() > 0 ? option->get_envname() + ": " : "";
}

} // namespace troupe::app
