#pragma once
// A course scenario: cluster size, workload, fault schedule and grading thresholds. The file format is
// described in docs/reference/simulator.md.

#include "actors/json/transport.hpp"
#include "protocol/types.hpp"

#include <array>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::course {

/// Fault events. The first five come from the course. A crash is a kill without a graceful shutdown
/// (SIGKILL). A pause silently suspends a replica until `resume` (SIGSTOP, SIGCONT).
enum class event_type {
  kill_leader,
  kill_non_leader,
  part_easy,
  part_hard,
  part_end,
  crash_leader,
  crash_non_leader,
  pause_leader,
  pause_non_leader,
  resume
};

/// The name used in scenario files.
std::string_view to_string(event_type type);

/// `time` is relative to the first request, which is sent after `start_wait`.
struct event {
  event_type type = event_type::kill_leader;
  duration time{0};
  bool operator==(const event&) const = default;
};

/// A value below limits[0] earns tier 0, below limits[1] tier 1, below limits[2] tier 2, otherwise 3.
using tier_limits = std::array<double, 3>;

struct benchmarks {
  tier_limits total_msgs{};
  tier_limits failures{};
  tier_limits duplicates{};
  tier_limits median_latency{}; ///< seconds
};

struct scenario {
  std::string name;
  json::transport_kind transport = json::transport_kind::datagram; ///< selects the simulator variant
  duration lifetime{0}; ///< the period over which requests are spread
  duration start_wait = std::chrono::seconds(5);
  duration end_wait = std::chrono::seconds(2);
  std::size_t replicas = 0;
  std::size_t requests = 0;
  std::optional<std::uint64_t> seed;
  double mix = 0.8;   ///< the probability that a request is a get
  double drops = 0.0; ///< the probability that a message between replicas is lost
  std::uint64_t max_packets = 20000;
  std::vector<event> events; ///< sorted by time
  std::optional<course::benchmarks> benchmarks;
  double maximum_get_fail_fraction = 0.5;
  double maximum_put_fail_fraction = 0.5;
  double maximum_get_generation_fail_fraction = 0.1;
  double maximum_appends_batched_fraction = 0.5;
  std::vector<std::string> warnings; ///< one-line warnings for the scenario's author
};

/// An invalid scenario. `what()` gives the location and the reason in one line.
struct scenario_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Parses a scenario with the rules of the simulator for `transport`. `origin` prefixes error messages.
/// Throws scenario_error.
scenario parse_scenario(std::string_view text, const std::string& name, const std::string& origin,
                        json::transport_kind transport = json::transport_kind::datagram);

/// Takes the name of a built-in scenario or the path of a file. Throws scenario_error.
scenario load_scenario(const std::string& name_or_path,
                       json::transport_kind transport = json::transport_kind::datagram);

/// The names of the built-in scenarios, from easy to hard.
std::vector<std::string> builtin_scenario_names();

} // namespace troupe::course
