#pragma once
#include "actors/disk/retention.hpp"
#include "actors/disk/storage.hpp"
#include "actors/net/tls_files.hpp"
#include "actors/runtime/host.hpp"
#include "app/command_line.hpp"
#include "protocol/cluster/bootstrap_messages.hpp"
#include "server/common/logging.hpp"
#include "server/resp/settings.hpp"
#include "server/router/server_timeouts.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::app {

/// An error that gets the line or the variable that has set the option as a prefix.
struct option_error : usage_error {
  option_error(std::string name, const std::string& text) : usage_error(text), option(std::move(name)) {}
  std::string option; ///< such as `--port`
};

struct server_arguments {
  resp::settings clients;
  router::server_timeouts timeouts;
  std::vector<std::string> bind; ///< addresses to listen on
  std::optional<net::tls_files> tls;
  std::optional<net::tls_files> peer_tls;
  std::optional<std::uint16_t> peer_port; ///< default: the client port + 10000
  std::optional<std::uint16_t> sentinel_port;
  std::optional<std::uint16_t> http_port;
  std::optional<std::uint16_t> advertised_sentinel_port, advertised_http_port; ///< default: as above
  std::string data_dir;                                                        ///< empty with --in-memory
  bool is_data_dir_default = false;
  disk::retention_options retention{std::chrono::hours(24)};
  std::vector<cluster::listed_member> initial_cluster; ///< empty for a lone node
  bool rejoins_after_removal = false;
  std::string password_file;                      ///< the source of `clients.password`; may be empty
  std::vector<cluster::setting> initial_settings; ///< see `router::options`
  std::uint32_t checksum_interval_s = 3'600;      ///< 0: never
  actors::log_level log_level = actors::log_level::info;
  common::log_format log_format = common::log_format::text;
  std::vector<std::string> warnings; ///< about the environment; logged at startup
  std::vector<std::string> command_line;
  std::string config_path; ///< empty if there is no configuration file

  /// A lone node has no peer port, unless it is a shard, which needs one for the other shards.
  bool has_peer_port() const {
    return !initial_cluster.empty() || clients.topology == resp::topology::sharded;
  }
};

/// Returns nullopt if the program should exit, after --help. Throws usage_error or CLI::Error.
std::optional<server_arguments> parse_server_arguments(CLI::App& app, int argc, char** argv);

} // namespace troupe::app
