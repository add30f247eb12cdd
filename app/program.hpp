#pragma once
// What all programs share: their errors, and the checks of the files that users name. command_line.hpp has
// what needs CLI11, whose header takes seconds to compile.

#include <cstdint>
#include <filesystem>
#include <functional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace CLI {
class App;
}

namespace troupe::app {

/// An invalid invocation or input. `what()` is a one-line message.
struct usage_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// For input that needs the server's code, which troupe-sim, troupe-check and troupe-trace do not contain.
/// @param subcommand  the one of troupe-server-tools that takes this input
usage_error server_tools_error(std::string_view input, std::string_view subcommand);

/// Joins a multi-line text into one line.
std::string one_line(std::string text);

/// `1 run`, `2 runs`.
std::string pluralize(std::uint64_t number, std::string_view noun);

/// The directory for temporary files. If it is missing, throws a usage_error that names the environment
/// variable responsible.
std::filesystem::path temp_directory_path();

/// Throws usage_error if two paths refer to the same file.
void reject_duplicate_inputs(const std::vector<std::string>& inputs);

/// Throws usage_error if two outputs resolve to the same path. Ignores empty paths.
void reject_duplicate_outputs(const std::vector<std::string>& outputs);

/// Wraps a program's main function and returns its exit status. On an exception, a failed write to standard
/// output, out of memory or an exceeded file size limit, prints a one-line error and exits with
/// `error_status`.
int run_program(const std::string& name, int error_status, const std::function<int()>& run);

/// Lets the message of `run_program` for a lack of memory name the file that is being read; empty for none.
/// Precondition: no other thread is running.
void set_current_input(const std::string& path);

/// The name that was passed to `run_program`.
const std::string& program_name();

/// The maximum duration of a run: about twelve days.
inline constexpr double max_run_seconds = 1e6;

} // namespace troupe::app
