#pragma once
// Takes the clients' commands through the `write_window`.

#include "server/resp/dispatch/context.hpp"

namespace troupe::resp {

/// The gate that makes a write wait for the window. It must be the last one.
verdict pace(command_attempt& attempt);
/// Charges the current command, if `pace` has given it a cost. Call when it is submitted to the router.
void charge_write(server_state& server, connection& client, pending_reply& pending);
/// Lets a client that has waited for the window try again. Returns false if it has been closed meanwhile.
bool end_window_wait(connection& client);
/// Fails the commands that wait for the window; see `requests_timed_out`.
void on_requests_timed_out(server_state& server);

} // namespace troupe::resp
