#pragma once
// Chaos runs of the server.

#include "server/sim/settings.hpp"
#include "testkit/cluster/chaos/target.hpp"

namespace troupe::testkit {
struct server_cluster_options;
} // namespace troupe::testkit

namespace troupe::testkit::chaos {

/// For `schedule_options::target`. In its schedules, `setup.raft` follows from the server's timeouts, and the
/// JSON transport, the router options and the state machine of `setup` are unused.
const target& server_target();

/// What a request does: a conversation on new connections; see workloads.hpp.
enum class workload_kind {
  pipeline,
  local_commands,
  counter,
  lock,
  read_write,
  watch,
  stale_reads,
  scripts,
  slow_script,
  produce,
  consume,
  wait_forever,
  pause_clients,
  publish,
  subscribe,
  cache,
  slow_reader,
  oversized,
  permissions,
  revocation,
  repeat,
  read_back,
  job_queue,
  disconnect,
};

struct planned_workload {
  workload_kind kind = workload_kind::pipeline;
  std::vector<command> pipeline{}; ///< for pipeline, local_commands, repeat and disconnect
  std::uint64_t seed = 0;          ///< of the workload's own choices
  duration length{0};              ///< for repeat and job_queue
};

// These two throw std::bad_any_cast unless the schedule's target is `server_target`.
inline const planned_workload& workload_of(const planned_request& request) {
  return std::any_cast<const planned_workload&>(request.workload);
}
inline const server_settings& settings_of(const schedule& plan) {
  return std::any_cast<const server_settings&>(plan.settings);
}

/// Sets `plan.setup` and `plan.settings`.
void set_random_server_setup(random_source& rng, schedule& plan);
/// Draws commands from the whole command table.
std::vector<planned_request> random_server_requests(random_source& rng, const schedule& plan);

server_cluster_options cluster_options_of(const schedule& plan, trace::recorder* recorder);
driver_factory make_server_driver;

} // namespace troupe::testkit::chaos
