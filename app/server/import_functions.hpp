#pragma once
// Function libraries (FUNCTION LOAD), for `troupe-server import`.

#include "actors/network/redis/resp_client.hpp"

#include <string>
#include <vector>

namespace troupe::app {

/// Copies all function libraries and reads them back. A source without the FUNCTION command has none.
/// @param overwrite  whether to replace libraries of the same name in the target
/// @return one line for each problem, such as a library that the target rejects
/// @throws std::runtime_error if a connection fails
std::vector<std::string> import_functions(network::resp_client& source, network::resp_client& target,
                                          bool overwrite);

} // namespace troupe::app
