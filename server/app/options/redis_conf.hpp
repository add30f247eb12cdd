#pragma once
// Converts a redis.conf into a configuration file of troupe-server.

#include "actors/disk/input_file.hpp"
#include "app/command_line.hpp"
#include "server/common/option_advice.hpp"

#include <span>

namespace troupe::app {

/// A larger file is something else, such as a dump.
inline constexpr disk::file_kind config_text{"a configuration file"};

/// The directives of redis-server that troupe-server lacks, each with what to do instead.
std::span<const common::redis_habit> redis_server_habits();

/// Throws usage_error if `text`, which was read from `path`, has directives of the form `name value`. Before
/// that, prints the equivalent configuration to standard error, without passwords.
void reject_redis_conf(const CLI::App& app, const std::string& path, const std::string& text);

} // namespace troupe::app
