#pragma once

#include "protocol/types.hpp"

#include <string>

namespace troupe::sim {

/// Progress callbacks, invoked on the thread of the run. The defaults do nothing.
class spectator {
 public:
  virtual ~spectator() = default;
  /// Called for each line that a replica prints.
  virtual void replica_said(replica_id /*who*/, duration /*since_start*/, const std::string& /*line*/) {}
  virtual void happened(duration /*since_start*/, const std::string& /*text*/) {}
  virtual void progressed(duration /*since_start*/, replica_id /*leader*/) {}
};

} // namespace troupe::sim
