#include "app/sim/options.hpp"

#include "actors/disk/input_file.hpp"
#include "actors/system/parallel.hpp"
#include "app/command_line.hpp"
#include "app/output_file.hpp"
#include "app/replication_option.hpp"
#include "protocol/quote.hpp"
#include "testkit/course/chaos_scenario.hpp"
#include "testkit/course/scenario.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <fstream>
#include <sstream>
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

/// The system's own errors for these mistakes are misleading, such as "No such file or directory".
void check_first_line(const fs::path& path) {
  std::string start(256, '\0');
  std::ifstream file(path, std::ios::binary);
  start.resize(static_cast<std::size_t>(file.read(start.data(), std::ssize(start)).gcount()));
  const auto reject = [&](std::string_view reason) {
    throw usage_error(fmt::format("{}: {}", path.string(), reason));
  };
  if (start.starts_with(disk::byte_order_mark) || start.starts_with("\xFF\xFE") ||
      start.starts_with("\xFE\xFF"))
    reject("the script begins with a byte order mark; save it as UTF-8 without one");
  if (!file.is_open() || start.find('\0') != start.npos) // a binary
    return;
  if (!start.starts_with("#!"))
    reject("a script must begin with a line such as #!/usr/bin/env python3");
  const auto line = start.substr(2, start.find('\n') - 2);
  if (line.ends_with('\r') && line.find(" -S") == line.npos) // `env -S` ignores it
    reject("the script has Windows line endings (CRLF); save it with Unix line endings (LF)");
  std::string interpreter;
  std::istringstream(line) >> interpreter;
  if (access(interpreter.c_str(), X_OK) != 0)
    reject(
        fmt::format("its first line names the interpreter {}, which is not installed", quote(interpreter)));
}

std::string check_executable(const fs::path& path) {
  std::error_code error;
  if (!fs::exists(path, error))
    throw usage_error(fmt::format("{}: no such replica executable (set one with --replica)", path.string()));
  if (fs::is_directory(path, error) || access(path.c_str(), X_OK) != 0)
    throw usage_error(fmt::format("{}: the replica is not executable{}", path.string(),
                                  fs::is_directory(path, error) ? "" : " (try chmod +x)"));
  check_first_line(path);
  return fs::absolute(path).string();
}

/// Each job has five processes and a recording, so a large machine does not get one per core.
std::size_t usable_cores() {
  constexpr std::size_t max_default_jobs = 8;
  return std::min(core_count(), max_default_jobs);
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

void set_transport(course::scenario& config, std::string_view name) {
  config.transport = json::parse_transport(name).value_or(json::transport_kind::datagram);
  config.format = name == "maelstrom" ? course::message_format::maelstrom : course::message_format::course;
}

std::string_view transport_name(const course::scenario& config) {
  return config.format == course::message_format::maelstrom ? "maelstrom" : to_string(config.transport);
}

course::scenario load_scenario(const std::string& name_or_path, std::string_view transport) {
  auto config = course::load_scenario(
      name_or_path, json::parse_transport(transport).value_or(json::transport_kind::datagram));
  config.name =
      printable(config.name, config.name.size()); // it comes from a file's name, and heads every report
  set_transport(config, transport);
  const auto is_cas = [](const auto& request) { return request.kind == history::operation_kind::cas; };
  if (config.format == course::message_format::course && config.workload &&
      std::ranges::any_of(*config.workload, is_cas))
    throw usage_error(fmt::format("{}: a cas requires --transport maelstrom", name_or_path));
  if (!config.fails_on.empty() && !diagnosis::rule_named(config.fails_on))
    throw usage_error(
        fmt::format("{}: fails_on names the unknown rule {}", name_or_path, quote(config.fails_on)));
  return config;
}

void add_replica_options(CLI::App& app, options& opts) {
  app.add_option("--replica", opts.replica_argument,
                 "Run processes of this executable, such as your own replica")
      ->type_name("PROGRAM");
  app.add_option("--transport", opts.transport,
                 "datagram (UDP), stream or seqpacket (Unix sockets), or maelstrom (a lin-kv node, on "
                 "standard input and output). The replica's file name does not tell which; diagnose finds it")
      ->capture_default_str()
      ->transform(CLI::IsMember(std::vector<std::string>(transport_names.begin(), transport_names.end()),
                                CLI::ignore_case));
  app.add_option("--protocol", opts.protocol_argument,
                 "A file that says which of the replica's messages are which of Raft's, where Troupe is "
                 "wrong or unsure")
      ->type_name("FILE")
      ->needs("--replica");
  app::add_replication_option(app, opts.replication);
  app.add_option_function<double>(
         "--shrink-time",
         [&opts](double seconds) {
           opts.shrink_time = std::chrono::duration_cast<duration>(std::chrono::duration<double>(seconds));
         },
         "Seconds after which --shrink stops with its best result, with --replica (default: 120)")
      ->check(app::seconds_validator(0.001, app::max_run_seconds));
}

void complete_replica_options(const CLI::App& app, options& opts) {
  const bool is_default = opts.replica_argument.empty();
  if (is_default && opts.transport == "maelstrom")
    throw usage_error("--transport maelstrom requires --replica");
  if (opts.shrink && opts.mode != run_mode::virtual_processes)
    throw usage_error("--shrink requires --replica, and cannot be combined with --real");
  if (!opts.shrink && app.count("--shrink-time") > 0)
    throw usage_error("--shrink-time requires --shrink");
  if (!opts.protocol_argument.empty())
    opts.protocol = diagnosis::parse_protocol(disk::read_file(opts.protocol_argument, {"a protocol file"}),
                                              opts.protocol_argument);
  if (opts.replication == raft::replication_mode::all_followers) // replica processes inherit it
    ::setenv("TROUPE_REPLICATION", "all", 1);
  else
    ::unsetenv("TROUPE_REPLICATION");
  const fs::path replica = is_default ? default_replica() : fs::path(opts.replica_argument);
  opts.replica = opts.mode == run_mode::actors ? replica.string() : check_executable(replica);
  app::protect_inputs({opts.replica, opts.protocol_argument});
  if (opts.mode == run_mode::virtual_processes && app.count("--jobs") == 0)
    opts.jobs = usable_cores();
  const bool has_unix_sockets = opts.transport == "stream" || opts.transport == "seqpacket";
  if (opts.mode == run_mode::real && has_unix_sockets && opts.jobs > 1)
    throw usage_error(fmt::format("--transport {} requires --jobs 1 with --real: parallel runs would share "
                                  "the sockets in the working directory",
                                  opts.transport));
}

void set_chaos_options(options& opts, double seconds, const std::vector<std::string>& faults) {
  course::chaos_settings settings;
  if (seconds > 0) {
    settings.lifetime = std::chrono::duration_cast<duration>(std::chrono::duration<double>(seconds));
    opts.chaos_arguments += fmt::format(" --for {}", seconds);
  }
  if (!faults.empty()) {
    opts.names_faults = true;
    settings.faults.clear();
    opts.chaos_arguments += fmt::format(" --faults {}", fmt::join(faults, ","));
  }
  const auto& names = course::chaos_fault_names;
  for (const auto& name : faults) {
    const auto found = std::ranges::find(names, name);
    if (found == names.end())
      throw usage_error(fmt::format("unknown fault kind {}; with --replica, expected one of: {}", quote(name),
                                    fmt::join(names, ", ")));
    settings.faults.insert(static_cast<course::chaos_fault>(found - names.begin()));
  }
  opts.chaos = std::make_shared<const course::chaos_settings>(std::move(settings));
}

std::optional<options> parse_options(CLI::App& app, int argc, char** argv) {
  options result;
  bool real = false;
  bool on_virtual_time = false;
  app.footer("Built-in scenarios: " + CLI::detail::join(course::builtin_scenario_names(), ", ") +
             "\nExample: troupe-sim --replica ./3700kvstore simple-1 crash-1"
             "\nFor chaos runs of servers, see troupe-server-tools."
             "\nExit status: 0 if all runs passed, 1 if one failed or broke a rule of Raft, 2 if one was "
             "inconclusive or for bad input, 130 if interrupted.");
  app.add_option("scenario", result.scenarios, "Scenario file, built-in name or `all` (the default)");
  auto* virtual_flag = app.add_flag("--virtual", on_virtual_time,
                                    "Run on virtual time: fast, and a seed replays a run (the default)");
  app.add_flag("--real", real, "Run replica processes on real time, as the course does")
      ->excludes(virtual_flag);
  add_replica_options(app, result);
  app.add_flag("--shrink", result.shrink,
               "Reduce the first failed run of --replica to a few requests and faults");
  app.add_option("--seed", result.seed, "Seed of the first run; incremented for each further run")
      ->check(app::uint64_validator());
  app.add_option("--runs", result.runs, "Number of runs per scenario")
      ->check(CLI::Range(std::size_t{1}, max_runs));
  app.add_option(
         "--jobs", result.jobs,
         "Number of parallel runs (default: 1; for --replica on virtual time, one per core, up to 8). "
         "With --real, more than one increases latency")
      ->check(CLI::Range(std::size_t{1}, max_jobs));
  app.add_flag(
      "--durable", result.durable,
      "Store logs on disk, as in every scenario with a restart; for processes, in temporary directories");
  app.add_flag("--verbose", result.verbose,
               "Print events and the replicas' output, and list every lost request and duplicate reply");
  app.add_option("--trace", result.trace,
                 "Write a message trace of a single run, for troupe-trace. For processes, it has their "
                 "messages and output; with --real, each troupe-replica also writes FILE.ID")
      ->type_name("FILE");
  app.add_option("--html", result.html, "Write an HTML report of a single run")->type_name("FILE");
  app.add_option("--json", result.json, "Write a JSON report to this file; - for standard output")
      ->type_name("FILE");
  if (!app::parse_default_command(app, argc, argv))
    return std::nullopt;
  result.scenarios = expand(result.scenarios.empty() ? std::vector<std::string>{"all"} : result.scenarios);
  if (!result.trace.empty() && result.scenarios.size() * result.runs != 1)
    throw usage_error("--trace requires one scenario and one run");
  if (!result.html.empty() && result.scenarios.size() * result.runs != 1)
    throw usage_error("--html requires one scenario and one run");
  if (real || !result.replica_argument.empty())
    result.mode = real ? run_mode::real : run_mode::virtual_processes;
  complete_replica_options(app, result);
  return result;
}

} // namespace troupe::sim
