#include "actors/node/caf_handle.hpp"

#include "actors/node/node_proxy.hpp"
#include "actors/node/process/node_process.hpp"

namespace troupe {

struct node_internals {
  static std::shared_ptr<actors::node_calls> calls_of(const node& target) { return target.process_; }
};

node_admin_handle spawn_admin_handle(caf::actor_system& system, const node& target) {
  return actors::spawn_node_proxy(system, node_internals::calls_of(target));
}

node_handle spawn_handle(caf::actor_system& system, const node& target) {
  return spawn_admin_handle(system, target);
}

} // namespace troupe
