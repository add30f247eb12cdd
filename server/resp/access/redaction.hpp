#pragma once
// Keeps passwords from leaving the connection that sent them.

#include "protocol/command.hpp"
#include "server/resp/node/dispatch_table.hpp"
#include "server/resp/node/user_directory.hpp"

namespace troupe::resp {

/// The arguments for MONITOR and SLOWLOG, with `(redacted)` in place of user names and passwords. Needed for
/// the commands with the flag `sensitive`.
troupe::command redact(const store::command_info& command, arg_span args);

struct hashed_setuser {
  troupe::command command{};
  std::string error{}; ///< for the client; empty on success
};

/// Turns ACL SETUSER into the form for the log, in which `>password` is `#hash` and `<password` is `!hash`.
/// Rejects invalid rules, which might be mistyped passwords, and commands that this node does not know.
/// The users also apply to the Sentinel port, which has no ACL command, so rules may name its commands too.
hashed_setuser hash_passwords(arg_span args, const user_directory& users, dispatch_table& commands,
                              dispatch_table& sentinel_commands);

} // namespace troupe::resp
