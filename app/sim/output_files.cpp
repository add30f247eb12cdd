#include "app/sim/output_files.hpp"

#include "app/command_line.hpp"
#include "app/web/report/page.hpp"

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <unistd.h>
#include <utility>

namespace troupe::sim {

namespace {

void render_recordings(std::vector<trace::recording> files, const std::string& report_path) {
  try {
    web::write(trace::timeline(std::move(files)), report_path);
  } catch (const std::runtime_error& error) {
    throw app::usage_error(error.what());
  }
}

} // namespace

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
  file.flush();
  if (const auto error = file.error(); !error.empty())
    throw app::usage_error(error);
}

void reject_stdout(const std::string& file, std::string_view kind) {
  if (file == "-")
    throw app::usage_error(fmt::format("cannot write a {} to standard output", kind));
}

void require_writable_parent(const std::string& file) {
  const auto directory = std::filesystem::path(file).parent_path() / ".";
  if (!file.empty() && ::access(directory.c_str(), W_OK | X_OK) != 0)
    throw app::usage_error(fmt::format("{}: {}", file, std::strerror(errno)));
}

void require_writable(const std::string& file) {
  if (!file.empty() && !std::ofstream(file, std::ios::app))
    throw app::usage_error(fmt::format("{}: {}", file, std::strerror(errno)));
}

void write_html_report(const std::string& text, const std::string& name, const std::string& report_path) {
  std::vector<trace::recording> files;
  files.push_back(trace::read(text, name));
  render_recordings(std::move(files), report_path);
}

void write_html_report(const std::vector<std::string>& traces, const std::string& report_path) {
  std::vector<trace::recording> files;
  for (const auto& path : traces)
    files.push_back(trace::read(app::read_file(path), path));
  render_recordings(std::move(files), report_path);
}

std::string write_html_report_for(const std::string& trace) {
  auto report_path = std::filesystem::path(trace).replace_extension(".html").string();
  write_html_report(std::vector{trace}, report_path);
  return report_path;
}

} // namespace troupe::sim
