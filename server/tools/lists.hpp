#pragma once
// Checkers for the append and counter workloads of `troupe-server-tools live`, similar to Jepsen's set-full
// and counter checkers. They detect lost writes, duplicate writes and stale reads.

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

namespace troupe::live {

using timestamp = std::chrono::microseconds; ///< since the start of the test

enum class outcome {
  ok,
  failed, ///< the error guarantees that the command had no effect
  unknown
};

/// An append of a unique element to a list.
struct append {
  std::string list;
  std::string element;
  std::string server; ///< HOST:PORT that received the command
  timestamp call_time, return_time;
  live::outcome outcome = outcome::unknown;
};

struct read {
  std::string list;
  std::vector<std::string> elements;
  std::string server;
  timestamp call_time, return_time;
};

/// One kind of anomaly, its number of occurrences, and an example.
struct anomaly {
  std::string description;
  std::size_t count = 0;
  std::vector<std::string> example;
};

/// Returns an empty vector if the history is valid.
/// @param final_reads  one read of each list, taken after the workload has stopped
std::vector<anomaly> check_appends(const std::vector<append>& appends, const std::vector<read>& reads,
                                   const std::vector<read>& final_reads);

/// Checks that `final_value` lies between `acknowledged` and `acknowledged + unknown`.
std::vector<anomaly> check_counter(std::size_t acknowledged, std::size_t unknown, long long final_value);

} // namespace troupe::live
