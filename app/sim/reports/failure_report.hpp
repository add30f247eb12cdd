#pragma once
// The files and the text that a failed run of processes leaves.

#include "app/sim/options.hpp"
#include "app/sim/reports/finding_report.hpp"

#include <filesystem>
#include <string>

namespace troupe::sim {

/// The options that select the replica, its transport and its protocol, each after a space.
std::string replica_arguments(const options& opts);
/// The command that runs a scenario with the replica and the transport of `opts`, without a seed.
/// @param scenario  as on the command line; ignored for chaos runs
std::string command_for(const options& opts, run_mode mode, const std::string& scenario);

/// @param command  replays the run
trace::header header_for(const run_plan& plan, instant start, std::string command);

/// `troupe-failures` in the working directory or, if that is not writable, a new temporary directory. Creates
/// it. Throws std::runtime_error.
std::filesystem::path failure_directory();

/// Writes the trace, the page and the replicas' output to files named like `stem`, and returns the lines that
/// explain the failure and name them. A file that cannot be written is reported in the text.
/// @param opts  --trace and --html replace the default paths
/// @param cause  the broken rule that has led to the failure
std::string report_failure(const process_outcome& outcome, const trace::header& header,
                           const std::string& stem, const options& opts,
                           const std::optional<illustrated_finding>& cause);

/// The timeline of one run of a diagnosis.
struct run_page {
  std::string path{};  ///< empty if it was not written
  std::string files{}; ///< lines that name the files, or the write errors
  std::string story{}; ///< lines that tell what happened, if the run has failed and no rule is the cause
  std::vector<std::uint64_t> last_events{}; ///< for each finding, the id of its last message in the trace
};

/// Writes `stem.html`, and perhaps the replicas' output. Precondition: the run has failed, or has findings.
run_page write_run_page(const process_outcome& outcome, const trace::header& header, const std::string& stem,
                        const std::vector<illustrated_finding>& findings, bool writes_output);
/// Writes a file for --protocol. Returns its path, which is empty after a write error.
std::string save_protocol(const diagnosis::protocol& known);

/// Says what a replica did instead of sending a valid message, in whole lines.
std::string describe_start_failure(const process_outcome& outcome);
/// The note that the replica runs on real time. `reason` is that of needs_real_time.
std::string describe_fallback(const options& opts, std::string_view reason);

/// Writes the files of --trace and --html. Throws usage_error.
/// @param replica_traces  see process_settings
void write_requested_files(const process_outcome& outcome, const trace::header& header, const options& opts,
                           const std::string& replica_traces);

/// The requests and faults of a run, one per line, with the victims that the faults have found.
std::string describe_schedule(const process_outcome& outcome);

/// Says how far a run has come, and what its replicas were doing.
std::string describe_interrupted_run(const run_plan& plan, const course::run_stats& stats,
                                     const run_recording& recording);

} // namespace troupe::sim
