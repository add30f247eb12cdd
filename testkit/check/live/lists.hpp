#pragma once
// Lists that clients append to and read, while somebody breaks the servers: what was acknowledged has to be
// there once, and every read has to be as new as what was known before it was asked.

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

namespace troupe::live {

using moment = std::chrono::microseconds; ///< since the beginning

enum class outcome {
  done,
  refused, ///< by an error that promises that nothing has changed
  unknown
};

/// An element that was appended to a list. Each is appended once.
struct append {
  std::string list;
  std::string element;
  std::string server; ///< that was asked
  moment asked, answered;
  live::outcome outcome = outcome::unknown;
};

struct read {
  std::string list;
  std::vector<std::string> elements;
  std::string server;
  moment asked, answered;
};

/// A rule that was broken, how often, and the smallest story that shows it.
struct finding {
  std::string what;
  std::size_t count = 0;
  std::vector<std::string> story;
};

/// @param last  a read of each list, when all was over
/// Returns nothing if no rule was broken.
std::vector<finding> judge(const std::vector<append>& appends, const std::vector<read>& reads,
                           const std::vector<read>& last);

/// How many of these increments the counter's last value has too few, or too many.
std::vector<finding> judge_count(std::size_t done, std::size_t unknown, long long last);

} // namespace troupe::live
