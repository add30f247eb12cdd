#pragma once
// The command-line options of subcommands that connect to a server.

#include "actors/net/tls_files.hpp"
#include "app/command_line.hpp"
#include "server/admin/admin_client.hpp"

namespace troupe::admin {

/// A server or a path, as given on the command line.
struct location_arguments {
  std::string name;
  std::string user;
  std::string password_file;
  net::tls_files tls;
  std::string password_variable; ///< such as TROUPE_PASSWORD; see `find_password`
  bool is_one_shard = false;

  /// Whether `name` is not `HOST:PORT`.
  bool is_path() const;
  /// Reads the password and the certificates. Throws usage_error.
  endpoint server() const;
};

/// The client address of a node on this machine that was started with the same environment.
std::string local_node_address();

/// Every subcommand that connects to a server adds these, so that all take their credentials the same way.
/// @param prefix  empty or `from-`; prepended to the option names, and part of the password's variable
/// @param label  what the help calls the server
void add_login_options(CLI::App& app, location_arguments& server, const std::string& prefix,
                       const std::string& label);
/// Adds `--one-shard`.
void add_one_shard_option(CLI::App& app, location_arguments& server, const std::string& description);

} // namespace troupe::admin
