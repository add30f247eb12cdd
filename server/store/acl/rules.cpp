#include "server/store/acl/rules.hpp"

#include "server/store/acl/password.hpp"
#include "server/store/text/ascii.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>

namespace troupe::store {

namespace acl_rules {
namespace {

/// Says why a rule is invalid. Empty on success.
using problem = std::string_view;

constexpr problem syntax_error = "Syntax error";
constexpr problem too_many_rules = "A user can have at most 1024 rules";
constexpr std::string_view separators{" \t\n\v\f\r\0", 7};

bool has_separator(std::string_view text) { return text.find_first_of(separators) != text.npos; }

std::size_t rule_count(const acl_selector& selector) {
  return 1 + selector.commands.size() + selector.keys.size() + selector.channels.size();
}

// ---- selectors

void set_all_keys(acl_selector& selector, bool is_allowed) {
  selector.has_all_keys = is_allowed;
  selector.keys.clear();
}
void set_all_channels(acl_selector& selector, bool is_allowed) {
  selector.has_all_channels = is_allowed;
  selector.channels.clear();
}
void set_all_commands(acl_selector& selector, bool is_allowed) {
  selector.has_all_commands = is_allowed;
  selector.commands.clear();
}

/// Returns false if the rule is none of these keywords.
bool apply_selector_keyword(acl_selector& selector, std::string_view keyword) {
  if (keyword == "allkeys" || keyword == "~*" || keyword == "resetkeys")
    set_all_keys(selector, keyword != "resetkeys");
  else if (keyword == "allchannels" || keyword == "&*" || keyword == "resetchannels")
    set_all_channels(selector, keyword != "resetchannels");
  else if (keyword == "allcommands" || keyword == "+@all")
    set_all_commands(selector, true);
  else if (keyword == "nocommands" || keyword == "-@all")
    set_all_commands(selector, false);
  else
    return false;
  return true;
}

/// `~pattern`, or `%R~pattern` with R, W or both.
problem add_key_rule(acl_selector& selector, std::string_view rule) {
  if (selector.has_all_keys)
    return "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any "
           "effect. Try 'resetkeys' to start with an empty list of patterns";
  const auto tilde = rule.find('~');
  const auto mode = tilde == 0 ? "rw" : to_lower(rule.substr(1, tilde - 1));
  if (tilde == rule.npos || (mode != "r" && mode != "w" && mode != "rw" && mode != "wr"))
    return syntax_error;
  const auto pattern = rule.substr(tilde + 1);
  const auto found = std::ranges::find(selector.keys, pattern, &key_rule::pattern);
  auto& added =
      found != selector.keys.end() ? *found : selector.keys.emplace_back(key_rule{std::string(pattern)});
  added.may_read |= mode != "w";
  added.may_write |= mode != "r";
  if (added.may_read && added.may_write && pattern == "*") // described as `~*`, so it must mean the same
    set_all_keys(selector, true);
  return {};
}

problem add_channel_rule(acl_selector& selector, std::string_view pattern) {
  if (selector.has_all_channels)
    return "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have "
           "any effect. Try 'resetchannels' to start with an empty list of channels";
  if (std::ranges::find(selector.channels, pattern) == selector.channels.end())
    selector.channels.emplace_back(pattern);
  return {};
}

/// @param text  lower case
problem add_command_rule(acl_selector& selector, std::string_view text,
                         const command_rule_validator& validate) {
  command_rule rule{.allows = text[0] == '+'};
  text.remove_prefix(1);
  if (text.ends_with('|'))
    return syntax_error;
  if (text.starts_with('@')) {
    rule.category = parse_acl_category(text.substr(1));
  } else {
    rule.command = take_until(text, '|');
    rule.first_argument = text;
  }
  if (rule.category == acl::none && rule.command.empty())
    return unknown_command_rule;
  if (const auto invalid = validate && rule.category == acl::none ? validate(rule) : problem();
      !invalid.empty())
    return invalid;
  std::erase_if(selector.commands, [&](const command_rule& earlier) { // those that can no longer decide
    return earlier.category == rule.category && earlier.command == rule.command &&
           (rule.first_argument.empty() || earlier.first_argument == rule.first_argument);
  });
  selector.commands.push_back(std::move(rule));
  return {};
}

/// Precondition: the rule is not empty.
problem apply_selector_rule(acl_selector& selector, std::string_view rule,
                            const command_rule_validator& validate) {
  const auto lower = to_lower(rule);
  if (has_separator(rule))
    return syntax_error;
  if (apply_selector_keyword(selector, lower))
    return {};
  if (rule[0] == '~' || rule[0] == '%')
    return add_key_rule(selector, rule);
  if (rule[0] == '&')
    return add_channel_rule(selector, rule.substr(1));
  return rule[0] == '+' || rule[0] == '-' ? add_command_rule(selector, lower, validate) : syntax_error;
}

// ---- users

/// @param rules  without the parentheses
problem add_selector(acl_user& user, std::string_view rules, const command_rule_validator& validate) {
  auto& selector = user.selectors.emplace_back();
  while (!rules.empty()) {
    const auto rule = take_until(rules, ' ');
    if (const auto invalid = rule.empty() ? problem() : apply_selector_rule(selector, rule, validate);
        !invalid.empty())
      return invalid;
    if (rule_count(selector) > max_user_rules)
      return too_many_rules;
  }
  return {};
}

problem change_password(acl_user& user, bool adds, std::string_view hash) {
  if (!is_password_hash(hash))
    return "The password hash must be exactly 64 characters and contain only lowercase hexadecimal "
           "characters";
  if (!adds)
    return std::erase(user.passwords, hash) > 0
               ? problem()
               : "The password you are trying to remove from the user does not exist";
  if (!has_password(user, hash))
    user.passwords.emplace_back(hash);
  user.has_nopass = false;
  return {};
}

/// Returns false if the rule is none of these keywords.
bool apply_user_keyword(acl_user& user, std::string_view keyword) {
  if (keyword == "on" || keyword == "off") {
    user.is_enabled = keyword == "on";
  } else if (keyword == "nopass" || keyword == "resetpass") {
    user.has_nopass = keyword == "nopass";
    user.passwords.clear();
  } else if (keyword == "sanitize-payload" || keyword == "skip-sanitize-payload") {
    user.skips_sanitization = keyword != "sanitize-payload";
  } else if (keyword == "clearselectors") {
    user.selectors.resize(1);
  } else if (keyword == "reset") {
    user = {user.name, user.id, user.credentials_revision};
  } else {
    return false;
  }
  return true;
}

problem apply_user_rule(acl_user& user, std::string_view rule, const command_rule_validator& validate) {
  if (rule.empty() || apply_user_keyword(user, to_lower(rule)))
    return {};
  if (rule[0] == '#' || rule[0] == '!')
    return change_password(user, rule[0] == '#', rule.substr(1));
  if (rule[0] == '(' && rule.ends_with(')'))
    return add_selector(user, rule.substr(1, rule.size() - 2), validate);
  return apply_selector_rule(user.selectors.front(), rule, validate);
}

std::size_t rule_count(const acl_user& user) {
  auto count = user.passwords.size();
  for (const auto& selector : user.selectors)
    count += rule_count(selector);
  return count;
}

/// Cuts an invalid rule where a password may begin, as in `(+get >secret)` or `on >secret`.
std::string quotable(std::string_view rule) {
  const auto password = rule.find_first_of("<>");
  return password == rule.npos ? std::string(rule)
                               : fmt::format("{}(redacted)", rule.substr(0, password + 1));
}

template <class Rules>
std::size_t total_bytes(const Rules& rules) {
  return std::accumulate(rules.begin(), rules.end(), std::size_t{0},
                         [](std::size_t sum, const auto& rule) { return sum + rule.size() + 1; });
}

void append(std::vector<std::string>& rules, const std::vector<std::string>& more) {
  rules.insert(rules.end(), more.begin(), more.end());
}

std::vector<std::string> describe_selector(const acl_selector& selector) {
  auto rules = describe_keys(selector);
  if (!selector.has_all_channels)
    rules.emplace_back("resetchannels");
  append(rules, describe_channels(selector));
  append(rules, describe_commands(selector));
  return rules;
}

} // namespace
} // namespace acl_rules

std::string apply_rules(acl_user& user, std::span<const std::string_view> rules,
                        const command_rule_validator& validate) {
  const auto size_error = [] {
    return fmt::format("ERR The rules of a user exceed {} bytes", max_user_bytes);
  };
  if (acl_rules::total_bytes(rules) > max_user_bytes)
    return size_error();
  for (auto next = rules.begin(); next != rules.end();) {
    const auto first = *next++;
    std::string rule(first);
    while (first.starts_with('(') && !rule.ends_with(')')) {
      if (next == rules.end())
        return fmt::format("ERR Unmatched parenthesis in acl selector starting at '{}'.",
                           acl_rules::quotable(first));
      (rule += ' ') += *next++;
    }
    auto invalid = acl_rules::apply_user_rule(user, rule, validate);
    if (invalid.empty() && acl_rules::rule_count(user) > max_user_rules)
      invalid = acl_rules::too_many_rules;
    if (!invalid.empty())
      return fmt::format("ERR Error in ACL SETUSER modifier '{}': {}", acl_rules::quotable(rule), invalid);
  }
  return acl_rules::total_bytes(describe_user(user)) > max_user_bytes ? size_error() : "";
}

std::string validate_user_name(std::string_view name) {
  if (acl_rules::has_separator(name))
    return "ERR Usernames can't contain spaces or null characters";
  return name.size() > max_user_name_bytes
             ? fmt::format("ERR Usernames can have at most {} bytes", max_user_name_bytes)
             : "";
}

std::vector<std::string> describe_user(const acl_user& user) {
  auto rules = describe_flags(user);
  for (const auto& hash : user.passwords)
    rules.push_back('#' + hash);
  acl_rules::append(rules, acl_rules::describe_selector(user.selectors.front()));
  for (const auto& selector : std::span(user.selectors).subspan(1))
    rules.push_back(fmt::format("({})", join_rules(acl_rules::describe_selector(selector))));
  return rules;
}

std::vector<std::string> describe_flags(const acl_user& user) {
  std::vector<std::string> flags{user.is_enabled ? "on" : "off"};
  if (user.has_nopass)
    flags.emplace_back("nopass");
  flags.emplace_back(user.skips_sanitization ? "skip-sanitize-payload" : "sanitize-payload");
  return flags;
}

std::vector<std::string> describe_commands(const acl_selector& selector) {
  std::vector<std::string> rules{selector.has_all_commands ? "+@all" : "-@all"};
  for (const auto& rule : selector.commands)
    rules.push_back(fmt::format("{}{}{}{}{}", rule.allows ? '+' : '-', acl_category_name(rule.category),
                                rule.command, rule.first_argument.empty() ? "" : "|", rule.first_argument));
  return rules;
}

std::vector<std::string> describe_keys(const acl_selector& selector) {
  if (selector.has_all_keys)
    return {"~*"};
  std::vector<std::string> rules;
  for (const auto& rule : selector.keys)
    rules.push_back((!rule.may_write ? "%R~" : !rule.may_read ? "%W~" : "~") + rule.pattern);
  return rules;
}

std::vector<std::string> describe_channels(const acl_selector& selector) {
  if (selector.has_all_channels)
    return {"&*"};
  std::vector<std::string> rules;
  for (const auto& pattern : selector.channels)
    rules.push_back('&' + pattern);
  return rules;
}

std::string join_rules(const std::vector<std::string>& rules) {
  std::string text;
  for (const auto& rule : rules)
    (text += text.empty() ? "" : " ") += rule;
  return text;
}

} // namespace troupe::store
