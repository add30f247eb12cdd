#pragma once
// Maps Redis commands to the register operations that the checker models.

#include "protocol/command.hpp"
#include "testkit/check/history/history.hpp"

#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace troupe::history {

/// Converts GET, SET, APPEND, single-key DEL and `SET key value IFEQ expected GET`, leaving the timestamps
/// unset. Returns nullopt for other commands.
std::optional<operation> from_command(const command& cmd);

/// Keys that cannot be checked because an unmodelled command may have changed them.
class unmodelled_keys {
 public:
  /// Must be called for every command before contains() is used.
  void add(const command& cmd) {
    if (!from_command(cmd))
      for (const auto arg : cmd.args())
        args_.emplace(arg);
  }
  bool contains(const std::string& key) const { return args_.contains(key); }

 private:
  std::set<std::string> args_;
};

/// Sets `result` and `applied` from the RESP reply to the command that `op` was converted from.
void record_reply(operation& op, std::string_view reply);

/// The payload of a bulk string such as `$5\r\nhello\r\n`; nullopt for other reply types.
std::optional<std::string_view> bulk_payload(std::string_view reply);
/// Strips the RESP framing from a bulk string or single-line reply. Returns other replies unchanged.
std::string strip_resp(const std::string& reply);

} // namespace troupe::history
