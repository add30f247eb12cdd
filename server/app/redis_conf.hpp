#pragma once
// Recognizes a redis.conf, and prints its equivalent to standard error, without passwords.

#include "app/command_line.hpp"

namespace troupe::app {

/// Throws usage_error if `text`, which was read from `path`, has directives of the form `name value`.
void reject_redis_conf(const CLI::App& app, const std::string& path, const std::string& text);

/// Throws usage_error if an unexpected argument is a file, which is how Redis takes its configuration.
void reject_file_argument(const CLI::App& app, const std::string& argument);

} // namespace troupe::app
