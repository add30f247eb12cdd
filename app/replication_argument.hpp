#pragma once

#include "protocol/raft/options.hpp"

#include <string>

namespace troupe::app {

/// The option --replication as a replay command has it, after a space. Empty for the default.
inline std::string replication_argument(raft::replication_mode mode) {
  return mode == raft::replication_mode::all_followers ? " --replication all" : "";
}

} // namespace troupe::app
