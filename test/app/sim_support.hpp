#pragma once
// Runs troupe-sim as a process.

#include "test/support/process.hpp"

#include <filesystem>
#include <fstream>
#include <rapidjson/document.h>
#include <set>
#include <sstream>

namespace troupe::test {

/// Returns the path of a symlink to the faulty replica, whose name selects `fault`.
inline std::string faulty_replica(const temp_directory& dir, const std::string& fault) {
  auto link = dir / ("replica-" + fault);
  if (!std::filesystem::exists(link))
    std::filesystem::create_symlink(FAULTY_REPLICA, link);
  return link;
}

inline bool contains(const std::string& text, const std::string& part) {
  return text.find(part) != text.npos;
}

/// Links a program of test/app/replicas under a name that selects its defect.
inline std::string link_replica(const temp_directory& dir, const std::string& program,
                                const std::string& name) {
  std::filesystem::create_symlink(TROUPE_TEST_DIR "/app/replicas/" + program, dir / name);
  return "./" + name;
}

/// Runs a command that troupe-sim has printed.
inline process_result run_printed(const temp_directory& dir, const std::string& command) {
  const auto programs = std::filesystem::path(TROUPE_SIM).parent_path().string();
  return run_process(dir, {"/bin/sh", "-c", "PATH='" + programs + "':$PATH; " + command});
}

/// A running troupe-sim. It creates the replicas' sockets in `dir`.
struct simulator : process {
  simulator(const temp_directory& dir, const std::vector<std::string>& arguments)
      : process(command_line_of(TROUPE_SIM, arguments), dir.path()) {}

  /// Waits until `count` replicas have logged their start. Returns their process group IDs.
  std::set<pid_t> await_replicas(std::size_t count) const {
    constexpr std::string_view prefix = "started as ";
    std::set<pid_t> groups;
    eventually([&] {
      std::istringstream lines(err());
      for (std::string line; std::getline(lines, line) && !lines.eof();) // the last line may be incomplete
        if (const auto at = line.find(prefix); at != line.npos)
          groups.insert(std::stoi(line.substr(at + prefix.size())));
      return groups.size() >= count;
    });
    return groups;
  }
};

/// Output and JSON report of a finished troupe-sim.
struct sim_result : process_result {
  rapidjson::Document report;

  const rapidjson::Value& run(rapidjson::SizeType number = 0) const { return report["runs"][number]; }
  /// The replica errors of the first run, each as "REPLICA KIND".
  std::set<std::string> errors() const {
    std::set<std::string> kinds;
    for (const auto& error : run()["errors"].GetArray())
      kinds.insert(std::string(error["replica"].GetString()) + " " + error["kind"].GetString());
    return kinds;
  }
  /// Whether a failed check of the first run contains `part`.
  bool failed(const std::string& part) const {
    for (const auto& check : run()["failed_checks"].GetArray())
      if (std::string(check.GetString()).find(part) != std::string::npos)
        return true;
    return false;
  }
};

inline sim_result simulate(const temp_directory& dir, std::vector<std::string> arguments) {
  const auto report = dir / "report.json";
  arguments.insert(arguments.end(), {"--json", report});
  sim_result result{simulator(dir, arguments).finish(), rapidjson::Document()};
  result.report.Parse(file_contents(report));
  return result;
}

} // namespace troupe::test
