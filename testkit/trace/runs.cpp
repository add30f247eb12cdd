// Decides which trace files belong to the same run.

#include "protocol/types.hpp"
#include "testkit/trace/reader.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <set>

namespace troupe::trace {

namespace {

/// A simulator starts all its replicas within this time, and no run is shorter.
constexpr std::int64_t max_startup_ns = 2'000'000'000;
/// The dates of one run's files on different machines differ by less than this.
constexpr std::int64_t max_date_difference_ms = 3'600'000;

std::string check_lifetimes(const std::vector<recording>& files, const recording* simulator) {
  for (const auto& file : files) {
    if (simulator && simulator->complete && file.start_time > simulator->end_time() + max_startup_ns)
      return fmt::format("{}: is from a different run than {}, which had ended", file.path, simulator->path);
    const auto end = file.end_time();
    for (const auto& other : files)
      if (&other != &file && other.replica == file.replica && other.clock == file.clock &&
          other.start_time >= file.start_time && other.start_time < end)
        return fmt::format(
            "{} and {}: both show replica {} at the same time, so they are not parts of one run", file.path,
            other.path, file.replica);
  }
  return {};
}

/// Whether the process found a log on its disk, and so continues a run. A sole voter's own no-op does not
/// count.
bool starts_with_log(const recording& file) {
  const auto first =
      std::ranges::find_if(file.records, [](const auto& record) { return !record.raft.empty(); });
  if (first == file.records.end() || first->type != "start")
    return false;
  const auto state = parse(first->raft);
  return state["last_index"].number() > (state["role"].text == "leader" ? 1U : 0U);
}

/// Whether the text is ID or ID.NUMBER.
bool is_replica_suffix(std::string_view text) {
  const auto dot = text.find('.');
  return parse_replica_id(text.substr(0, dot)) &&
         (dot == text.npos ||
          (dot + 1 < text.size() && text.find_first_not_of("0123456789", dot + 1) == text.npos));
}

/// The files of a run, as indexes.
struct dated_run {
  std::vector<std::size_t> files;
  std::int64_t date_ms = 0; ///< 0 if unknown
};

/// Divides the files that have this clock by their lifetimes.
std::vector<dated_run> runs_on_clock(const std::vector<recording>& files, const std::string& clock) {
  std::multimap<std::int64_t, std::size_t> by_start;
  for (std::size_t i = 0; i < files.size(); ++i)
    if (files[i].clock == clock)
      by_start.emplace(files[i].start_time, i);
  std::vector<dated_run> runs;
  std::int64_t run_start = 0;
  std::int64_t run_end = 0;
  std::int64_t date_ms = 0;
  std::set<std::string> replicas;
  for (const auto& [start, i] : by_start) {
    // The first file of a run may have been cut short before the other replicas started.
    const bool is_starting = start < run_start + max_startup_ns && !replicas.contains(files[i].replica);
    if (runs.empty() || (start > run_end && !is_starting && !starts_with_log(files[i]))) {
      date_ms = std::max(date_ms, files[i].date_ms); // the order holds even if the wall clock was set back
      runs.push_back({{}, date_ms});
      replicas.clear();
      run_start = run_end = start;
    }
    replicas.insert(files[i].replica);
    run_end = std::max(run_end, files[i].end_time());
    runs.back().files.push_back(i);
  }
  return runs;
}

/// Returns the run that `part` can belong to, as the files of another machine. Of several, that is the one
/// with the nearest date. Returns null if there is none.
dated_run* find_rest_of_run(const std::vector<recording>& files, std::vector<dated_run>& runs,
                            const dated_run& part) {
  const auto fits = [&](std::size_t i) {
    return std::ranges::all_of(part.files, [&](std::size_t j) {
      return files[i].clock != files[j].clock && files[i].replica != files[j].replica &&
             files[i].members == files[j].members;
    });
  };
  dated_run* nearest = nullptr;
  auto limit = max_date_difference_ms;
  for (auto& run : runs) {
    const auto distance = run.date_ms == 0 || part.date_ms == 0 ? 0 : std::abs(run.date_ms - part.date_ms);
    if (distance < limit && std::ranges::all_of(run.files, fits)) {
      nearest = &run;
      limit = distance;
    }
  }
  return nearest;
}

std::vector<dated_run> find_runs(const std::vector<recording>& files) {
  std::set<std::string> clocks;
  std::vector<dated_run> parts;
  for (const auto& file : files)
    if (clocks.insert(file.clock).second)
      std::ranges::move(runs_on_clock(files, file.clock), std::back_inserter(parts));
  std::ranges::stable_sort(parts, {}, &dated_run::date_ms);
  std::vector<dated_run> runs;
  for (auto& part : parts)
    if (auto* const run = find_rest_of_run(files, runs, part))
      run->files.insert(run->files.end(), part.files.begin(), part.files.end());
    else
      runs.push_back(std::move(part));
  return runs;
}

} // namespace

std::int64_t recording::end_time() const {
  auto latest = start_time;
  for (const auto& record : records)
    latest = std::max(latest, record.begin);
  return latest;
}

std::vector<std::string> replica_trace_paths(const std::string& prefix) {
  const std::filesystem::path path(prefix);
  const auto stem = path.filename().string() + '.';
  std::vector<std::string> paths;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(path.parent_path() / ".", ignored))
    if (const auto name = entry.path().filename().string();
        name.starts_with(stem) && is_replica_suffix(name.substr(stem.size())))
      paths.push_back(path.parent_path() / name);
  std::ranges::sort(paths);
  return paths;
}

std::vector<std::vector<recording>> group_into_runs(std::vector<recording> files) {
  std::vector<std::vector<recording>> runs;
  if (files.empty() || std::ranges::any_of(files, [](const auto& file) { return file.replica.empty(); })) {
    runs.push_back(std::move(files));
    return runs;
  }
  for (auto& run : find_runs(files)) {
    std::ranges::sort(run.files); // the ids of events depend on this order
    auto& chosen = runs.emplace_back();
    for (const auto i : run.files)
      chosen.push_back(std::move(files[i]));
  }
  return runs;
}

std::string check_same_run(const std::vector<recording>& files) {
  if (files.size() < 2)
    return {};
  const recording* simulator = nullptr;
  const recording* first = nullptr; // the first file that lists its cluster members
  for (const auto& file : files) {
    if (file.mode != "real")
      return fmt::format("{}: a virtual-time trace cannot be merged with other files", file.path);
    if (file.replica.empty() && simulator)
      return fmt::format("{}: is from a different run than {}: both are simulator traces", file.path,
                         simulator->path);
    if (file.replica.empty())
      simulator = &file;
    if (!first && !file.members.empty())
      first = &file;
  }
  for (const auto& file : files) {
    if (simulator && !simulator->clock.empty() && !file.clock.empty() && file.clock != simulator->clock)
      return fmt::format("{}: is from a different run than {}, which is from another machine or boot",
                         file.path, simulator->path);
    if (simulator && !file.replica.empty() && file.start_time < simulator->start_time)
      return fmt::format("{}: is from a different run than {}, which began later", file.path,
                         simulator->path);
    if (first && !file.members.empty() && file.members != first->members)
      return fmt::format("{}: is from a different run than {}: its cluster is {}, not {}", file.path,
                         first->path, fmt::join(file.members, " "), fmt::join(first->members, " "));
  }
  if (simulator && first && simulator->replicas != first->members.size())
    return fmt::format("{}: is from a different run than {}: its cluster is {}, not {} replicas", first->path,
                       simulator->path, fmt::join(first->members, " "), simulator->replicas);
  return check_lifetimes(files, simulator);
}

std::string missing_members(const std::vector<recording>& files) {
  std::set<std::string> missing;
  for (const auto& file : files)
    missing.insert(file.members.begin(), file.members.end());
  for (const auto& file : files)
    missing.erase(file.replica);
  return fmt::format("{}", fmt::join(missing, ", "));
}

} // namespace troupe::trace
