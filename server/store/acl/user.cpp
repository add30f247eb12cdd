#include "server/store/acl/user.hpp"

#include "server/store/acl/password.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/text/ascii.hpp"
#include "server/store/text/glob.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::store {

namespace permissions {
namespace {

using cluster::denial_reason;
using argument_span = std::span<const std::string_view>;

/// Bounds the work of matching, which is the product of the patterns and the arguments.
class pattern_matcher {
 public:
  explicit pattern_matcher(std::uint64_t& steps_left) : steps_left_(steps_left) {}

  /// Counts one rule. Returns false if the check has taken too long.
  bool try_rule() {
    if (steps_left_ == 0)
      return false;
    --steps_left_;
    return true;
  }
  bool matches(std::string_view pattern, std::string_view text) {
    return glob_match(pattern, text, steps_left_).value_or(false);
  }

 private:
  std::uint64_t& steps_left_;
};

bool allows_key(const acl_selector& selector, std::string_view key, key_flag flags,
                pattern_matcher& matcher) {
  const bool reads = intersects(flags, key_flag::access);
  const bool writes = intersects(flags, key_flag::insert | key_flag::update | key_flag::delete_);
  return std::ranges::any_of(selector.keys, [&](const key_rule& rule) {
    return matcher.try_rule() && (rule.may_read || !reads) && (rule.may_write || !writes) &&
           matcher.matches(rule.pattern, key);
  });
}

bool allows_channel(const acl_selector& selector, std::string_view channel, bool is_pattern,
                    pattern_matcher& matcher) {
  return selector.has_all_channels || std::ranges::any_of(selector.channels, [&](const std::string& pattern) {
           return matcher.try_rule() && (is_pattern ? pattern == channel : matcher.matches(pattern, channel));
         });
}

/// The channels follow the command name. Unsubscribing needs no permission.
std::size_t channel_count(const command_info& info, argument_span args) {
  if (info.name == "PUBLISH" || info.name == "SPUBLISH")
    return 1;
  const bool subscribes = info.name == "SUBSCRIBE" || info.name == "SSUBSCRIBE" || info.name == "PSUBSCRIBE";
  return subscribes ? args.size() - 1 : 0;
}

struct denied_argument {
  denial_reason reason = denial_reason::command;
  std::size_t position = 0; ///< of the key or channel
  auto operator<=>(const denied_argument&) const = default;
};

/// Checks one request against any number of selectors.
class request_checker {
 public:
  request_checker(const command_info& info, argument_span args, std::uint64_t& steps_left)
      : info_(info), args_(args), matcher_(steps_left) {}

  std::optional<denied_argument> check(const acl_selector& selector) {
    if (!info_.has(command_flag::no_auth) && !allows_command(selector))
      return denied_argument{};
    if (!selector.has_all_keys)
      for (const auto& key : keys())
        if (!intersects(key.flags, key_flag::not_key) &&
            !allows_key(selector, args_[key.position], key.flags, matcher_))
          return denied_argument{denial_reason::key, key.position};
    const auto channels = selector.has_all_channels ? 0 : channel_count(info_, args_);
    for (std::size_t n = 1; n <= channels; ++n)
      if (!allows_channel(selector, args_[n], info_.name == "PSUBSCRIBE", matcher_))
        return denied_argument{denial_reason::channel, n};
    return std::nullopt;
  }

 private:
  bool allows_command(const acl_selector& selector) const {
    const auto categories = acl_categories(info_);
    for (auto rule = selector.commands.rbegin(); rule != selector.commands.rend(); ++rule)
      if (rule->category != acl::none ? intersects(categories, rule->category) : names_request(*rule))
        return rule->allows;
    return selector.has_all_commands;
  }
  bool names_request(const command_rule& rule) const {
    return equals_ignore_case(args_[0], rule.command) &&
           (rule.first_argument.empty() ||
            (args_.size() > 1 && equals_ignore_case(args_[1], rule.first_argument)));
  }
  const std::vector<key_reference>& keys() {
    if (!keys_)
      keys_ = find_keys(info_, args_);
    return *keys_;
  }

  const command_info& info_;
  argument_span args_;
  std::optional<std::vector<key_reference>> keys_;
  pattern_matcher matcher_;
};

std::string denied_object(const denied_argument& denied, const command_info& info, argument_span args) {
  if (denied.reason != denial_reason::command)
    return std::string(args[denied.position].substr(0, cluster::access_denied::max_text_bytes));
  return info.name == "HELP" ? to_lower(args[0]) + "|help" : display_name(info); // containers share that row
}

} // namespace
} // namespace permissions

bool has_password(const acl_user& user, std::string_view hash) {
  return std::ranges::count_if(user.passwords, [&](const auto& own) { return are_hashes_equal(own, hash); }) >
         0;
}

std::optional<cluster::access_denied> check_permission(const acl_user& user, const command_info& info,
                                                       std::span<const std::string_view> args,
                                                       std::uint64_t* steps_left) {
  auto own_steps = max_acl_steps;
  permissions::request_checker checker(info, args, steps_left != nullptr ? *steps_left : own_steps);
  permissions::denied_argument closest; // of the selector that got furthest
  for (const auto& selector : user.selectors) {
    const auto denied = checker.check(selector);
    if (!denied)
      return std::nullopt;
    closest = std::max(closest, *denied);
  }
  return cluster::access_denied{closest.reason, cluster::denial_context::toplevel,
                                permissions::denied_object(closest, info, args), user.name};
}

bool can_read_any_key(const acl_user& user, const command_info& info, std::span<const std::string_view> args,
                      std::uint64_t& steps_left) {
  permissions::request_checker checker(info, args, steps_left);
  const auto reads_all = [](const key_rule& rule) { return rule.may_read && rule.pattern == "*"; };
  return std::ranges::any_of(user.selectors, [&](const acl_selector& selector) {
    return (selector.has_all_keys || std::ranges::any_of(selector.keys, reads_all)) &&
           !checker.check(selector);
  });
}

bool can_access_key(const acl_user& user, std::string_view key, key_flag flags, std::uint64_t& steps_left) {
  permissions::pattern_matcher matcher(steps_left);
  return std::ranges::any_of(user.selectors, [&](const acl_selector& selector) {
    return selector.has_all_keys || permissions::allows_key(selector, key, flags, matcher);
  });
}

bool can_access_channel(const acl_user& user, std::string_view channel, bool is_pattern) {
  auto steps_left = max_acl_steps;
  permissions::pattern_matcher matcher(steps_left);
  return std::ranges::any_of(user.selectors, [&](const acl_selector& selector) {
    return permissions::allows_channel(selector, channel, is_pattern, matcher);
  });
}

std::string describe_denial(const cluster::access_denied& denial, bool is_verbose) {
  if (denial.reason == cluster::denial_reason::command)
    return fmt::format("User {} has no permissions to run the '{}' command", denial.user, denial.object);
  return is_verbose ? fmt::format("User {} has no permissions to access the '{}' {}", denial.user,
                                  denial.object, to_string(denial.reason))
                    : fmt::format("No permissions to access a {}", to_string(denial.reason));
}

std::string denial_error(const cluster::access_denied& denial) {
  using cluster::denial_reason;
  if (denial.context == cluster::denial_context::toplevel)
    return "NOPERM " + describe_denial(denial);
  if (denial.context == cluster::denial_context::lua)
    return "ERR ACL failure in script: " + describe_denial(denial);
  return fmt::format(
      "NOPERM ACLs rules changed between the moment the transaction was accumulated and the "
      "EXEC call. This command is no longer allowed for the following reason: no permission {}",
      denial.reason == denial_reason::command ? "to execute the command or subcommand"
      : denial.reason == denial_reason::key   ? "to touch the specified keys"
                                              : "to access one of the channels used as arguments");
}

} // namespace troupe::store
