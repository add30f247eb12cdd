#include "app/sim/reports/output_files.hpp"

#include "actors/json/directory.hpp"
#include "app/program.hpp"
#include "app/trace_file.hpp"
#include "testkit/check/history/write.hpp"

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <unistd.h>
#include <utility>

namespace troupe::sim {

namespace {

/// Also true for an empty file, which a full disk can leave behind.
bool looks_like_trace(const std::filesystem::path& path) {
  constexpr std::string_view magic = R"({"event":"header")";
  std::string text(magic.size(), '\0');
  std::ifstream file(path, std::ios::binary);
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<std::size_t>(file.gcount()));
  return text.empty() || text == magic;
}

bool is_of_real_run(const std::filesystem::path& path) {
  std::string header;
  if (std::error_code ignored; std::filesystem::is_regular_file(path, ignored) && looks_like_trace(path))
    header = disk::input_file(path, app::trace_text).read_line();
  return header.find(R"("mode":"real")") != header.npos;
}

} // namespace

void remove_replica_traces(const std::string& trace, bool are_names_needed) {
  namespace fs = std::filesystem;
  const bool are_replaced = is_of_real_run(trace);
  std::error_code error;
  for (const auto& file : trace::replica_trace_paths(trace)) {
    if (!fs::is_regular_file(fs::symlink_status(file, error)) || !looks_like_trace(file))
      continue;
    if (!are_replaced && are_names_needed)
      throw app::usage_error(
          fmt::format("{}: is the trace of another run; remove {}.*, or choose another name", file, trace));
    if (are_replaced && !fs::remove(file, error) && error)
      throw app::usage_error(
          fmt::format("{}: cannot remove the trace of an earlier run: {}", file, error.message()));
  }
}

void write_history(const history::operations& operations, const std::string& path) {
  app::write_file(path, [&](std::ostream& out) { history::write(operations, out); });
}

std::string write_failure_trace(const trace::ring_sink& buffer, const trace::header& header,
                                const std::string& suffix) {
  const auto path =
      (app::temp_directory_path() / fmt::format("troupe-{}-{}{}-{}.jsonl",
                                                std::filesystem::path(header.scenario).stem().string(),
                                                header.seed, suffix, ::getpid()))
          .string();
  trace::file_sink file(path, header, trace::file_sink::open_mode::exclusive);
  file.write(buffer.records());
  flush_or_throw(file);
  return path;
}

void flush_or_throw(trace::file_sink& file) {
  if (const auto error = file.close(); !error.empty())
    throw app::usage_error(error);
}

void reject_stdout(const std::string& file, std::string_view kind) {
  if (file == "-")
    throw app::usage_error(fmt::format("cannot write a {} to standard output", kind));
}

void require_writable_parent(const std::string& file) {
  const auto directory = std::filesystem::path(file).parent_path() / ".";
  if (!file.empty() && ::eaccess(directory.c_str(), W_OK | X_OK) != 0)
    throw app::usage_error(fmt::format("{}: {}", file, std::strerror(errno)));
}

void write_html_report(std::vector<trace::recording> files, const std::string& report_path,
                       const web::annotations& notes) {
  std::vector<std::string> sources;
  for (const auto& file : files)
    sources.push_back(file.path);
  const trace::timeline timeline(std::move(files));
  app::write_file(
      report_path, [&](std::ostream& out) { web::write(timeline, out, web::default_check_time, notes); },
      sources);
}

void write_html_report(const std::string& text, const std::string& name, const std::string& report_path,
                       const web::annotations& notes) {
  std::vector<trace::recording> files;
  files.push_back(trace::read(text, name));
  write_html_report(std::move(files), report_path, notes);
}

std::string write_html_report_for(const std::string& trace) {
  auto report_path = std::filesystem::path(trace).replace_extension(".html").string();
  if (report_path == trace)
    report_path += ".html";
  write_html_report(disk::read_file(trace, app::trace_text), trace, report_path);
  return report_path;
}

} // namespace troupe::sim
