// Decides which trace files belong to the same run.

#include "actors/trace/reader.hpp"
#include "protocol/types.hpp"

#include <algorithm>
#include <filesystem>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <set>

namespace troupe::trace {

namespace {

/// A simulator starts all its replicas within this time, and no run is shorter.
constexpr std::int64_t max_startup_ns = 2'000'000'000;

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
  const bool is_divisible = std::ranges::all_of(files, [&](const recording& file) {
    return !file.replica.empty() && file.clock == files.front().clock;
  });
  std::multimap<std::int64_t, std::size_t> by_start;
  for (std::size_t i = 0; i < files.size() && is_divisible; ++i)
    by_start.emplace(files[i].start_time, i);
  std::vector<std::size_t> run_of(files.size());
  std::size_t run = 0;
  std::int64_t run_start = 0;
  std::int64_t run_end = 0;
  std::set<std::string> replicas;
  for (const auto& [start, i] : by_start) {
    // The first file of a run may have been cut short before the other replicas started.
    const bool is_starting = start < run_start + max_startup_ns && !replicas.contains(files[i].replica);
    if (!replicas.empty() && start > run_end && !is_starting && !starts_with_log(files[i])) {
      ++run;
      replicas.clear();
    }
    if (replicas.empty())
      run_start = run_end = start;
    replicas.insert(files[i].replica);
    run_end = std::max(run_end, files[i].end_time());
    run_of[i] = run;
  }
  std::vector<std::vector<recording>> runs(run + 1);
  for (std::size_t i = 0; i < files.size(); ++i)
    runs[run_of[i]].push_back(std::move(files[i]));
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
