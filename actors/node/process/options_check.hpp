#pragma once
// Validates the options of a `troupe::node`, and derives what its parts need.

#include "actors/node/directory/founding.hpp"
#include "actors/node/node.hpp"
#include "protocol/cluster/host_port.hpp"

namespace troupe::actors {

struct checked_options {
  node_identity identity; ///< with canonical addresses
  std::vector<host_port> listen_at;
  std::string trace_path;       ///< empty for none
  bool is_trace_prefix = false; ///< the id of the node must be appended
};

/// @throws std::invalid_argument for an invalid option
checked_options check_options(const node_options& options);

} // namespace troupe::actors
