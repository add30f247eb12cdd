#pragma once
// Parses the command line of any program with CLI11.

#include "app/program.hpp"

#include <CLI/CLI.hpp>

#include <string>

namespace troupe::app {

// Each file that constructs a CLI::App compiles CLI11's code for help and configuration files. With these
// two, only command_line.cpp does.

class command_line : public CLI::App {
 public:
  command_line(std::string description, std::string program);
  ~command_line() override;
};

/// See CLI::App::add_subcommand.
CLI::App* add_subcommand(CLI::App& parent, std::string name, std::string description);

/// Parses the command line, adding --version and rejecting empty values. Returns false if the program should
/// exit, as after --help. Throws usage_error.
bool parse_command_line(CLI::App& app, int argc, char** argv);

/// Like parse_command_line, for a program with optional subcommands. Returns true if the default action
/// should run. Its options, environment variables and configuration file do not apply to subcommands.
bool parse_default_command(CLI::App& app, int argc, char** argv);

/// Validates an unsigned 64-bit option. CLI11 alone would wrap -1 around.
CLI::Validator uint64_validator();

/// Validates a number of seconds. CLI::Range would accept "nan".
CLI::Validator seconds_validator(double min, double max);

} // namespace troupe::app
