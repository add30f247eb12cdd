#pragma once
#include "actors/disk/retention.hpp"
#include "actors/disk/storage.hpp"
#include "actors/runtime/host.hpp"
#include "app/command_line.hpp"
#include "server/actors/server_timeouts.hpp"
#include "server/app/logging.hpp"
#include "server/cluster/bootstrap_messages.hpp"
#include "server/resp/settings.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::app {

struct tls_files {
  std::string certificate;
  std::string key;
  std::string ca; ///< CA that verifies the other side's certificate; may be empty
};

struct server_arguments {
  redis::settings clients;
  actors::server_timeouts timeouts;
  std::vector<std::string> bind; ///< addresses to listen on
  std::optional<tls_files> tls;
  std::optional<tls_files> peer_tls;
  std::optional<std::uint16_t> peer_port; ///< default: the client port + 10000
  std::optional<std::uint16_t> sentinel_port;
  std::optional<std::uint16_t> http_port;
  std::optional<std::uint16_t> advertised_sentinel_port, advertised_http_port; ///< default: as above
  std::string data_dir;                                                        ///< empty: in-memory storage
  disk::retention_options retention{std::chrono::hours(24)};
  std::vector<cluster::listed_member> initial_cluster; ///< empty for a lone node
  bool rejoins_after_removal = false;
  std::string password_file;                      ///< the source of `clients.password`; may be empty
  std::vector<cluster::setting> initial_settings; ///< see `server_router_options`
  std::uint32_t checksum_interval_s = 3'600;      ///< 0: never
  actors::log_level log_level = actors::log_level::info;
  app::log_format log_format = log_format::text;
  std::vector<std::string> warnings; ///< about the environment; logged at startup

  /// A lone node has no peer port, unless it is a shard, which needs one for the other shards.
  bool has_peer_port() const {
    return !initial_cluster.empty() || clients.topology == redis::topology::sharded;
  }
};

/// The value of an environment variable; empty if it is not set.
std::string environment_value(const std::string& variable);

/// Returns the file's first line, or an empty string if `path` is empty. No option takes a password itself,
/// because command lines are visible to all local users. Throws usage_error.
std::string read_password(const std::string& path);

/// The password from the file at `path`, else from the file that `VARIABLE_FILE` names, else from `variable`
/// itself; empty if there is none. Throws usage_error, also if only the two variables are set.
std::string find_password(const std::string& path, const std::string& variable);

/// Returns nullopt if the program should exit, after --help or a subcommand. Throws usage_error or
/// CLI::Error.
std::optional<server_arguments> parse_server_arguments(CLI::App& app, int argc, char** argv);

} // namespace troupe::app
