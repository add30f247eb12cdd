#include "app/output_file.hpp"

#include "app/program.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iostream>
#include <mutex>
#include <optional>

namespace troupe::app {

namespace {

using file_status = struct stat;
using status_list = std::vector<file_status>;

constexpr mode_t group_and_others = S_IRWXG | S_IRWXO;

std::mutex inputs_mutex;
status_list protected_inputs;

std::optional<file_status> status_of(const std::string& path, int standard_descriptor) {
  file_status status{};
  const int result = path == "-" ? ::fstat(standard_descriptor, &status) : ::stat(path.c_str(), &status);
  return result == 0 ? std::optional(status) : std::nullopt;
}

void append_statuses(status_list& statuses, const std::vector<std::string>& inputs) {
  for (const auto& path : inputs)
    if (const auto status = status_of(path, STDIN_FILENO))
      statuses.push_back(*status);
}

status_list inputs_with(const std::vector<std::string>& sources) {
  const std::lock_guard lock(inputs_mutex);
  auto inputs = protected_inputs;
  append_statuses(inputs, sources);
  return inputs;
}

std::string name_of(const std::string& output) { return output == "-" ? "standard output" : output; }

[[noreturn]] void throw_write_error(const std::string& output) {
  const char* const reason = std::strerror(errno);
  throw usage_error(fmt::format("{}: {}", name_of(output), reason));
}

void reject_overwriting(const std::string& output, const status_list& inputs) {
  const auto status = status_of(output, STDOUT_FILENO);
  if (status && S_ISREG(status->st_mode) && std::ranges::any_of(inputs, [&](const file_status& input) {
        return input.st_dev == status->st_dev && input.st_ino == status->st_ino;
      }))
    throw usage_error(fmt::format("{} would overwrite an input file", name_of(output)));
}

/// An output may get another group than its input, so a group's permission is not passed on. A pipe is
/// private, because it may carry a private file. What is typed at a terminal is not.
bool is_private(const file_status& input) {
  return !S_ISCHR(input.st_mode) && (input.st_mode & (S_IRGRP | S_IROTH)) != (S_IRGRP | S_IROTH);
}

/// Creates the file if it is missing, and takes away the permissions that it must not have.
void prepare(const std::string& output, const std::vector<std::string>& sources) {
  reject_overwriting_input(output);
  const bool must_be_private = std::ranges::any_of(inputs_with(sources), is_private);
  const auto status = status_of(output, STDOUT_FILENO);
  if (status && S_ISFIFO(status->st_mode)) // its reader would take the closing for the end
    return;
  if (output != "-") {
    const int descriptor =
        ::open(output.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, must_be_private ? 0600 : 0666);
    if (descriptor < 0)
      throw_write_error(output);
    ::close(descriptor);
  }
  if (!must_be_private || !status || !S_ISREG(status->st_mode) || (status->st_mode & group_and_others) == 0)
    return;
  const mode_t mode = status->st_mode & S_IRWXU;
  if ((output == "-" ? ::fchmod(STDOUT_FILENO, mode) : ::chmod(output.c_str(), mode)) != 0)
    throw usage_error(
        fmt::format("{}: cannot be made as private as the input; choose a new file", name_of(output)));
}

} // namespace

void protect_inputs(const std::vector<std::string>& paths) {
  const std::lock_guard lock(inputs_mutex);
  append_statuses(protected_inputs, paths);
  reject_overwriting("-", protected_inputs);
}

void reject_overwriting_input(const std::string& output) { reject_overwriting(output, inputs_with({})); }

void prepare_outputs(const std::vector<std::string>& outputs) {
  std::ranges::for_each(outputs, reject_overwriting_input);
  reject_duplicate_outputs(outputs);
  for (const auto& output : outputs)
    if (!output.empty())
      prepare(output, {});
}

void write_file(const std::string& path, const std::function<void(std::ostream&)>& fill,
                const std::vector<std::string>& sources) {
  if (path.empty())
    return;
  prepare(path, sources);
  std::ofstream file;
  if (path != "-")
    file.open(path, std::ios::binary);
  auto& out = path == "-" ? std::cout : file;
  if (out)
    fill(out);
  if (out.flush() && file.is_open())
    file.close(); // some volumes report a failed write only now
  if (!out)
    throw_write_error(path);
}

void write_file(const std::string& path, std::string_view text) {
  write_file(path, [&](std::ostream& out) { out << text; });
}

} // namespace troupe::app
