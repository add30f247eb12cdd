#pragma once

#include <cstdint>

namespace troupe::cluster {

/// Names a pop whose elements the store holds (server/docs/design/clients.md). A later pop has a higher id.
using pop_id = std::uint64_t;

} // namespace troupe::cluster
