#pragma once
// Elle's list-append workload over MULTI/EXEC, recorded in Jepsen's history format.

#include "app/check/connection.hpp"

#include <atomic>
#include <mutex>
#include <random>

namespace troupe::check {

class live_transactions {
 public:
  /// @param prefix  prepended to every key
  explicit live_transactions(std::string prefix) : prefix_(std::move(prefix)) {}

  /// Runs one transaction of random appends and reads. Thread-safe.
  /// @param process  Jepsen process number; must not be reused after an indeterminate outcome
  live::outcome work(connection& c, int process, std::mt19937& random);
  /// Reads every list. Returns false if a read fails.
  bool read_all(connection& c, int process);

  /// EDN text, as specified in docs/histories.md.
  const std::string& history() const { return history_; }

 private:
  struct step {
    bool is_append = false;
    int list = 0;
    std::string element;
    std::string read; ///< such as `[1 2]`; empty until the reply arrives
  };

  live::outcome carry_out(connection& c, int process, std::vector<step> steps);
  live::outcome execute(connection& c, std::vector<step>& steps) const;
  void record(int process, std::string_view type, const std::vector<step>& steps);

  std::string prefix_;
  std::atomic<int> elements_{0};
  std::mutex mutex_;
  std::string history_;
};

} // namespace troupe::check
