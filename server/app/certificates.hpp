#pragma once
#include "app/command_line.hpp"
#include "server/app/arguments.hpp"

#include <string>

namespace troupe::app {

/// Adds the `certificates` subcommand, which runs during parsing and stores its exit status in `status`.
void add_certificates_command(CLI::App& app, int& status);

/// The paths of the certificate, key and CA certificate for the node `name`.
tls_files certificate_files(const std::string& directory, const std::string& name);

} // namespace troupe::app
