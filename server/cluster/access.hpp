// How requests name their ACL user, and report a denial. See server/docs/design/clients.md.
#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include "protocol/fields.hpp"

namespace troupe::cluster {

/// Never reused, so a user that is deleted and created again is another user.
using user_id = std::uint32_t;
inline constexpr user_id default_user_id = 0;

/// On whose behalf a request runs.
struct caller {
  user_id user = default_user_id;
  /// Not 0 if the client's node checked the login against users that may be outdated. The request then fails
  /// unless the user's credentials still have this revision.
  std::uint32_t credentials = 0;
  bool operator==(const caller&) const = default;
  TROUPE_FIELDS("caller", user, credentials);
};

/// A client has sent a command that its node translates into an operation, as CONFIG SET and TROUPE REMOVE.
/// The store does not know these commands, so this holds all that permission rules can refer to.
struct client_origin {
  cluster::caller caller = {};
  std::string command = {};     ///< as in the command table: `CONFIG SET`
  std::uint32_t categories = 0; ///< the command's `store::acl` categories
  TROUPE_CODED_FIELDS("client_origin", 1, caller, command, categories);
};

/// A node acts for itself, and needs no permission.
struct node_origin {
  TROUPE_CODED_FIELDS("node_origin", 2);
};

/// The default value names no command, and is refused.
using operation_origin = std::variant<client_origin, node_origin>;

/// Marks an operation that clients can also cause as the node's own.
template <class Operation>
Operation by_node(Operation op) {
  op.origin = node_origin{};
  return op;
}

/// If several selectors deny a command, the highest reason is reported.
enum class denial_reason : std::uint8_t { command, key, channel, auth };
enum class denial_context : std::uint8_t { toplevel, multi, lua };

/// The names are those of ACL LOG.
constexpr std::string_view to_string(denial_reason reason) {
  return reason == denial_reason::command   ? "command"
         : reason == denial_reason::key     ? "key"
         : reason == denial_reason::channel ? "channel"
                                            : "auth";
}
constexpr std::string_view to_string(denial_context context) {
  return context == denial_context::toplevel ? "toplevel"
         : context == denial_context::multi  ? "multi"
                                             : "lua";
}

/// A command or a login that was denied. As an effect of a script, it only reaches the client's ACL LOG.
struct access_denied {
  static constexpr std::size_t max_text_bytes = 1'024; ///< longer objects and user names are truncated
  denial_reason reason = denial_reason::command;
  denial_context context = denial_context::toplevel;
  std::string object; ///< the command, key or channel
  std::string user;
  bool operator==(const access_denied&) const = default;
  TROUPE_CODED_FIELDS("access_denied", 16, reason, context, object, user);
};

} // namespace troupe::cluster
