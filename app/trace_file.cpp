#include "app/trace_file.hpp"

#include "app/program.hpp"
#include "testkit/trace/blank_line.hpp"

#include <array>
#include <fmt/format.h>

namespace troupe::app {

trace_file::trace_file(std::string path) : path_(std::move(path)), file_(path_, trace_text) {
  do
    first_line_ = file_.read_line();
  while (first_line_.ends_with('\n') && trace::is_blank(first_line_));
}

bool trace_file::ends_in_header() const {
  return is_empty() || (first_line_.starts_with('{') && !first_line_.ends_with('\n'));
}

trace::recording trace_file::header() const {
  try {
    return trace::read(first_line_, path_);
  } catch (const trace::read_error& error) {
    throw usage_error(fmt::format("{}: {}", path_, error.what()));
  }
}

trace::byte_source trace_file::rest() { return std::bind_front(&disk::input_file::read, &file_); }

trace::recording trace_file::read() {
  auto result = header();
  const auto size = static_cast<std::size_t>(file_.size());
  set_current_input(path_);
  trace::read_records(rest(), result, size);
  set_current_input("");
  // After a corrupt line, the writer of a pipe must not get SIGPIPE.
  for (std::array<char, BUFSIZ> ignored{}; size == 0 && file_.read(ignored) == ignored.size();) {
  }
  return result;
}

} // namespace troupe::app
