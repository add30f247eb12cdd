#pragma once
// A course scenario: cluster size, workload, fault schedule and grading thresholds. The file format is
// described in docs/reference/simulator.md.

#include "actors/json/transport.hpp"
#include "protocol/types.hpp"
#include "testkit/check/history/history.hpp"

#include <array>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::course {

inline constexpr std::size_t client_count = 8;
/// Read size of the course's simulators. Longer packets are truncated; longer lines take several reads.
inline constexpr std::size_t socket_read_bytes = 16'384;
inline constexpr std::uint64_t max_packets_limit = 1'000'000'000;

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
  resume,
  part_leader, ///< a `part_hard` that leaves the leader in the minority
  restart,     ///< starts the killed replicas again
  loss,
  duplicate,
  delay,
  reorder
};

/// These events set a property of the network to their `amount`; 0 ends the fault.
constexpr bool is_network_fault(event_type type) { return type >= event_type::loss; }

/// The name used in scenario files.
std::string_view to_string(event_type type);

/// `time` is relative to the first request, which is sent after `start_wait`.
struct event {
  event_type type = event_type::kill_leader;
  duration time{0};
  double amount = 0; ///< a probability for `loss` and `duplicate`, seconds for `delay` and `reorder`
  bool operator==(const event&) const = default;
};

/// A request of an explicit workload. `time` counts like that of an event.
struct planned_request {
  duration time{0};
  std::size_t client = 0;                                      ///< below `client_count`
  history::operation_kind kind = history::operation_kind::get; ///< get, put or, for Maelstrom, cas
  std::string key;
  std::string value; ///< of a put under the course's checks; otherwise each attempt writes its own
  bool operator==(const planned_request&) const = default;
};

/// Selects the clients, and what makes a run fail.
enum class check_set {
  course,         ///< a get must return its client's last acknowledged put
  linearizability ///< also requires progress once the faults have ended, at the end of the lifetime
};

enum class message_format { course, maelstrom };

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
  message_format format = message_format::course;
  check_set checks = check_set::course;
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
  /// Sorted by time, with `requests` items. Without it, requests are generated as the run goes on.
  std::optional<std::vector<planned_request>> workload;
  std::optional<course::benchmarks> benchmarks;
  double maximum_get_fail_fraction = 0.5;
  double maximum_put_fail_fraction = 0.5;
  double maximum_get_generation_fail_fraction = 0.1;
  double maximum_appends_batched_fraction = 0.5;
  /// The name of one of Raft's rules, or empty. A run that breaks it fails, even if no client notices.
  std::string fails_on;
  std::vector<std::string> warnings; ///< one-line warnings for the scenario's author
};

/// When the request with this number, from 0, is due. Counts like the time of an event.
duration request_time(const scenario& config, std::size_t number);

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

/// The text of a scenario file. Precondition: the scenario has a workload and a seed.
std::string format_scenario(const scenario& config);

/// The names of the built-in scenarios, from easy to hard.
std::vector<std::string> builtin_scenario_names();

} // namespace troupe::course
