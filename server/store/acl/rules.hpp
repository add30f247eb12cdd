#pragma once
// The rule language of ACL SETUSER and ACL LIST.

#include "server/store/acl/user.hpp"

#include <functional>

namespace troupe::store {

/// Limits on one user. Rules are passwords, selectors, patterns and command rules.
inline constexpr std::size_t max_user_name_bytes = 255;
inline constexpr std::size_t max_user_rules = 1'024;
inline constexpr std::size_t max_user_bytes = 64 << 10;

/// Returns why a command rule is invalid, or an empty string.
using command_rule_validator = std::function<std::string_view(const command_rule&)>;
inline constexpr std::string_view unknown_command_rule = "Unknown command or category name in ACL";

/// Applies the arguments of ACL SETUSER in order. A selector may span several. Passwords must be hashed
/// (`#hash`, `!hash`), so `>password` and `<password` are syntax errors. Returns an error reply that quotes
/// no password, or an empty string. After an error the user is partly modified.
/// @param validate  null to accept any command name, which keeps the result independent of the command table
std::string apply_rules(acl_user& user, std::span<const std::string_view> rules,
                        const command_rule_validator& validate = nullptr);

/// Returns the error reply for an invalid name, or an empty string.
std::string validate_user_name(std::string_view name);

/// Rules that turn a new user into this one, as in ACL LIST. Each selector is one element.
std::vector<std::string> describe_user(const acl_user& user);

/// The parts of ACL GETUSER.
std::vector<std::string> describe_flags(const acl_user& user);
std::vector<std::string> describe_commands(const acl_selector& selector);
std::vector<std::string> describe_keys(const acl_selector& selector);
std::vector<std::string> describe_channels(const acl_selector& selector);
/// Joins with spaces.
std::string join_rules(const std::vector<std::string>& rules);

} // namespace troupe::store
