// How requests name their ACL user, and report a denial. See docs/decisions/0027-replicated-users.md.
#pragma once

#include <cstdint>
#include <string>

#include "protocol/fields.hpp"

namespace troupe::cluster {

/// Never reused, so a user that is deleted and created again is another user.
using user_id = std::uint32_t;
inline constexpr user_id default_user_id = 0;

/// On whose behalf a request runs.
struct caller {
  static constexpr std::string_view type_name = "caller";
  user_id user = default_user_id;
  /// Not 0 if the client's node checked the login against users that may be outdated. The request then fails
  /// unless the user's credentials still have this revision.
  std::uint32_t credentials = 0;
  bool operator==(const caller&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"user", &caller::user}, field{"credentials", &caller::credentials}};
  }
};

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
  static constexpr std::string_view type_name = "access_denied";
  static constexpr std::uint8_t code = 16;
  static constexpr std::size_t max_text_bytes = 1'024; ///< longer objects and user names are truncated
  denial_reason reason = denial_reason::command;
  denial_context context = denial_context::toplevel;
  std::string object; ///< the command, key or channel
  std::string user;
  bool operator==(const access_denied&) const = default;
  static constexpr auto fields() {
    return std::tuple{field{"reason", &access_denied::reason}, field{"context", &access_denied::context},
                      field{"object", &access_denied::object}, field{"user", &access_denied::user}};
  }
};

} // namespace troupe::cluster
