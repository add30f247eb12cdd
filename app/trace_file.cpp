#include "app/trace_file.hpp"

#include "app/command_line.hpp"

#include <array>
#include <cerrno>
#include <cstring>
#include <fmt/format.h>
#include <sys/stat.h>

namespace troupe::app {

trace_file::trace_file(std::string path)
    : path_(std::move(path)), file_(path_ == "-" ? stdin : std::fopen(path_.c_str(), "rb"),
                                    [](std::FILE* file) { return file == stdin ? 0 : std::fclose(file); }) {
  check_for_error();
  for (int ch = 0; ch != '\n' && (ch = std::getc(file_.get())) != EOF;)
    first_line_.push_back(static_cast<char>(ch));
  check_for_error();
}

void trace_file::check_for_error() const {
  if (!file_ || std::ferror(file_.get()) != 0)
    throw usage_error(fmt::format("{}: {}", path_, std::strerror(errno)));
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

trace::byte_source trace_file::rest() {
  return [this](std::span<char> buffer) {
    const auto size = std::fread(buffer.data(), 1, buffer.size(), file_.get());
    check_for_error();
    return size;
  };
}

trace::recording trace_file::read() {
  auto result = header();
  struct stat status {};
  const bool is_regular = ::fstat(::fileno(file_.get()), &status) == 0 && S_ISREG(status.st_mode);
  const auto source = rest();
  trace::read_records(source, result, is_regular ? static_cast<std::size_t>(status.st_size) : 0);
  // After a corrupt line, the writer of a pipe must not get SIGPIPE.
  for (std::array<char, BUFSIZ> ignored{}; !is_regular && source(ignored) == ignored.size();) {
  }
  return result;
}

} // namespace troupe::app
