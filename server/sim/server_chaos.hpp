#pragma once
// Chaos runs of the server.

#include "server/sim/server_faults.hpp"

namespace troupe::testkit::chaos {

struct conversation;

/// What a request does: a conversation on new connections. workloads.hpp has all of them.
struct workload_type {
  std::string_view name;
  task (*start)(conversation);
  bool operator==(const workload_type&) const = default;
};

struct planned_workload {
  workload_type kind{};
  std::vector<command> pipeline{}; ///< for pipeline, local_commands, repeat and disconnect
  std::uint64_t seed = 0;          ///< of the workload's own choices
  duration length{0};              ///< for repeat and job_queue
};

struct planned_conversation {
  std::size_t number = 0;
  duration at{0};
  replica_id to{};
  planned_workload workload{};
};

/// The members that all schedules have are described in testkit/cluster/chaos/replica_chaos.hpp.
struct server_schedule {
  std::uint64_t seed = 0;
  std::string
      read_consistency{}; ///< the value of this setting throughout. Empty: it is random, and may change
  /// `raft` follows from the server's timeouts. The JSON transport, the router and the state machine are
  /// unused.
  cluster_setup setup{};
  server_settings settings{};
  duration fault_phase{0};
  std::vector<fault<server_fault_kind>> faults{};
  std::vector<planned_conversation> requests{};

  std::string describe() const;
  static std::string describe(const planned_conversation& request);
  run_result run(const event_logger& logger, trace::recorder* recorder) const;
};

server_schedule generate_server_schedule(std::uint64_t seed, const schedule_options& options = {},
                                         const std::string& read_consistency = {});

// The steps of that function. The first sets `setup`, `settings` and `fault_phase`.
void set_random_server_setup(random_source& rng, server_schedule& plan);
void add_server_faults(server_schedule& plan, const schedule_options& options);
/// Draws commands from the whole command table.
std::vector<planned_conversation> random_server_requests(random_source& rng, const server_schedule& plan);

server_cluster_options cluster_options_of(const server_schedule& plan, trace::recorder* recorder);

} // namespace troupe::testkit::chaos
