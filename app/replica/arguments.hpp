#pragma once
// The command line of troupe-replica.

#include "actors/disk/storage.hpp"
#include "actors/json/directory.hpp"
#include "actors/router.hpp"
#include "actors/runtime/host.hpp"
#include "actors/simulator/simulator_socket.hpp"
#include "protocol/raft/options.hpp"

#include <optional>
#include <string>
#include <variant>

namespace troupe::app {

/// The simulator's address: a local UDP port, or a Unix socket whose type is detected unless given.
struct datagram_port {
  std::uint16_t port = 0;
};
struct unix_path {
  std::string path;
  std::optional<json::transport_kind> kind;
};

struct replica_arguments {
  std::variant<datagram_port, unix_path> simulator;
  json::directory directory;
  raft::options raft;
  actors::router_options router;
  actors::log_level log_level = actors::log_level::info;
  std::string data_dir; ///< empty: in-memory storage
  std::string trace;    ///< trace file; may be empty
  std::size_t trace_memory_mib = 0;
  std::string command;     ///< the command line that reproduces this run
  std::size_t threads = 0; ///< size of CAF's thread pool; 0: single-threaded event loop
};

/// Returns nullopt if the program should exit, as after --help. Throws a std::exception with a one-line
/// message on invalid arguments.
std::optional<replica_arguments> parse_arguments(int argc, char** argv);

} // namespace troupe::app
