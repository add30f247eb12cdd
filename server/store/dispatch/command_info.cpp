#include "server/store/dispatch/command_info.hpp"

#include "server/store/text/ascii.hpp"

#include <utility>

namespace troupe::store {

namespace {

constexpr std::pair<std::string_view, acl> group_categories[] = {
    {"bitmap", acl::bitmap}, {"connection", acl::connection},    {"hash", acl::hash},
    {"list", acl::list},     {"hyperloglog", acl::hyperloglog},  {"scripting", acl::scripting},
    {"set", acl::set},       {"sorted-set", acl::sortedset},     {"stream", acl::stream},
    {"string", acl::string}, {"transactions", acl::transaction}, {"geo", acl::geo},
};

constexpr std::pair<command_flag, acl> flag_categories[] = {
    {command_flag::write, acl::write},
    {command_flag::admin, acl::admin | acl::dangerous},
    {command_flag::pubsub, acl::pubsub},
    {command_flag::blocking, acl::blocking},
};

} // namespace

acl acl_categories(const command_info& command) {
  if (command.has(command_flag::container))
    return acl::slow;
  auto categories = command.extra_categories | (command.has(command_flag::fast) ? acl::fast : acl::slow);
  for (const auto& [group, category] : group_categories)
    if (command.group == group)
      categories = categories | category;
  for (const auto& [flag, category] : flag_categories)
    if (command.has(flag))
      categories = categories | category;
  if (command.has(command_flag::readonly) && !command.has(command_flag::calls_script))
    categories = categories | acl::read;
  return categories;
}

acl parse_acl_category(std::string_view name) {
  for (const auto& [category, prefixed_name] : acl_category_names)
    if (equals_ignore_case(prefixed_name.substr(1), name))
      return category;
  return acl::none;
}

std::string_view acl_category_name(acl category) {
  for (const auto& [known, name] : acl_category_names)
    if (known == category)
      return name;
  return {};
}

} // namespace troupe::store
