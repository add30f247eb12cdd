#include "app/sim/runs/executed_lines.hpp"

#include "app/sim/processes/preload/shared_state.hpp"
#include "app/sim/processes/process_cluster.hpp"
#include "app/sim/system/scratch_directory.hpp"
#include "protocol/quote.hpp"

#include <fmt/format.h>
#include <fstream>
#include <sstream>

namespace troupe::sim {

namespace {

using namespace std::chrono_literals;

/// The first and the last time at which the exhibit's turn can begin. A message takes 25 to 50 µs from its
/// recorded arrival into the replica's socket.
std::pair<instant, instant> period_of(const diagnosis::exhibit& item) {
  return item.when == diagnosis::exhibit::moment::sending ? std::pair(item.at, item.at)
                                                          : std::pair(item.at + 25us, item.at + 100us);
}

std::string read_line(const std::string& path, std::size_t number) {
  constexpr std::size_t max_bytes = 160;
  std::string line;
  if (std::error_code error; std::filesystem::is_regular_file(path, error))
    for (std::ifstream file(path); number > 0 && std::getline(file, line);)
      --number;
  std::string text;
  for (const char letter : line.substr(0, line.find_last_not_of(" \t\r") + 1))
    text += letter == '\t' ? "    " : std::string(1, letter);
  return number == 0 ? printable(text, max_bytes) : "";
}

struct line_collector : run_observer {
  void on_replica_output(replica_id replica, duration since_start, const std::string& output) override {
    constexpr std::string_view marker = "troupe-line:";
    constexpr std::size_t max_lines = 500;
    if (!output.starts_with(marker))
      return;
    is_python = true;
    source_line line;
    std::istringstream words(output.substr(marker.size()));
    if (!std::getline(words >> line.number >> line.function >> std::ws, line.path))
      return;
    line.text = read_line(line.path, line.number);
    const auto is_same = [&](const source_line& other) {
      return other.number == line.number && other.path == line.path;
    };
    for (auto& [exhibit, lines] : turns)
      if (const auto [first, last] = period_of(exhibit);
          exhibit.subject() == replica && first.since_start <= since_start &&
          since_start <= last.since_start && lines.size() < max_lines && std::ranges::none_of(lines, is_same))
        lines.push_back(line);
  }

  std::vector<executed_turn> turns;
  bool is_python = false;
};

std::vector<std::string> tracer_environment(const std::vector<executed_turn>& turns, replica_id replica,
                                            instant start, const std::string& directory) {
  std::string periods;
  for (const auto& turn : turns)
    if (const auto [first, last] = period_of(turn.exhibit); turn.exhibit.subject() == replica)
      periods += fmt::format(" {} {}", (start.since_start + first.since_start).count(),
                             (start.since_start + last.since_start).count());
  if (periods.empty())
    return {};
  const auto* inherited = std::getenv("PYTHONPATH");
  return {fmt::format("PYTHONPATH={}{}{}", directory, inherited ? ":" : "", inherited ? inherited : ""),
          fmt::format("TROUPE_LINES={}{}", offsetof(preload::shared_state, turn_start), periods)};
}

} // namespace

std::vector<executed_turn> find_executed_lines(const process_outcome& original, process_settings settings,
                                               const diagnosis::finding& found) {
  line_collector collector;
  for (const auto& item : found.evidence)
    if (item.shows_code)
      collector.turns.push_back({item, {}});
  if (collector.turns.empty() || original.result.plan.mode == run_mode::real)
    return {};
  const scratch_directory directory(settings.guard);
  std::ofstream(directory.path() / "sitecustomize.py") << line_tracer();
  settings.environment = [&](replica_id replica) {
    return tracer_environment(collector.turns, replica, original.recording.start(), directory.path());
  };
  const auto end = collector.turns.back().exhibit.at.since_start + 1ms;
  settings.is_cancelled = [&](duration elapsed) {
    return elapsed > end || (elapsed > 2s && !collector.is_python);
  };
  bool is_faithful = false;
  settings.on_interrupt = [&](const run_plan&, const course::run_stats& stats, const run_recording& replay) {
    is_faithful = stats.elapsed > end && original.recording.begins_like(replay);
  };
  try {
    if (const auto replay = run_processes(original.result.plan, settings, collector))
      is_faithful = original.recording.begins_like(replay->recording);
  } catch (const needs_real_time&) {
    return {};
  }
  std::erase_if(collector.turns,
                [&](const executed_turn& turn) { return !is_faithful || turn.lines.empty(); });
  return std::move(collector.turns);
}

} // namespace troupe::sim
