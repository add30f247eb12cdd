#pragma once
#include "actors/network/redis/settings.hpp"
#include "actors/runtime/surroundings.hpp"
#include "actors/server_timeouts.hpp"
#include "app/command_line.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::app {

struct tls_files {
  std::string certificate;
  std::string key;
  std::string authority; ///< whose certificates clients may show instead of a password; may be empty
};

struct server_arguments {
  redis::settings clients;
  actors::server_timeouts timeouts;
  std::vector<std::string> bind; ///< addresses to listen at
  std::optional<tls_files> tls;
  std::optional<tls_files> peer_tls;
  std::optional<std::uint16_t> peer_port; ///< nothing: 10000 above that for clients
  std::optional<std::uint16_t> sentinel_port;
  std::optional<std::uint16_t> http_port;
  std::string data; ///< a directory; empty: everything is in memory
  bool bootstrap = false;
  std::string join; ///< `HOST:PORT` of a server whose cluster an empty directory joins; empty: none
  actors::log_level log_level = actors::log_level::info;
};

/// The first line of a file: a password on the command line could be read by anybody on this machine. Empty
/// without a file. Throws usage_error.
std::string read_password(const std::string& path);

/// Nothing if there is nothing left to do, after --help or a subcommand of `app`. Throws usage_error, and
/// CLI::Error.
std::optional<server_arguments> parse_server_arguments(CLI::App& app, int argc, char** argv);

} // namespace troupe::app
