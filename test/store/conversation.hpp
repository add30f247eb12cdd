#pragma once
// A keyspace to talk to, in tests that read like a conversation.

#include "store/keyspace.hpp"

#include <string>
#include <string_view>

namespace troupe::test {

/// An answer in one line: `OK`, `7`, `"text"`, `nil`, `[1 "a"]`, `{"member"}`, `ERR ...`. Sets and maps are
/// sorted, since they are in no order that matters.
/// @param is_unordered  the answer is an array, but as if it were a set
std::string show(std::string_view answer, bool is_unordered = false);

/// The words of a line. Quotes keep spaces, and are the only way to write an empty word.
std::vector<std::string> split(std::string_view line);

class conversation {
 public:
  kv::keyspace state;
  wall_time now{1'000'000};

  /// Each command is an entry of its own, unless it is a read.
  std::string answer(const std::vector<std::string>& words);
  std::string say(std::string_view line) { return show(answer(split(line))); }

  /// Checks each answer. A line is `GET key -> "value"`, or `wait 100`, in milliseconds.
  void play(std::string_view lines);
  /// The whole state as text.
  std::string saved();

 private:
  log_index index_{0};
};

} // namespace troupe::test
