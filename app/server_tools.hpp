#pragma once
// troupe-sim, troupe-check and troupe-trace are built without the server. For work that needs its code, they
// hand their command line over to troupe-server-tools, which contains the same three programs and the server.

#include <string>
#include <string_view>
#include <vector>

namespace troupe::app {

/// Replaces this process with troupe-server-tools from the same directory. Returns if that is not there, or
/// if this process is it. Call it before reading any input or writing any output.
void hand_over_to_server_tools();

/// The same, but throws usage_error instead of returning.
/// @param feature  what needs the server, such as `--server`
[[noreturn]] void require_server_tools(std::string_view feature);

/// Calls `hand_over_to_server_tools` unless all files are known to be traces of replicas.
void hand_over_server_traces(const std::vector<std::string>& paths);

} // namespace troupe::app
