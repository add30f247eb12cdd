#include "app/sim/options.hpp"

#include "testkit/course/scenario.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <unistd.h>

namespace troupe::sim {

namespace {

namespace fs = std::filesystem;

constexpr std::size_t max_runs = 100'000;
constexpr std::size_t max_jobs = 256;

/// troupe-replica is installed next to this executable.
fs::path default_replica() {
  std::error_code ignored;
  return fs::read_symlink("/proc/self/exe", ignored).parent_path() / "troupe-replica";
}

std::string check_executable(const fs::path& path) {
  std::error_code error;
  if (!fs::exists(path, error))
    throw usage_error(fmt::format("{}: no such replica executable (set one with --replica)", path.string()));
  if (fs::is_directory(path, error) || access(path.c_str(), X_OK) != 0)
    throw usage_error(fmt::format("{}: the replica is not executable", path.string()));
  return fs::absolute(path).string();
}

std::vector<std::string> expand(const std::vector<std::string>& names) {
  std::vector<std::string> result;
  for (const auto& name : names) {
    const auto expanded = name == "all" ? course::builtin_scenario_names() : std::vector{name};
    result.insert(result.end(), expanded.begin(), expanded.end());
  }
  return result;
}

} // namespace

std::optional<options> parse_options(CLI::App& app, int argc, char** argv) {
  options result;
  bool real = false;
  bool on_virtual_time = false;
  auto replica = default_replica().string();
  std::string transport = json::transport_names[0];
  app.footer("Built-in scenarios: " + CLI::detail::join(course::builtin_scenario_names(), ", ") +
             "\nFor chaos runs of servers, see troupe-server-tools."
             "\nExit status: 0 if all runs passed, 1 if one did not, 2 for bad input, 130 if interrupted.");
  app.add_option("scenario", result.scenarios, "Scenario file, built-in name or `all` (the default)");
  auto* virtual_flag =
      app.add_flag("--virtual", on_virtual_time,
                   "Run in-process replicas on virtual time: fast and deterministic (the default)");
  app.add_flag("--real", real, "Run real replica processes")->excludes(virtual_flag);
  app.add_option("--replica", replica, "The replica's executable, with --real")
      ->capture_default_str()
      ->excludes(virtual_flag);
  app.add_option("--transport", transport,
                 "Course simulator variant to emulate: datagram, stream (Unix sockets in the working "
                 "directory, as used by 3700kvstore) or seqpacket (its predecessor)")
      ->capture_default_str()
      ->check(CLI::IsMember(json::transport_names));
  app.add_option("--seed", result.seed, "Seed of the first run; incremented for each further run")
      ->check(app::uint64_validator());
  app.add_option("--runs", result.runs, "Number of runs per scenario")
      ->check(CLI::Range(std::size_t{1}, max_runs));
  app.add_option("--jobs", result.jobs,
                 "Number of parallel runs; with --real, more than one increases latency")
      ->check(CLI::Range(std::size_t{1}, max_jobs));
  app.add_flag("--durable", result.durable, "Store logs on disk; with --real, in temporary directories");
  app.add_flag("--verbose", result.verbose,
               "Print events even without a terminal, and list every lost request and duplicate reply");
  app.add_option("--trace", result.trace,
                 "Write a message trace of a single run, for troupe-trace. With --real, the file contains "
                 "the network traffic, and each troupe-replica writes FILE.ID");
  app.add_option("--html", result.html, "Write an HTML report of a single run");
  app.add_option("--json", result.json, "Write a JSON report to this file; - for standard output");
  if (!app::parse_default_command(app, argc, argv))
    return std::nullopt;
  result.scenarios = expand(result.scenarios.empty() ? std::vector<std::string>{"all"} : result.scenarios);
  if (!result.trace.empty() && result.scenarios.size() * result.runs != 1)
    throw usage_error("--trace requires one scenario and one run");
  if (!result.html.empty() && result.scenarios.size() * result.runs != 1)
    throw usage_error("--html requires one scenario and one run");
  result.transport = *json::parse_transport(transport);
  // --replica implies --real.
  if (real || app.count("--replica") > 0) {
    result.mode = run_mode::real;
    result.replica = check_executable(replica);
    result.is_default_replica = app.count("--replica") == 0;
    if (result.transport != json::transport_kind::datagram && result.jobs > 1)
      throw usage_error(fmt::format(
          "--transport {} requires --jobs 1: parallel runs would share the sockets in the working directory",
          transport));
  }
  return result;
}

} // namespace troupe::sim
