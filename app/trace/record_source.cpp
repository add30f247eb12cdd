#include "app/trace/record_source.hpp"

#include "app/trace/command.hpp"
#include "testkit/check/trace/completeness.hpp"

#include <cerrno>
#include <cstring>
#include <fmt/format.h>

namespace troupe::trace_app {

record_source::record_source(const app::trace_input& input) {
  if (input.files.size() == 1 && input.run == 0) {
    open(input.files.front());
  } else {
    timeline_.emplace(input.read());
    start_time_ = timeline_->start_time();
  }
}

void record_source::open(const std::string& path) {
  streamed_.path = path;
  file_.reset(path == "-" ? stdin : std::fopen(path.c_str(), "rb"));
  if (!file_)
    throw usage_error(fmt::format("{}: {}", path, std::strerror(errno)));
  try {
    streamed_ = trace::read(next_line() ? std::string_view(line_.text, size_) : std::string_view(), path);
    start_time_ = streamed_.start_time;
  } catch (const trace::read_error& error) {
    throw usage_error(fmt::format("{}: {}", path, error.what()));
  }
}

/// Reads one line, including its newline. Returns false at EOF.
bool record_source::next_line() {
  errno = 0;
  const auto size = ::getline(&line_.text, &line_.capacity, file_.get());
  if (size < 0 && (std::ferror(file_.get()) != 0 || errno == ENOMEM)) // for example EISDIR
    throw usage_error(fmt::format("{}: {}", streamed_.path, std::strerror(errno)));
  size_ = size < 0 ? 0 : static_cast<std::size_t>(size);
  ++line_number_;
  return size >= 0;
}

bool record_source::next(trace::trace_record& record) {
  if (timeline_) {
    if (next_ == timeline_->records().size())
      return false;
    record = timeline_->records()[next_++];
    return true;
  }
  if (finished_ || !next_line()) {
    if (!streamed_.complete && !finished_)
      fmt::print(stderr,
                 "troupe-trace: {}: no end record: the process was killed or is still running, or its "
                 "tracing has stopped\n",
                 streamed_.path);
    finished_ = true;
    return false;
  }
  try {
    const std::string_view line(line_.text, size_);
    if (!line.ends_with('\n'))
      throw trace::read_error("is truncated");
    record = trace::read_line(line.substr(0, line.size() - 1));
  } catch (const trace::read_error& error) {
    streamed_.parse_error =
        fmt::format("line {} {}: ignoring the rest of the file", line_number_, error.what());
    fmt::print(stderr, "troupe-trace: {}: {}\n", streamed_.path, streamed_.parse_error);
    finished_ = true;
    return false;
  }
  record.line = line_number_;
  if (streamed_.records.empty())
    streamed_.records.push_back(record);
  streamed_.complete = record.event == "end";
  return true;
}

std::string record_source::find_gap() const {
  return timeline_ ? trace::find_gap(*timeline_) : trace::find_gap(trace::timeline(std::vector{streamed_}));
}

} // namespace troupe::trace_app
