#pragma once
// What schedules and runs need to know about servers.

#include "testkit/cluster/chaos/cluster_driver.hpp"

namespace troupe::testkit::chaos {

/// Sets `plan.setup` and `plan.server`.
void set_random_server_setup(store::random_source& rng, schedule& plan);
/// Draws commands from the whole command table.
std::vector<planned_request> random_server_requests(store::random_source& rng, const schedule& plan);

/// @param plan  must outlive the driver
std::unique_ptr<cluster_driver> make_server_driver(const schedule& plan, trace::recorder* recorder,
                                                   note_logger log);

} // namespace troupe::testkit::chaos
