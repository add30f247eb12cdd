#pragma once
// What a node's actors need from the process that hosts them, which may be real or simulated.

#include "actors/trace/fwd.hpp"
#include "protocol/types.hpp"

#include <cstdio>
#include <cstdlib>
#include <functional>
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

enum class log_level { error, warning, info, debug };

/// Services of the hosting process: logging, fatal errors, clocks and tracing. Any actor may use them.
struct host {
  std::function<void(log_level, const std::string&)> log = [](log_level, const std::string&) {};
  /// Called once, with the reason, on an invariant violation or storage failure. The replica must not
  /// continue. By default, this prints the reason and aborts the process.
  std::function<void(const std::string&)> fatal = [](const std::string& reason) {
    std::fprintf(stderr, "fatal: %s\n", reason.c_str());
    std::abort();
  };
  const node_clock* clock = nullptr; ///< null: use the scheduler's clock
  /// Records every message that an actor handles. Null disables tracing.
  trace::recorder* recorder = nullptr;
  replica_id self{}; ///< labels trace records; set by the replica
  /// This machine's wall clock. Only a server reads it.
  std::function<wall_time()> wall_clock = [] { return wall_time{}; };
  /// A monotonic clock that keeps running while the machine is suspended. Only a server reads it, for leases.
  /// Null: the actors' clock does that too.
  std::function<instant()> boot_clock = nullptr;
  /// Decodes the data of log entries for traces; set by the replica or server.
  trace::entry_packer pack_entry = nullptr;
};

} // namespace troupe::actors
