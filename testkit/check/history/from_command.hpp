#pragma once
// Maps commands to the register operations that the checker models.

#include "protocol/command.hpp"
#include "testkit/check/history/history.hpp"

#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace troupe::history {

/// Converts the commands of `key_value_store`, leaving the timestamps unset. Returns nullopt for other
/// commands, and for a CAS that expects an empty value, which a reply cannot tell from a missing key.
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

/// Completes `op` with the value in the reply to its command. A read or a compare-and-swap whose reply was
/// lost stays incomplete.
void record_reply(operation& op, std::int64_t return_time, const std::optional<std::string>& reply);

} // namespace troupe::history
