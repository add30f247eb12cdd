#pragma once

#include "actors/json/transport.hpp"
#include "app/command_line.hpp"
#include "app/sim/run_result.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::sim {

struct options {
  std::vector<std::string> scenarios; ///< built-in names and paths, with `all` expanded
  run_mode mode = run_mode::virtual_time;
  json::transport_kind transport = json::transport_kind::datagram;
  std::string replica;            ///< path of the executable
  bool is_default_replica = true; ///< false if --replica was given
  std::optional<std::uint64_t> seed;
  std::size_t runs = 1;
  std::size_t jobs = 1;
  bool durable = false; ///< store logs on disk
  bool verbose = false;
  std::string trace; ///< output path; empty for no trace
  std::string html;  ///< output path; empty for no HTML report
  std::string json;  ///< output path, or - for stdout; empty for no JSON report
};

using app::usage_error;

/// Parses the command line. Returns nullopt if --help or a subcommand has already handled it. Throws
/// usage_error.
std::optional<options> parse_options(CLI::App& app, int argc, char** argv);

} // namespace troupe::sim
