#pragma once
// Command-line helpers shared by all programs.

#include <CLI/CLI.hpp>

#include <cstdint>
#include <filesystem>
#include <functional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::app {

/// An invalid invocation or input. `what()` is a one-line message.
struct usage_error : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Joins a multi-line text into one line.
std::string one_line(std::string text);

/// `1 run`, `2 runs`.
std::string counted(std::uint64_t number, std::string_view what);

/// Parses the command line, adding --version and rejecting empty values. Returns false if the program should
/// exit, as after --help. Throws usage_error.
bool read_arguments(CLI::App& app, int argc, char** argv);

/// Like parse_command_line, for a program with optional subcommands. Returns true if the default action
/// should run. Its options, environment variables and configuration file do not apply to subcommands.
bool read_default_arguments(CLI::App& app, int argc, char** argv);

/// Reads a whole file; `-` is standard input. Throws usage_error.
std::string read_file(const std::string& path);

/// The directory for temporary files. If it is missing, throws a usage_error that names the environment
/// variable responsible.
std::filesystem::path temporary_folder();

/// Throws usage_error if `output` is also an input, which opening it would truncate. `-` is standard input or
/// output.
void refuse_to_overwrite(const std::string& written, const std::vector<std::string>& read);

/// Throws usage_error if two paths refer to the same file.
void refuse_repeated(const std::vector<std::string>& read);

/// Throws usage_error if two outputs resolve to the same path. Ignores empty paths.
void refuse_to_mix(const std::vector<std::string>& written);

/// Wraps a program's main function and returns its exit status. On an exception, a failed write to standard
/// output, out of memory or an exceeded file size limit, prints a one-line error and exits with
/// `error_status`.
int run_program(const std::string& name, int bad_input, const std::function<int()>& run);

/// Validates an unsigned 64-bit option. CLI11 alone would wrap -1 around.
CLI::Validator whole_number_check();

/// The maximum duration of a run: about twelve days.
inline constexpr double longest_seconds = 1e6;

/// Validates a number of seconds. CLI::Range would accept "nan".
CLI::Validator seconds_check(double least, double most);

} // namespace troupe::app
