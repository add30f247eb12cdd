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
std::optional<operation> from_command(const command& c);

/// Keys that cannot be checked because an unmodelled command may have changed them.
class foreign_keys {
 public:
  /// Must be called for every command before contains() is used.
  void note(const command& c) {
    if (!from_command(c))
      for (const auto word : c.words())
        words_.emplace(word);
  }
  bool has(const std::string& key) const { return words_.contains(key); }

 private:
  std::set<std::string> words_;
};

/// Sets `result` and `applied` from the RESP reply to the command that `op` was converted from.
void note_answer(operation& o, std::string_view answer);

/// The payload of a bulk string such as `$5\r\nhello\r\n`; nullopt for other reply types.
std::optional<std::string_view> text_in(std::string_view answer);
/// Strips the RESP framing from a bulk string or single-line reply. Returns other replies unchanged.
std::string readable(const std::string& answer);

} // namespace troupe::history
