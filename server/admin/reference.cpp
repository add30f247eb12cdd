#include "server/admin/reference.hpp"

#include "server/common/reference_page.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::app {

namespace reference {
namespace {

std::string usage(const CLI::App& command) {
  const auto options = listed_options(command);
  auto line = "troupe-admin " + command.get_name();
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
    text += fmt::format("\n## {}\n\n{}\n\n    {}\n\n", command->get_name(),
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

} // namespace
} // namespace reference

std::string fill_admin_reference(const CLI::App& app, std::string_view page) {
  return reference::fill_page(page, [&app](const std::string& name) {
    if (name != "subcommands")
      throw usage_error(fmt::format("nothing generates \"{}\"", name));
    return reference::subcommands(app);
  });
}

} // namespace troupe::app
