#pragma once
// The addresses that a node gives to its peers and clients.

#include "server/app/options/arguments.hpp"

#include <span>

namespace troupe::app {

/// Parses an address at which others are to reach a node.
/// @param source  starts the error message, such as `--advertise 0.0.0.0`
/// @throws usage_error
host_port parse_reachable_address(std::string_view source, std::string_view text);

/// Parses the `NAME=HOST:PEERPORT` entries of `--initial-cluster`. Ignores empty ones and surrounding spaces.
/// @throws usage_error
std::vector<cluster::listed_member> parse_initial_cluster(const std::vector<std::string>& entries);

/// Also accepts the notation of Redis: spaces between addresses, and the wildcards `*` and `::*`. Keeps the
/// `-` before an optional address. Does not validate them.
std::vector<std::string> split_bind_addresses(const std::vector<std::string>& values);

/// The addresses of `--bind`, such that each needs a socket of its own. `::` includes IPv4 unless an IPv4
/// address is listed. Leaves out an optional address that this machine lacks.
/// @throws usage_error
std::vector<std::string> parse_bind_addresses(const std::vector<std::string>& values);

/// Like `parse_command_line`, which would take the last word of `--bind 127.0.0.1 -::1` for an option.
bool parse_with_optional_addresses(CLI::App& app, std::span<char* const> arguments);

/// Derives the advertised addresses that were not given from the other options. A host stays empty if only
/// the other end of a connection can tell it.
/// @throws usage_error
void complete_advertised_addresses(server_arguments& args);

/// The addresses that the peer port listens on. Without peer certificates, they are all loopback.
std::vector<std::string> peer_bind_addresses(const server_arguments& args);

/// The name of this machine.
std::string host_name();

} // namespace troupe::app
