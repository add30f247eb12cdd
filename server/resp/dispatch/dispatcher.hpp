#pragma once
// Parses a client's input, takes each command through the gates, and then runs, queues, postpones or rejects
// it.

#include "server/resp/server_state.hpp"

namespace troupe::resp {

/// Processes input, which may be split anywhere. Stop reading the socket while `wants_input` is false.
void receive(server_state& server, connection& client, std::string_view bytes);
/// Replaces the contents of `chunk`, which must have been sent, with the next output. Then runs the commands
/// that have waited for room.
void next_output(server_state& server, connection& client, output_chunk& chunk);
/// See `status_ready`.
void on_status_ready(server_state& server, connection& client);
/// Resumes the clients whose wait is over, and starts a read barrier if one is wanted. Call after every
/// event.
void run_deferred(server_state& server);

} // namespace troupe::resp
