#pragma once
// The history of `troupe-server-tools live`, and its verdict.

#include <chrono>
#include <cstddef>
#include <mutex>
#include <string>
#include <vector>

namespace troupe::tools {

using timestamp = std::chrono::microseconds; ///< since the start of the test

enum class outcome {
  ok,
  failed, ///< the error guarantees that the command had no effect
  unknown
};

/// An append of a unique number to a list, or a read of the whole list.
struct micro_op {
  bool is_append = false;
  std::string list;                    ///< a number for a Redis list; the key in double quotes for a string
  std::vector<std::string> elements{}; ///< the one that is appended, or those that were read
};

/// One kind of anomaly, its number of occurrences, and an example.
struct anomaly {
  std::string description;
  std::size_t count = 0;
  std::vector<std::string> example;
};

/// Elle's list-append history. An APPEND or a GET is a transaction of one operation.
class list_history {
 public:
  struct invocation {
    int process = 0;
    std::vector<micro_op> ops; ///< the caller fills in the reads
    std::size_t line = 0;
    timestamp time{0};
  };

  /// Call before the transaction is sent. Thread-safe.
  /// @param process  Jepsen's process number; must not be reused after an unknown outcome
  invocation invoke(int process, std::vector<micro_op> ops);
  /// Thread-safe.
  /// @param server  the HOST:PORT that has received the transaction
  void complete(const invocation& call, outcome status, const std::string& server);

  /// EDN, as specified in docs/histories.md.
  const std::string& text() const { return text_; }
  /// Checks for strict serializability. For the strings, it also counts the lost writes and the stale reads.
  /// Precondition: the last read of each string began after all other operations had ended.
  std::vector<anomaly> check() const;

 private:
  timestamp now() const;
  std::size_t add_line(const invocation& call, std::string_view type);

  std::chrono::steady_clock::time_point start_time_ = std::chrono::steady_clock::now();
  std::mutex mutex_;
  std::string text_;
  std::vector<std::string> origins_{""}; ///< by the line of an invocation, from 1: when and where it ran
};

/// Checks that `final_value` lies between `acknowledged` and `acknowledged + unknown`.
std::vector<anomaly> check_counter(std::size_t acknowledged, std::size_t unknown, long long final_value);

} // namespace troupe::tools
