#pragma once
// Writes the simulator's traces and HTML reports.

#include "actors/trace/recorder.hpp"
#include "app/output_file.hpp"
#include "app/web/report/page.hpp"
#include "testkit/check/history/history.hpp"
#include "testkit/trace/reader.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::sim {

/// Buffers all trace records in memory.
class string_sink : public trace::sink {
 public:
  void write(std::string_view records) override { records_ += records; }
  const std::string& records() const { return records_; }

 private:
  std::string records_;
};

/// Size of the ring buffer that traces a failed run when --trace is not given. Nearly every run fits.
inline constexpr std::size_t failure_trace_bytes = std::size_t{16} << 20U;

/// The number of failed runs of one command that leave files. Further ones usually have the same cause.
inline constexpr std::size_t max_failure_reports = 10;

/// Removes the replicas' files of the run that `trace` now holds, so that `run.jsonl*` matches only the next.
/// Those of a course's simulator cannot be made again, so they stay. Throws usage_error if their names are
/// needed.
void remove_replica_traces(const std::string& trace, bool are_names_needed);

/// Throws usage_error on a write error.
void write_history(const history::operations& operations, const std::string& path);

/// Writes the buffer to the temporary directory and returns the path, which contains the seed and the process
/// ID. Throws std::runtime_error on failure.
std::string write_failure_trace(const trace::ring_sink& buffer, const trace::header& header,
                                const std::string& suffix = "");

/// Flushes the file. Throws usage_error if any write failed.
void flush_or_throw(trace::file_sink& file);

/// Throws usage_error if no file can be created beside this one. Ignores an empty path.
void require_writable_parent(const std::string& file);

/// Throws usage_error if `file` is "-", because stdout carries the results. `kind` names the output in the
/// error message.
void reject_stdout(const std::string& file, std::string_view kind);

/// Renders the trace in `text` as an HTML report. Throws usage_error on a write error.
/// @param name  is shown in the report. If it is the trace's path, the report is as private as that file
void write_html_report(const std::string& text, const std::string& name, const std::string& report_path,
                       const web::annotations& notes = {});

/// Renders the trace files of one run as one HTML report. Throws usage_error on a write error.
void write_html_report(std::vector<trace::recording> files, const std::string& report_path,
                       const web::annotations& notes = {});

/// Renders `run.jsonl` as `run.html` and returns the new path.
std::string write_html_report_for(const std::string& trace);

} // namespace troupe::sim
