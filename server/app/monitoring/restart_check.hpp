#pragma once
// Finds out whether a running node could start again. Operators take `healthy` as permission to restart it.

#include "actors/disk/directory_check.hpp"
#include "server/app/options/arguments.hpp"
#include "server/cluster/status_report.hpp"

#include <atomic>
#include <optional>
#include <thread>

namespace troupe::app {

/// Reads what a start would read, once per second on a thread of its own, and logs what it finds.
/// Thread-safe.
class restart_check {
 public:
  /// @param host  must outlive this object
  restart_check(const server_arguments& arguments, const actors::host& host);

  cluster::restart_obstacle obstacle() const { return obstacle_; }
  /// Tells the check that the directory must have a snapshot from now on.
  void expect_snapshot() { has_snapshot_ = true; }

 private:
  struct finding {
    cluster::restart_obstacle obstacle = cluster::restart_obstacle::none;
    std::string reason;
    bool operator==(const finding&) const = default;
  };

  void run(const std::stop_token& stop);
  void report(const finding& found);
  finding find_obstacle();
  /// Whether the configuration and the credentials must be loaded again.
  bool are_options_due();
  finding check_credentials();

  const actors::host& host_;
  server_arguments next_arguments_; ///< what the next start would get
  std::optional<disk::directory_check> directory_;
  std::string option_stamps_;    ///< of the files that the options name
  std::int64_t valid_until_ = 0; ///< when the first certificate expires, in Unix seconds; 0 after a failure
  disk::confirmed_finding<finding> finding_;
  std::atomic<bool> has_snapshot_ = false;
  std::atomic<cluster::restart_obstacle> obstacle_ = cluster::restart_obstacle::none;
  std::jthread thread_;
};

} // namespace troupe::app
