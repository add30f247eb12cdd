#pragma once
// A test fixture that runs commands against a keyspace and checks the replies.

#include "store/keyspace.hpp"

#include <string>
#include <string_view>

namespace troupe::test {

/// Formats a reply on one line: `OK`, `7`, `"text"`, `nil`, `[1 "a"]`, `{"member"}`, `ERR ...`. Sets and maps
/// are sorted, because their order is unspecified.
/// @param is_unordered  also sort a top-level array
std::string format_reply(std::string_view reply, bool is_unordered = false);

/// Splits a line into arguments. Double quotes preserve spaces and allow empty arguments.
std::vector<std::string> split_args(std::string_view line);

class keyspace_fixture {
 public:
  store::keyspace state;
  wall_time now{1'000'000};

  /// Returns the raw reply. Each write is applied as a separate log entry.
  std::string execute(const std::vector<std::string>& args);
  std::string run(std::string_view line) { return format_reply(execute(split_args(line))); }

  /// Runs a transcript and checks each reply. A line is `GET key -> "value"`, or `wait 100` in milliseconds.
  void check_transcript(std::string_view lines);
  /// Returns a complete serialized snapshot.
  std::string snapshot();

 private:
  log_index index_{0};
};

} // namespace troupe::test
