#pragma once
// Elle's list-append workload over MULTI/EXEC, recorded in Jepsen's history format.

#include "server/tools/connection.hpp"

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
  live::outcome run_random_transaction(connection& conn, int process, std::mt19937& rng);
  /// Reads every list. Returns false if a read fails.
  bool read_all(connection& conn, int process);

  /// EDN text, as specified in docs/histories.md.
  const std::string& history() const { return history_; }

 private:
  struct micro_op {
    bool is_append = false;
    int list = 0;
    std::string element;
    std::string read; ///< such as `[1 2]`; empty until the reply arrives
  };

  live::outcome execute_and_record(connection& conn, int process, std::vector<micro_op> ops);
  /// Returns the reply to EXEC, or an error that has prevented it.
  std::optional<network::resp_reply> send(connection& conn, const std::vector<micro_op>& ops) const;
  live::outcome execute(connection& conn, std::vector<micro_op>& ops) const;
  void record(int process, std::string_view type, const std::vector<micro_op>& ops);

  std::string prefix_;
  std::atomic<int> last_element_{0};
  std::mutex mutex_;
  std::string history_;
};

} // namespace troupe::check
