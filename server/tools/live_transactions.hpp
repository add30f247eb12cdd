#pragma once
// Elle's list-append workload over MULTI/EXEC.

#include "server/tools/connection.hpp"

#include <atomic>
#include <random>

namespace troupe::check {

class live_transactions {
 public:
  /// @param prefix  prepended to every key
  live_transactions(std::string prefix, live::list_history& history)
      : prefix_(std::move(prefix)), history_(history) {}

  /// Runs one transaction of random appends and reads. Thread-safe.
  /// @param process  see `list_history::invoke`
  live::outcome run_random_transaction(connection& conn, int process, std::mt19937& rng);
  /// Reads every list. Returns false if a read fails.
  bool read_all(connection& conn, int process);
  std::size_t attempted() const { return attempted_; }

 private:
  live::outcome execute_and_record(connection& conn, int process, std::vector<live::micro_op> ops);
  /// Returns the reply to EXEC, or an error that has prevented it.
  std::optional<network::resp_reply> send(connection& conn, const std::vector<live::micro_op>& ops) const;
  live::outcome execute(connection& conn, std::vector<live::micro_op>& ops) const;

  std::string prefix_;
  live::list_history& history_;
  std::atomic<int> last_element_{0};
  std::atomic<std::size_t> attempted_{0};
};

} // namespace troupe::check
