#include "server/app/options/reference.hpp"

#include "server/common/reference_page.hpp"
#include "server/resp/commands/command_table.hpp"
#include "server/resp/settings.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <set>

namespace troupe::app {

namespace reference {
namespace {

using namespace common::reference;

// ---- options

std::string server_options(const CLI::App& app) {
  std::string text, group;
  for (const auto* option : listed_options(app)) {
    if (const auto* const parameter = resp::find_parameter(option->get_lnames().front());
        parameter != nullptr && parameter->is_tunable())
      continue; // it is listed with the settings of CONFIG
    if (option->get_group() != group) {
      group = option->get_group();
      text +=
          fmt::format("\n### {}\n\n", group) + table_head({"option", "default", "variable", "description"});
    }
    const auto about = describe_option(*option);
    text +=
        table_row({synopsis(*option), about.default_value, code(option->get_envname()), about.description});
  }
  return text;
}

// ---- the settings of CONFIG

std::vector<resp::parameter> parameters_of(std::initializer_list<resp::parameter_kind> kinds) {
  std::vector<resp::parameter> rows;
  for (const auto& row : resp::all_parameters())
    if (std::ranges::count(kinds, row.kind) > 0)
      rows.push_back(row);
  std::ranges::sort(rows, {}, &resp::parameter::name);
  return rows;
}

std::string default_of(const resp::parameter& row) {
  return row.default_rule.empty() ? code(row.default_value()) : std::string(row.default_rule);
}

template <resp::parameter_kind... kinds>
std::string changeable_settings(const CLI::App& app) {
  auto text = '\n' + table_head({"setting", "default", "variable", "description"});
  for (const auto& row : parameters_of({kinds...})) {
    const auto variable =
        row.is_tunable() ? app.get_option(fmt::format("--{}", row.name))->get_envname() : "";
    text += table_row(
        {with_value(row.name, row.type.name), default_of(row), code(variable), sentence(row.help())});
  }
  return text;
}

template <resp::parameter_kind... kinds>
std::string compatibility_settings(const CLI::App&) {
  auto text = '\n' + table_head({"setting", "value", "notes"});
  for (const auto& row : parameters_of({kinds...}))
    text += table_row({code(row.name), default_of(row), sentence(row.help())});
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
  const resp::dispatch_table table(resp::all_port_commands().data);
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
  for (const auto& command : resp::sentinel_commands())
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
  using resp::parameter_kind;
  const std::map<std::string, std::string (*)(const CLI::App&)> generators{
      {"server options", server_options},
      {"cluster-wide settings", changeable_settings<parameter_kind::cluster_wide, parameter_kind::password>},
      {"per-node settings", changeable_settings<parameter_kind::per_node>},
      {"fixed settings", compatibility_settings<parameter_kind::fixed, parameter_kind::immutable>},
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
  return common::reference::fill_page(
      page, [&app](const std::string& name) { return reference::generate(app, name); });
}

} // namespace troupe::app
