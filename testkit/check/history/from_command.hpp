#pragma once
// Commands whose meaning the checker knows: those that read or write the one value of a key.

#include "protocol/command.hpp"
#include "testkit/check/history/history.hpp"

#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace troupe::history {

/// GET, SET, APPEND, DEL of one key, and `SET key value IFEQ expected GET`, as an operation without times.
/// Nothing for all others.
std::optional<operation> from_command(const command& c);

/// Keys that other commands have named, too: what these did to them the checker can't tell.
class foreign_keys {
 public:
  /// Precondition for all that follows: every command was noted.
  void note(const command& c) {
    if (!from_command(c))
      for (const auto word : c.words())
        words_.emplace(word);
  }
  bool has(const std::string& key) const { return words_.contains(key); }

 private:
  std::set<std::string> words_;
};

/// What the answer says of it. Precondition: `o` was made from the command that was answered so.
void note_answer(operation& o, std::string_view answer);

/// The text in the answer `$5\r\nhello\r\n`; nothing if it is another one.
std::optional<std::string_view> text_in(std::string_view answer);
/// Without the marks of the protocol, where it is one text or one line.
std::string readable(const std::string& answer);

} // namespace troupe::history
