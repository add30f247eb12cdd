#include "app/trace_input.hpp"

#include "app/output_file.hpp"
#include "app/print.hpp"
#include "app/trace_file.hpp"
#include "testkit/trace/notices.hpp"

#include <algorithm>
#include <chrono>
#include <fmt/format.h>
#include <format>
#include <forward_list>

namespace troupe::app {

namespace {

using run_files = std::vector<trace::recording>;

void warn(std::FILE* out, const std::string& path, std::string_view text) {
  app::print(out, "{}{}: {}\n", out == stderr ? program_name() + ": " : "", path, text);
}

/// A file hides the traces whose names begin with its own.
void warn_of_hidden_traces(const std::string& name) {
  std::error_code ignored;
  if (!trace::replica_trace_paths(name).empty() || std::filesystem::exists(name + ".2", ignored))
    warn(stderr, name, fmt::format("reading only this file, and not {}.*", name));
}

run_files read_recordings(const std::vector<std::string>& paths, std::FILE* warnings) {
  run_files files;
  for (const auto& path : paths)
    if (trace_file file(path); file.ends_in_header() && (!files.empty() || &path != &paths.back()))
      warn(warnings, path, file.is_empty() ? "is empty" : "ends within its header");
    else
      files.push_back(file.read());
  return files;
}

std::string format_date(const run_files& files) {
  const auto date_ms = std::ranges::min_element(files, {}, &trace::recording::date_ms)->date_ms;
  const std::chrono::sys_seconds date(std::chrono::seconds(date_ms / 1000));
  return date_ms == 0 ? "unknown" : std::format("{:%F %T}", date);
}

/// The longest time that the files of one clock cover, in seconds.
double length_of(const run_files& files) {
  std::int64_t length_ns = 0;
  for (const auto& last : files) {
    const auto end = last.end_time();
    for (const auto& first : files)
      if (first.clock == last.clock)
        length_ns = std::max(length_ns, end - first.start_time);
  }
  return static_cast<double>(length_ns) / 1e9;
}

void list_runs(const std::vector<run_files>& runs) {
  app::print(stderr, "run  start (UTC)          length (s)  requests  leaders  files\n");
  for (std::size_t number = 0; const auto& files : runs) {
    std::size_t requests = 0;
    std::size_t leaders = 0;
    for (const auto& file : files)
      for (const auto& record : file.records) {
        requests += trace::requests_in(record).size();
        leaders += record.raft.contains(R"("role":"leader")") ? 1 : 0;
      }
    app::print(stderr, "{:>3}  {:<19} {:>11.1f} {:>9} {:>8}  {}{}\n", ++number, format_date(files),
               length_of(files), requests, leaders, files.front().path,
               files.size() > 1 ? fmt::format(" and {} more", files.size() - 1) : "");
  }
}

} // namespace

void warn_if_incomplete(const trace::recording& file, std::FILE* warnings) {
  for (const auto& text : trace::warnings_about(file))
    warn(warnings, file.path, text);
}

void trace_input::add_files(const std::vector<std::string>& names) {
  for (const auto& name : names) {
    std::error_code ignored;
    auto paths = std::filesystem::exists(name, ignored) ? std::vector<std::string>()
                                                        : trace::replica_trace_paths(name);
    if (paths.empty())
      paths.push_back(name);
    files.insert(files.end(), paths.begin(), paths.end());
  }
  protect_inputs(files);
}

const trace::timeline& trace_input::read(std::FILE* warnings) const {
  reject_duplicate_inputs(files);
  if (files.size() == 1)
    warn_of_hidden_traces(files.front());
  auto runs = trace::group_into_runs(read_recordings(files, warnings));
  if (run > runs.size())
    throw usage_error(fmt::format("--run {}: the files are of {}", run, pluralize(runs.size(), "run")));
  if (run == 0 && runs.size() > 1) {
    list_runs(runs);
    throw usage_error(fmt::format("the files are of {} runs: choose one with --run", runs.size()));
  }
  auto& chosen = runs[run == 0 ? 0 : run - 1];
  for (const auto& file : chosen)
    warn_if_incomplete(file, warnings);
  if (const auto reason = trace::check_same_run(chosen); !reason.empty())
    throw usage_error(reason);
  static auto& timelines = *new std::forward_list<trace::timeline>;
  return timelines.emplace_front(std::move(chosen));
}

} // namespace troupe::app
