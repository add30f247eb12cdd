#pragma once

#include "protocol/types.hpp"

#include <string>

namespace troupe::sim {

/// Progress callbacks, invoked on the thread of the run. The defaults do nothing.
class run_observer {
 public:
  virtual ~run_observer() = default;
  /// Called for each line that a replica prints.
  virtual void on_replica_output(replica_id /*replica*/, duration /*since_start*/,
                                 const std::string& /*line*/) {}
  virtual void on_event(duration /*since_start*/, const std::string& /*text*/) {}
  virtual void on_progress(duration /*since_start*/, replica_id /*leader*/) {}
};

} // namespace troupe::sim
