#pragma once
// What a node's actors need from the process that hosts them, which may be real or simulated.

#include "actors/runtime/log_level.hpp"
#include "actors/trace/fwd.hpp"
#include "protocol/types.hpp"

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <functional>
#include <optional>
#include <string>

namespace troupe::actors {

/// A replica's simulated clock, which may have an offset and drift relative to the scheduler's clock.
class node_clock {
 public:
  virtual ~node_clock() = default;
  /// Converts scheduler time to this node's time. Monotonic.
  virtual instant to_local(instant time) const = 0;
  /// The inverse of `to_local`.
  virtual instant from_local(instant local_time) const = 0;
};

using troupe::log_level;

/// Services of the hosting process: logging, fatal errors, clocks and tracing. Any actor may use them.
struct host {
  std::function<void(log_level, const std::string&)> log = [](log_level, const std::string&) {};
  /// Called with the reason when the node cannot continue, as after an exception or a storage failure. It
  /// runs on an actor's thread, and must not throw. By default, it prints the reason and aborts the process.
  /// It may return to a `replica`, which calls it only once, and stops all its actors.
  std::function<void(const std::string&)> fatal = [](const std::string& reason) {
    std::fprintf(stderr, "fatal: %s\n", reason.c_str());
    std::abort();
  };
  /// Words an exception that has ended an actor, for `fatal`. Null: its `what()`.
  std::function<std::string(const std::exception&)> describe_exception = nullptr;
  const node_clock* clock = nullptr; ///< null: use the scheduler's clock
  /// Records every message that an actor handles. Null disables tracing.
  trace::recorder* recorder = nullptr;
  replica_id self{}; ///< labels trace records; set by the replica
  /// This machine's wall clock. It rounds up, so that the TTL after an EXPIREAT never appears longer than
  /// the client intended.
  std::function<wall_time()> wall_clock = [] {
    using namespace std::chrono;
    return wall_time{ceil<milliseconds>(system_clock::now().time_since_epoch()).count()};
  };
  /// A monotonic clock that keeps running while the machine is suspended. It serves a server's leases. The
  /// simulator uses it to move a node's log time, and a real node has none.
  /// Null: the actors' clock is used instead.
  std::function<instant()> boot_clock = nullptr;
  /// The lag of the cluster's time (see `cluster_clock`), as the node's last run has stored it.
  std::chrono::milliseconds clock_lag{0};
  /// Stores a new `clock_lag` durably, without blocking. Repeat the call until it returns whether that has
  /// succeeded. Null: the node has no disk.
  std::function<std::optional<bool>(std::chrono::milliseconds)> store_clock_lag = nullptr;
  /// Decodes the data of log entries for traces; set by the owner of the actors.
  trace::entry_packer pack_entry = nullptr;
};

} // namespace troupe::actors
