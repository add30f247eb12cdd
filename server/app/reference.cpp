#include "server/app/reference.hpp"

#include "server/resp/connection/dispatch_table.hpp"
#include "server/resp/parameter_help.hpp"
#include "server/store/commands.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <set>

namespace troupe::app {

namespace reference {
namespace {

// ---- Markdown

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

/// Turns a line of --help into a sentence.
std::string sentence(std::string text) {
  if (text.empty())
    return text;
  text.front() = static_cast<char>(std::toupper(static_cast<unsigned char>(text.front())));
  return text.ends_with('.') ? text : text + '.';
}

// ---- options

struct option_text {
  std::string default_value;
  std::string description;
};

/// A description that ends in `(default: ...)` overrides the actual default, which depends on the machine.
option_text split_default(const std::string& description, const std::string& actual_default) {
  constexpr std::string_view opening = " (default: ";
  const auto at = description.rfind(opening);
  if (at == description.npos || !description.ends_with(')'))
    return {code(actual_default), sentence(description)};
  const auto begin = at + opening.size();
  return {description.substr(begin, description.size() - begin - 1), sentence(description.substr(0, at))};
}

/// Appends a unit such as `SIZE` to the name. Choices, which CLI11 writes as `TEXT:{a,b}`, become `a|b`.
std::string with_value(std::string_view name, std::string_view type_name) {
  std::string value(type_name);
  if (const auto brace = value.find('{'); brace != value.npos) {
    value = value.substr(brace + 1, value.find('}') - brace - 1);
    std::ranges::replace(value, ',', '|');
  }
  return code(fmt::format("{} {}", name, value));
}

bool is_flag(const CLI::Option& option) { return option.get_items_expected_max() == 0; }

std::string synopsis(const CLI::Option& option) {
  return option.get_positional() || is_flag(option) ? code(option.get_name())
                                                    : with_value(option.get_name(), option.get_type_name());
}

/// Such as ` Needs --tls-key.`. CLI11 orders these sets by address, so the names are sorted again.
std::string relation(std::string_view verb, const std::set<CLI::Option*>& others) {
  std::set<std::string> names;
  for (const auto* other : others)
    names.insert(code(other->get_name()));
  return names.empty() ? "" : fmt::format(" {} {}.", verb, fmt::join(names, ", "));
}

option_text describe(const CLI::Option& option) {
  auto text = split_default(option.get_description(), is_flag(option) ? "" : option.get_default_str());
  text.description += relation("Needs", option.get_needs()) + relation("Excludes", option.get_excludes());
  return text;
}

/// Leaves out the hidden options, --help and --version.
std::vector<const CLI::Option*> listed_options(const CLI::App& command) {
  return command.get_options([](const CLI::Option* option) {
    return !option->get_group().empty() && !option->check_lname("help") && !option->check_lname("version");
  });
}

std::vector<redis::parameter_value> find_parameters(std::string_view pattern) {
  const std::string_view patterns[] = {pattern};
  auto found = redis::find_parameters(redis::settings{}, patterns);
  std::ranges::sort(found, {}, &redis::parameter_value::name);
  return found;
}

/// Such an option is listed with the settings of CONFIG instead.
bool is_changeable(const CLI::Option& option) {
  const auto& name = option.get_lnames().front();
  return !find_parameters(name).empty() &&
         redis::describe_parameter(name).kind != redis::parameter_kind::fixed;
}

std::string server_options(const CLI::App& app) {
  std::string text, group;
  for (const auto* option : listed_options(app)) {
    if (is_changeable(*option))
      continue;
    if (option->get_group() != group) {
      group = option->get_group();
      text +=
          fmt::format("\n### {}\n\n", group) + table_head({"option", "default", "variable", "description"});
    }
    const auto about = describe(*option);
    text +=
        table_row({synopsis(*option), about.default_value, code(option->get_envname()), about.description});
  }
  return text;
}

std::string usage(const CLI::App& command) {
  const auto options = listed_options(command);
  auto line = "troupe-server " + command.get_name();
  if (!std::ranges::all_of(options, &CLI::Option::get_positional))
    line += " [OPTIONS]";
  for (const auto* option : options) {
    const auto name = option->get_name() + (option->get_items_expected_max() > 1 ? "..." : "");
    if (option->get_positional())
      line += option->get_required() ? fmt::format(" {}", name) : fmt::format(" [{}]", name);
  }
  return line;
}

std::string subcommands(const CLI::App& app) {
  std::string text;
  for (const auto* command : app.get_subcommands({})) {
    text += fmt::format("\n### {}\n\n{}\n\n    {}\n\n", command->get_name(),
                        sentence(command->get_description()), usage(*command));
    text += table_head({"argument", "default", "description"});
    for (const auto* option : listed_options(*command)) {
      const auto about = describe(*option);
      text += table_row({synopsis(*option), about.default_value, about.description});
    }
    if (const auto footer = command->get_footer(); !footer.empty())
      text += fmt::format("\n{}\n", footer);
  }
  return text;
}

// ---- the settings of CONFIG

/// Empty if no option of the same name works.
std::string variable_of(const CLI::App& app, std::string_view name) {
  const auto* const option = app.get_option_no_throw(fmt::format("--{}", name));
  return option == nullptr || option->get_group().empty() ? "" : option->get_envname();
}

template <redis::parameter_kind kind>
std::string changeable_settings(const CLI::App& app) {
  auto text = '\n' + table_head({"setting", "default", "variable", "description"});
  for (const auto& parameter : find_parameters("*"))
    if (const auto help = redis::describe_parameter(parameter.name); help.kind == kind) {
      const auto about = split_default(help.description, help.default_value);
      text += table_row({with_value(parameter.name, help.value_name), about.default_value,
                         code(variable_of(app, parameter.name)), about.description});
    }
  return text;
}

template <redis::parameter_kind kind>
std::string compatibility_settings(const CLI::App&) {
  auto text = '\n' + table_head({"setting", "value", "notes"});
  for (const auto& parameter : find_parameters("*"))
    if (const auto help = redis::describe_parameter(parameter.name); help.kind == kind) {
      const auto about = split_default(help.description, help.default_value);
      text += table_row({code(parameter.name), about.default_value, about.description});
    }
  return text;
}

// ---- commands

using store::command_flag;
using store::command_info;

enum class command_kind : unsigned char { of_redis, of_troupe, refused };

command_kind classify(const command_info& command) {
  if (command.summary.starts_with("Not supported") || command.summary.starts_with("Fails, because"))
    return command_kind::refused;
  return command.name.starts_with("TROUPE ") ? command_kind::of_troupe : command_kind::of_redis;
}

/// The commands of the client port, sorted by name.
std::vector<const command_info*> commands_of(command_kind kind) {
  const redis::dispatch_table table(redis::service::data, store::all_commands());
  std::vector<const command_info*> rows;
  for (const auto* command : table.all()) // Only the rows of containers can belong to the table.
    if (!command->info().has(command_flag::container) && classify(command->info()) == kind)
      rows.push_back(command->row);
  return rows;
}

std::string syntax(const command_info& command) {
  return code(fmt::format("{}{}{}", command.name, command.arguments.empty() ? "" : " ", command.arguments));
}

std::string request_path(const command_info& command) {
  if (store::is_local(command))
    return "node";
  return store::changes_state(command) ? "log" : "read";
}

std::string category_names(const command_info& command) {
  std::vector<std::string_view> names;
  for (const auto& [category, name] : store::acl_category_names)
    if (intersects(store::acl_categories(command), category))
      names.push_back(name.substr(1));
  return fmt::format("{}", fmt::join(names, ", "));
}

std::string notes(const command_info& command) {
  constexpr std::pair<command_flag, std::string_view> flag_notes[] = {
      {command_flag::blocking, "Can block."},
      {command_flag::denyoom, "Needs memory."},
      {command_flag::no_auth, "Needs no login."},
      {command_flag::no_multi, "Not in `MULTI`."},
      {command_flag::noscript, "Not in scripts."}};
  std::vector<std::string_view> found;
  if (command.summary.starts_with("No-op") || command.summary.starts_with("Always empty"))
    found.push_back(command.summary);
  for (const auto& [flag, note] : flag_notes)
    if (command.has(flag))
      found.push_back(note);
  return fmt::format("{}", fmt::join(found, " "));
}

std::string redis_commands(const CLI::App&) {
  std::map<std::string_view, std::string> rows_by_group;
  for (const auto* command : commands_of(command_kind::of_redis))
    rows_by_group[command->group] +=
        table_row({syntax(*command), request_path(*command), category_names(*command), notes(*command)});
  std::vector<std::string> links;
  std::string tables;
  for (const auto& [group, rows] : rows_by_group) {
    links.push_back(fmt::format("[{0}](#{0})", group));
    tables += fmt::format("\n### {}\n\n{}{}", group,
                          table_head({"command", "path", "ACL categories", "notes"}), rows);
  }
  return fmt::format("\nGroups: {}.\n{}", fmt::join(links, ", "), tables);
}

std::string troupe_commands(const CLI::App&) {
  auto text = '\n' + table_head({"command", "description", "ACL categories", "notes"});
  for (const auto* command : commands_of(command_kind::of_troupe))
    text += table_row(
        {syntax(*command), std::string(command->summary), category_names(*command), notes(*command)});
  return text;
}

std::string sentinel_commands(const CLI::App&) {
  auto text = '\n' + table_head({"command", "description"});
  for (const auto& command : redis::sentinel_commands())
    text += table_row({syntax(command), std::string(command.summary)});
  return text;
}

std::string refused_commands(const CLI::App&) {
  auto text = '\n' + table_head({"command", "reason"});
  for (const auto* command : commands_of(command_kind::refused))
    text += table_row({code(command->name), std::string(command->summary)});
  return text;
}

// ---- pages

std::string generate(const CLI::App& app, const std::string& name) {
  using redis::parameter_kind;
  const std::map<std::string, std::string (*)(const CLI::App&)> generators{
      {"server options", server_options},
      {"subcommands", subcommands},
      {"cluster-wide settings", changeable_settings<parameter_kind::cluster_wide>},
      {"per-node settings", changeable_settings<parameter_kind::per_node>},
      {"fixed settings", compatibility_settings<parameter_kind::fixed>},
      {"ignored settings", compatibility_settings<parameter_kind::ignored>},
      {"Redis commands", redis_commands},
      {"Troupe commands", troupe_commands},
      {"Sentinel commands", sentinel_commands},
      {"refused commands", refused_commands}};
  const auto found = generators.find(name);
  if (found == generators.end())
    throw usage_error(fmt::format("nothing generates \"{}\"", name));
  return found->second(app);
}

} // namespace
} // namespace reference

std::string fill_reference_page(const CLI::App& app, std::string_view page) {
  constexpr std::string_view opening = "<!-- generated: ", after_name = " -->\n", closing = "<!-- end -->";
  std::string filled;
  for (auto at = page.find(opening); at != page.npos; at = page.find(opening)) {
    const auto name_begin = at + opening.size();
    const auto name_end = page.find(after_name, name_begin);
    const auto end = page.find(closing, name_end);
    if (end == page.npos)
      throw usage_error(fmt::format("a generated part lacks its {}", closing));
    filled += page.substr(0, name_end + after_name.size());
    filled += reference::generate(app, std::string(page.substr(name_begin, name_end - name_begin))) + '\n';
    page.remove_prefix(end);
  }
  return filled.append(page);
}

} // namespace troupe::app
