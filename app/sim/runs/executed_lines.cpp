#include "app/sim/runs/executed_lines.hpp"

#include "actors/disk/input_file.hpp"
#include "app/output_file.hpp"
#include "app/sim/processes/preload/shared_state.hpp"
#include "app/sim/processes/process_cluster.hpp"
#include "app/sim/system/scratch_directory.hpp"
#include "protocol/quote.hpp"

#include <fmt/format.h>
#include <sstream>

namespace troupe::sim {

namespace {

using namespace std::chrono_literals;

/// How long after a message's arrival a replica that is busy or asleep may take its turn.
constexpr duration max_lateness = 110ms;

/// The first and the last time at which the cited message's turn can begin. A message takes 25 to 50 µs from
/// its recorded arrival into the replica's socket.
std::pair<instant, instant> period_of(const diagnosis::evidence_item& item) {
  return item.when == diagnosis::evidence_item::moment::sending ? std::pair(item.at, item.at)
                                                                : std::pair(item.at + 25us, item.at + 100us);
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
    const auto& source =
        sources.contains(line.path) ? sources[line.path] : sources[line.path] = read_source(line.path);
    line.text = line.number - 1 < source.size() ? source[line.number - 1] : "";
    const auto is_same = [&](const source_line& other) {
      return other.number == line.number && other.path == line.path;
    };
    for (auto& turn : turns) {
      const auto [first, last] = period_of(turn.cited);
      if (turn.cited.subject() != replica || since_start < first.since_start ||
          since_start > first.since_start + max_lateness)
        continue;
      const auto began = beginnings.try_emplace(&turn, since_start).first->second;
      if (since_start <= std::max(began, last.since_start) && turn.lines.size() < max_lines &&
          std::ranges::none_of(turn.lines, is_same))
        turn.lines.push_back(line);
    }
  }

  std::vector<executed_turn> turns;
  std::map<std::string, std::vector<std::string>> sources; ///< by path
  std::map<const executed_turn*, duration> beginnings;
  bool is_python = false;
};

std::vector<std::string> tracer_environment(const std::vector<executed_turn>& turns, replica_id replica,
                                            instant start, const std::string& directory) {
  std::string periods;
  for (const auto& turn : turns)
    if (const auto [first, last] = period_of(turn.cited); turn.cited.subject() == replica)
      periods += fmt::format(" {} {}", (start.since_start + first.since_start).count(),
                             (start.since_start + last.since_start).count());
  if (periods.empty())
    return {};
  const auto* inherited = std::getenv("PYTHONPATH");
  return {fmt::format("PYTHONPATH={}{}{}", directory, inherited ? ":" : "", inherited ? inherited : ""),
          fmt::format("TROUPE_LINES={}{}", offsetof(preload::shared_state, turn_start), periods)};
}

} // namespace

std::vector<std::string> read_source(const std::string& path) try {
  constexpr std::size_t max_line_bytes = 160;
  std::vector<std::string> lines;
  if (std::error_code ignored; !std::filesystem::is_regular_file(path, ignored))
    return lines;
  app::protect_inputs({path}); // the reports quote it
  disk::input_file file(path, {.name = "a source file", .max_mebibytes = 4});
  for (std::string line; !(line = file.read_line()).empty();) {
    std::string text;
    for (const char letter : line.substr(0, line.find_last_not_of(" \t\r\n") + 1))
      text += letter == '\t' ? "    " : std::string(1, letter);
    lines.push_back(printable(text, max_line_bytes));
  }
  return lines;
} catch (const disk::input_error&) {
  return {}; // the report does without the text
}

std::vector<executed_turn> find_executed_lines(const process_outcome& original, process_settings settings,
                                               const std::vector<diagnosis::evidence_item>& evidence) {
  line_collector collector;
  for (const auto& item : evidence)
    if (item.shows_code)
      collector.turns.push_back({item, {}});
  if (collector.turns.empty() || original.result.plan.mode == run_mode::real)
    return {};
  const scratch_directory directory(settings.guard);
  std::ofstream(directory.path() / "sitecustomize.py") << line_tracer();
  settings.environment = [&](replica_id replica) {
    return tracer_environment(collector.turns, replica, original.recording.start(), directory.path());
  };
  const auto end = std::ranges::max(collector.turns, {}, [](const auto& turn) { return turn.cited.at; })
                       .cited.at.since_start +
                   max_lateness;
  settings.is_cancelled = [&, is_late = settings.is_cancelled](duration elapsed) {
    return elapsed > end || (is_late && is_late(elapsed)) || (elapsed > 2s && !collector.is_python);
  };
  settings.checks_rules = false;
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
