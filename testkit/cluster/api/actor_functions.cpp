#include "testkit/cluster/api/actor_functions.hpp"

#include "testkit/cluster/application/actor_scheduler.hpp"

namespace troupe::testkit {

void fail(std::string_view name, std::string_view details) {
  check_usage(!name.empty() && !name.contains(':'),
              "the name of a failure must not be empty, or have a colon");
  check_usage(actor_scheduler::fail_current_actor(name, details), "only an actor of a cluster can call this");
}

void entry_point::throw_wrong_type(std::string_view wanted) const {
  throw_usage_error("gateway",
                    fmt::format("a {} is wanted, but {}", wanted,
                                gateway.has_value()
                                    ? fmt::format("on_start returns a {}", gateway_type)
                                    : "on_start has returned nothing, and that is no node's handle"));
}

} // namespace troupe::testkit
