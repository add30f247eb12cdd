#include "server/resp/access/redaction.hpp"

#include "server/resp/access/absent_commands.hpp"
#include "server/store/acl/password.hpp"
#include "server/store/acl/rules.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/text/ascii.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace {

std::string_view validate_command_rule(const store::command_rule& rule, dispatch_table& commands) {
  if (is_absent_command(rule.first_argument.empty()
                            ? rule.command
                            : fmt::format("{}|{}", rule.command, rule.first_argument)))
    return {};
  const auto* const command = commands.find(rule.command);
  if (command == nullptr)
    return store::unknown_command_rule;
  std::string_view rest = rule.first_argument;
  const auto first = store::take_until(rest, '|');
  if (command->subcommands.empty()) // a first argument can only be allowed
    return first.empty() == rule.first_argument.empty() && rest.empty() && (rule.allows || first.empty())
               ? ""
               : store::unknown_command_rule;
  if (!rule.first_argument.empty() && first != "help" &&
      commands.find(fmt::format("{}|{}", rule.command, first)) == nullptr)
    return store::unknown_command_rule;
  if (!rest.empty())
    return rule.allows ? "Allowing first-arg of a subcommand is not supported" : store::unknown_command_rule;
  return {};
}

/// Removes rules such as `-@json`, which match no command. The store cannot parse them.
/// @param argument  one rule, or several of a selector, with or without its parentheses
std::string without_absent_categories(std::string_view argument) {
  std::string kept;
  while (!argument.empty()) {
    auto word = argument.substr(0, argument.find(' '));
    const auto space = argument.substr(word.size(), 1);
    argument.remove_prefix(word.size() + space.size());
    const auto opening = word.substr(0, word.starts_with('(') ? 1 : 0);
    word.remove_prefix(opening.size());
    const auto rule = word.substr(0, word.size() - (word.ends_with(')') ? 1 : 0));
    if ((rule.starts_with('+') || rule.starts_with('-')) &&
        is_absent_category(store::to_lower(rule.substr(1))))
      word.remove_prefix(rule.size());
    kept.append(opening).append(word).append(space);
  }
  return kept;
}

/// Only the store knows whether a password to remove exists, so the check adds it instead.
std::string validate_rules(std::vector<std::string> rules, dispatch_table& commands,
                           dispatch_table& sentinel_commands) {
  for (auto& rule : rules)
    if (rule.starts_with('!') && store::is_password_hash(rule.substr(1)))
      rule[0] = '#';
  store::acl_user scratch;
  return apply_rules(scratch, std::vector<std::string_view>(rules.begin(), rules.end()),
                     [&](const store::command_rule& rule) {
                       return validate_command_rule(rule, commands.find(rule.command) ? commands
                                                                                      : sentinel_commands);
                     });
}

} // namespace

troupe::command redact(const store::command_info& command, arg_span args) {
  std::vector<std::string_view> shown(args.begin(), args.end());
  const auto name_words = 1 + static_cast<std::size_t>(std::ranges::count(command.name, ' '));
  for (auto n = name_words; n < args.size(); ++n)
    if (command.is_secret == nullptr || command.is_secret(args, n))
      shown[n] = "(redacted)";
  return troupe::command(shown);
}

hashed_setuser hash_passwords(arg_span args, const user_directory& users, dispatch_table& commands,
                              dispatch_table& sentinel_commands) {
  const auto name = args[2];
  if (auto error = store::validate_user_name(name); !error.empty())
    return {.error = std::move(error)};
  if (name.starts_with('>'))
    return {.error = "ERR The username is missing: it must precede the rules"};
  if (args.size() > store::max_user_bytes / 2) // bounds the hashing
    return {.error = fmt::format("ERR The rules of a user exceed {} bytes", store::max_user_bytes)};
  std::vector<std::string> rules;
  for (const auto rule : args.subspan(3))
    rules.push_back(rule.starts_with('>')   ? '#' + store::hash_password(rule.substr(1))
                    : rule.starts_with('<') ? '!' + store::hash_password(rule.substr(1))
                                            : without_absent_categories(rule));
  // The node's password ends with `nopass`. To keep `>new` from revoking it, the user gets it first.
  const auto node_password = users.node_password_in_effect();
  const auto is_password = [](const std::string& rule) {
    return rule.starts_with('#') || rule.starts_with('!');
  };
  if (name == store::user_table::default_name && !node_password.empty() &&
      std::ranges::any_of(rules, is_password))
    rules.insert(rules.begin(), fmt::format("#{}", node_password));
  if (auto error = validate_rules(rules, commands, sentinel_commands); !error.empty())
    return {.error = std::move(error)};
  std::vector<std::string_view> hashed(args.begin(), args.begin() + 3);
  hashed.insert(hashed.end(), rules.begin(), rules.end());
  return {.command = troupe::command(hashed)};
}

} // namespace troupe::resp
