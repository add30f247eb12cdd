#pragma once
// An ACL user, and what it may do. See https://valkey.io/topics/acl/.

#include "server/cluster/access.hpp"
#include "server/store/command_error.hpp"
#include "server/store/dispatch/command_info.hpp"

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace troupe::store {

/// `+get`, `-config|set`, `+select|0` or `+@read`. Rules name commands, so that they also apply to the local
/// commands, which the store does not know.
struct command_rule {
  bool allows = false;
  acl category = acl::none;     ///< if set, the names are empty
  std::string command{};        ///< lower case
  std::string first_argument{}; ///< usually a subcommand; empty: any
};

struct key_rule {
  std::string pattern;
  bool may_read = false;
  bool may_write = false;
};

/// A set of permissions. A command is allowed if one selector allows it together with all of its arguments.
struct acl_selector {
  bool has_all_commands = false;      ///< applies to a command that no rule matches
  std::vector<command_rule> commands; ///< the last match decides
  bool has_all_keys = false;
  std::vector<key_rule> keys;
  bool has_all_channels = false;
  std::vector<std::string> channels;
};

struct acl_user {
  std::string name;
  cluster::user_id id = cluster::default_user_id;
  /// Changes whenever `is_enabled`, `has_nopass` or `passwords` does. Never 0.
  std::uint32_t credentials_revision = 1;
  bool is_enabled = false;
  bool has_nopass = false;              ///< any password is accepted
  bool skips_sanitization = false;      ///< only reported: RESTORE always validates its payload
  std::vector<std::string> passwords{}; ///< see `hash_password`
  std::vector<acl_selector> selectors = std::vector<acl_selector>(1); ///< the first is the root selector

  /// Whether every permission check succeeds.
  bool is_unrestricted() const {
    const auto& root = selectors.front();
    return root.has_all_commands && root.has_all_keys && root.has_all_channels && root.commands.empty();
  }
};

using user_ptr = std::shared_ptr<const acl_user>;

/// Whether the hash is one of the user's. Ignores `is_enabled` and `has_nopass`. Takes constant time.
bool has_password(const acl_user& user, std::string_view hash);

/// Bounds the matching of patterns for one request. It is part of the log's semantics.
inline constexpr std::uint64_t max_acl_steps = 100'000'000;

/// Returns why the user may not run the command, or nullopt if it may. Deterministic and bounded: if matching
/// the patterns takes too long, access is denied. Precondition: `validate_command` accepts the arguments.
/// @param steps_left  shared by the commands of a request; null: this command has `max_acl_steps` to itself
std::optional<cluster::access_denied> check_permission(const acl_user& user, const command_info& info,
                                                       std::span<const std::string_view> args,
                                                       std::uint64_t* steps_left = nullptr);

/// Whether a selector that allows the command may also read every key, as the patterns of SORT require.
bool can_read_any_key(const acl_user& user, const command_info& info, std::span<const std::string_view> args,
                      std::uint64_t& steps_left);

/// Whether any selector grants this access to the key, whatever commands it allows. Also returns false if
/// matching takes too long, which leaves `steps_left` at 0.
bool can_access_key(const acl_user& user, std::string_view key, key_flag flags, std::uint64_t& steps_left);

/// @param is_pattern  as for PSUBSCRIBE, which needs a rule with exactly this pattern
bool can_access_channel(const acl_user& user, std::string_view channel, bool is_pattern);

/// The text of the error, without its code.
/// @param is_verbose  names the key or channel, as ACL DRYRUN does
std::string describe_denial(const cluster::access_denied& denial, bool is_verbose = false);

/// The error reply, which depends on the context.
std::string denial_error(const cluster::access_denied& denial);

inline constexpr std::string_view noauth_error = "NOAUTH Authentication required.";

} // namespace troupe::store
