#pragma once
#include "app/command_line.hpp"

namespace troupe::app {

/// Call before parsing. If the configuration file or the first argument is a redis.conf, its equivalent is
/// printed to standard error, without passwords, and usage_error is thrown here or by the parser.
void reject_redis_conf(CLI::App& app, const std::string& first_argument);

} // namespace troupe::app
