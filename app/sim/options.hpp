#pragma once

#include "actors/json/transport.hpp"
#include "app/program.hpp"
#include "app/sim/runs/run_result.hpp"

#include <array>
#include <chrono>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace troupe::sim {

/// The values of --transport: the course's three, and Maelstrom's.
inline constexpr std::array<std::string_view, 4> transport_names{"datagram", "stream", "seqpacket",
                                                                 "maelstrom"};

/// Precondition: `name` is one of `transport_names`.
void set_transport(course::scenario& config, std::string_view name);
std::string_view transport_name(const course::scenario& config);
/// Like course::load_scenario, for any of `transport_names`.
course::scenario load_scenario(const std::string& name_or_path, std::string_view transport);

struct options {
  std::vector<std::string> scenarios; ///< built-in names and paths, with `all` expanded
  run_mode mode = run_mode::actors;
  std::string transport{transport_names[0]};
  std::string replica;           ///< absolute path of the executable
  std::string replica_argument;  ///< as given with --replica; empty for troupe-replica
  std::string protocol_argument; ///< the path given with --protocol, or empty
  diagnosis::protocol protocol;  ///< the roles in that file
  raft::replication_mode replication = raft::replication_mode::minimal_quorum;
  std::optional<std::uint64_t> seed;
  std::size_t runs = 1;
  std::size_t jobs = 1;
  bool durable = false; ///< store logs on disk
  bool verbose = false;
  std::string trace; ///< output path; empty for no trace
  std::string html;  ///< output path; empty for no HTML report
  std::string json;  ///< output path, or - for stdout; empty for no JSON report
  bool shrink = false;
  duration shrink_time = std::chrono::minutes(2);

  // Only for `chaos --replica`.
  std::shared_ptr<const course::chaos_settings> chaos;
  std::string chaos_arguments; ///< the options that a replay needs, each after a space
  bool names_faults = false;   ///< --faults was given
  std::string history;         ///< output path; empty for no history
  std::size_t max_failures = std::numeric_limits<std::size_t>::max();
};

using app::usage_error;

/// Adds --replica, --transport, --protocol, --replication and --shrink-time, which several commands have.
void add_replica_options(CLI::App& app, options& opts);
/// Call after parsing, with `mode` set. Checks the replica and, without --jobs, uses several cores for
/// processes on virtual time. Throws usage_error.
void complete_replica_options(const CLI::App& app, options& opts);

/// Takes over --for and --faults of `chaos --replica`; 0 and an empty list are their defaults. Throws
/// usage_error.
void set_chaos_options(options& opts, double seconds, const std::vector<std::string>& faults);

/// Parses the command line. Returns nullopt if --help or a subcommand has already handled it. Throws
/// usage_error.
std::optional<options> parse_options(CLI::App& app, int argc, char** argv);

} // namespace troupe::sim
